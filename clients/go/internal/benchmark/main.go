// Command benchmark publishes messages to a server and consumes them with acknowledgements, and says how
// many that were in a second, and how long they took from Send to their callback.
//
//	go run ./internal/benchmark -server 127.0.0.1:6540 -messages 5000000
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime/pprof"
	"slices"
	"strconv"
	"syscall"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

// One of so many messages is timed: a prime, so that it is anywhere in its batch.
const timedEvery = 101

type options struct {
	server, profile                      string
	messages, size, batchBytes           int
	partitions                           uint
	keyed, callbacks, whole, publishOnly bool
}

func main() {
	var o options
	flag.StringVar(&o.server, "server", "127.0.0.1:6540", "HOST:PORT")
	flag.IntVar(&o.messages, "messages", 2_000_000, "how many")
	flag.IntVar(&o.size, "size", 100, "bytes of each")
	flag.UintVar(&o.partitions, "partitions", 1, "of the topic, which is made anew")
	flag.IntVar(&o.batchBytes, "batch", 0, "bytes of a batch; 0: the client's default")
	flag.BoolVar(&o.keyed, "keyed", false, "give each message a key of its own")
	flag.BoolVar(&o.callbacks, "callbacks", false, "have one for each message")
	flag.BoolVar(&o.whole, "whole", false, "acknowledge batches, not messages")
	flag.BoolVar(&o.publishOnly, "publish-only", false, "consume nothing")
	flag.StringVar(&o.profile, "profile", "", "file for a profile of the CPU")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(o options) error {
	ctx := context.Background()
	client, err := andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{o.server}})
	if err != nil {
		return err
	}
	defer client.Close()
	topic := fmt.Sprintf("benchmark-%d", time.Now().UnixNano())
	admin := client.Admin()
	if _, err := admin.CreateTopic(ctx, topic, andyx.TopicSpec{Partitions: uint32(o.partitions)}); err != nil {
		return err
	}
	defer func() { _ = admin.DeleteTopic(ctx, topic) }()
	if o.profile != "" {
		file, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	if err := publish(ctx, client, topic, o); err != nil || o.publishOnly {
		return err
	}
	return consume(ctx, client, topic, o.messages, o.whole)
}

type stopwatch struct {
	began time.Time
	cpu   time.Duration
}

func start() stopwatch { return stopwatch{time.Now(), cpuTime()} }

// Of this process: on a machine that does other things, too, it says more than the time that went by.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func (s stopwatch) tell(what string, messages int) {
	took, cpu := time.Since(s.began), cpuTime()-s.cpu
	fmt.Printf("%-10s %9.0f messages/s, %4.0f ns of CPU in the client for each  (%d in %v)\n", what,
		float64(messages)/took.Seconds(), float64(cpu.Nanoseconds())/float64(messages), messages, took.Round(time.Millisecond))
}

func publish(ctx context.Context, client *andyx.Client, topic string, o options) error {
	producer, err := client.Producer(ctx, andyx.ProducerOptions{Topic: topic, BatchBytes: o.batchBytes})
	if err != nil {
		return err
	}
	defer func() { _ = producer.Close(ctx) }()
	message := andyx.OutMessage{Payload: make([]byte, o.size)}
	failed := 0
	var done func(andyx.Delivered, error)
	if o.callbacks {
		done = func(_ andyx.Delivered, err error) {
			if err != nil {
				failed++
			}
		}
	}
	var latencies []time.Duration
	watch := start()
	for i := 0; i < o.messages; i++ {
		if o.keyed {
			message.Key = strconv.AppendInt(message.Key[:0], int64(i), 10)
		}
		done := done
		if i%timedEvery == 0 {
			sent := time.Now()
			done = func(andyx.Delivered, error) { latencies = append(latencies, time.Since(sent)) }
		}
		if err := producer.Send(ctx, message, done); err != nil {
			return err
		}
	}
	if err := producer.Flush(ctx); err != nil {
		return err
	}
	watch.tell("published", o.messages)
	if count := len(latencies); count > 0 {
		slices.Sort(latencies)
		fmt.Printf("stored after p50 %.1f ms, p99 %.1f ms\n", latencies[count/2].Seconds()*1e3, latencies[count*99/100].Seconds()*1e3)
	}
	return nil
}

func consume(ctx context.Context, client *andyx.Client, topic string, messages int, whole bool) error {
	watch := start()
	consumer, err := client.Subscribe(ctx, andyx.ConsumerOptions{
		Topic: topic, Subscription: "benchmark", Mode: andyx.SubscriptionNonresilient, Start: andyx.Earliest(),
	})
	if err != nil {
		return err
	}
	defer func() { _ = consumer.Close(ctx) }()
	var message andyx.Message
	bytes := 0
	for received := 0; received < messages; {
		batch, err := consumer.Poll(ctx)
		if err != nil {
			return err
		}
		for batch.Next(&message) {
			bytes += len(message.Payload)
			if !whole {
				consumer.Acknowledge(&message)
			}
			received++
		}
		if batch.Err() != nil {
			return batch.Err()
		}
		if whole {
			consumer.AcknowledgeBatch(batch)
		}
	}
	if err := consumer.FlushAnswers(ctx); err != nil {
		return err
	}
	watch.tell("consumed", messages)
	return nil
}
