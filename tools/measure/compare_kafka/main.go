// Command compare-kafka measures end-to-end latency for tools/compare, with the Kafka client franz-go. It creates a
// topic, sends messages to it with an idempotent producer and acks=all, reads them concurrently, and prints one JSON
// object.
//
// With -rate, the latency of a message counts from the time at which it was due, so a producer that falls behind
// cannot hide its delay.
//
// With -scenario, it measures an ordinary load, transactions, a share group or a rebalance instead.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/andyx/andyx/tools/measure/kafkaadmin"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	// timeoutMargin is the time that a run may take in addition to its duration.
	timeoutMargin = 2 * time.Minute
	// A payload begins with the time at which it was due, in nanoseconds since the start of the measurement.
	stampBytes = 8
)

type options struct {
	port, partitions, replicas int
	name                       string
	size, clients              int
	rate                       float64
	messages, turn             int64
	duration                   time.Duration
	keys                       int64
	ordered, commit            bool
	groups                     int
	leadIn                     time.Duration
	replay                     string
}

func (o *options) seed() kgo.Opt { return kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", o.port)) }

func (o *options) producerOptions() []kgo.Opt {
	return []kgo.Opt{o.seed(), kgo.DefaultProduceTopic(o.name), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner())}
}

type result struct {
	Messages  int64              `json:"messages"`
	ElapsedS  float64            `json:"elapsed_s"`
	Stored    int64              `json:"stored"`
	LatencyMs map[string]float64 `json:"latency_ms"`
	Replayed  int64              `json:"replayed,omitempty"`
}

func percentiles(latencies []time.Duration) map[string]float64 {
	slices.Sort(latencies)
	at := func(p int) float64 { return latencies[len(latencies)*p/100].Seconds() * 1000 }
	return map[string]float64{"p50": at(50), "p99": at(99)}
}

var scenarios = map[string]func(context.Context, *options) (result, error){
	"end-to-end": measure,
	"ordinary":   ordinary,
	"transact":   transact,
	"share":      share,
	"settle":     settle,
}

func main() {
	log.SetFlags(0)
	var o options
	scenario := flag.String("scenario", "end-to-end", "end-to-end, ordinary, transact, share or settle")
	flag.IntVar(&o.clients, "clients", 1, "producers or group members of the other scenarios")
	flag.IntVar(&o.port, "port", 0, "Kafka port of a node on 127.0.0.1")
	flag.StringVar(&o.name, "name", "compare", "name of the topic, which must not exist")
	flag.IntVar(&o.partitions, "partitions", 4, "partitions of the topic")
	flag.IntVar(&o.replicas, "replicas", 1, "replicas of the topic")
	flag.IntVar(&o.size, "size", 100, "payload size in bytes, at least 8")
	flag.Float64Var(&o.rate, "rate", 0, "messages per second; 0 sends as fast as possible")
	flag.Int64Var(&o.messages, "messages", 1_000_000, "stop after this many messages")
	flag.Int64Var(&o.turn, "turn", 100, "messages that go to one partition before the next partition gets any")
	flag.DurationVar(&o.duration, "duration", 10*time.Second, "stop after this time")
	flag.Int64Var(&o.keys, "keys", 0, "distinct keys in the scenario share; 0 sends messages without keys")
	flag.BoolVar(&o.ordered, "ordered", false, "set share.key.ordered in the scenario share, which only Andy X supports")
	flag.IntVar(&o.groups, "groups", 1, "consumer groups in the scenario ordinary")
	flag.BoolVar(&o.commit, "commit", false, "let those groups commit after each poll")
	flag.DurationVar(&o.leadIn, "lead-in", 0, "run the scenario ordinary for this time before it is measured")
	flag.StringVar(&o.replay, "replay", "", "a topic with as many partitions, which the scenario ordinary reads from its start")
	flag.Parse()
	if scenarios[*scenario] == nil || min(o.port, o.partitions, o.replicas, o.clients) < 1 || o.size < stampBytes || o.rate < 0 || o.groups < 0 || o.leadIn < 0 || min(o.messages, o.turn) < 1 || o.duration <= 0 {
		log.Fatal("usage: compare-kafka -port PORT [FLAGS]; numbers must be positive, and -size must be at least 8")
	}
	ctx, cancel := context.WithTimeout(context.Background(), o.leadIn+o.duration+timeoutMargin)
	defer cancel()
	found, err := scenarios[*scenario](ctx, &o)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(found)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func measure(ctx context.Context, o *options) (result, error) {
	producer, err := kgo.NewClient(o.producerOptions()...)
	if err != nil {
		return result{}, err
	}
	defer producer.Close()
	if err := kafkaadmin.CreateTopic(ctx, producer, o.name, o.partitions, o.replicas); err != nil {
		return result{}, fmt.Errorf("cannot create %s: %w", o.name, err)
	}
	consumer, err := kgo.NewClient(o.seed(), kgo.ConsumeTopics(o.name))
	if err != nil {
		return result{}, err
	}
	defer consumer.Close()
	if err := prime(ctx, producer, consumer, o.partitions); err != nil {
		return result{}, fmt.Errorf("cannot use %s: %w", o.name, err)
	}

	var sent int64
	var latencies []time.Duration
	group, groupCtx := errgroup.WithContext(ctx)
	begin := time.Now()
	group.Go(func() (err error) {
		sent, err = produce(groupCtx, producer, o, begin)
		return err
	})
	group.Go(func() (err error) {
		latencies, err = consume(groupCtx, consumer, o.partitions, begin)
		return err
	})
	if err := group.Wait(); err != nil {
		return result{}, err
	}
	elapsed := time.Since(begin)
	if sent == 0 || int64(len(latencies)) != sent {
		return result{}, fmt.Errorf("%d messages were acknowledged, and %d were received", sent, len(latencies))
	}

	stored, err := countStored(ctx, producer, o)
	return result{
		Messages: sent, ElapsedS: elapsed.Seconds(), Stored: stored - 2*int64(o.partitions), // without the markers
		LatencyMs: percentiles(latencies),
	}, err
}

// sendMarkers sends an empty message to each partition. Markers precede and follow the measured messages.
func sendMarkers(ctx context.Context, producer *kgo.Client, partitions int) error {
	markers := make([]*kgo.Record, partitions)
	for i := range markers {
		markers[i] = &kgo.Record{Partition: int32(i), Value: []byte{}}
	}
	return producer.ProduceSync(ctx, markers...).FirstErr()
}

// prime returns when every partition has delivered a message, so that connecting is not measured.
func prime(ctx context.Context, producer, consumer *kgo.Client, partitions int) error {
	if err := sendMarkers(ctx, producer, partitions); err != nil {
		return err
	}
	_, err := consume(ctx, consumer, partitions, time.Now())
	return err
}

// produce sends the measured messages and then the markers. It returns the number of measured messages.
func produce(ctx context.Context, producer *kgo.Client, o *options, begin time.Time) (int64, error) {
	payload := make([]byte, o.size)
	for i := range payload {
		payload[i] = byte('0' + rand.Intn(64))
	}
	var failure atomic.Pointer[error]
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			first := err // escapes only on failure
			failure.CompareAndSwap(nil, &first)
		}
	}
	var sent int64
	for ; sent < o.messages && failure.Load() == nil; sent++ {
		now := time.Since(begin)
		if now >= o.duration {
			break
		}
		due := now
		if o.rate > 0 {
			due = time.Duration(float64(sent) / o.rate * float64(time.Second))
			time.Sleep(due - now)
		}
		value := slices.Clone(payload)
		binary.LittleEndian.PutUint64(value, uint64(due))
		producer.Produce(ctx, &kgo.Record{Partition: int32(sent / o.turn % int64(o.partitions)), Value: value}, done)
	}
	if err := producer.Flush(ctx); err != nil {
		return 0, err
	}
	if err := failure.Load(); err != nil {
		return 0, *err
	}
	return sent, sendMarkers(ctx, producer, o.partitions)
}

// consume reads until each partition has delivered a marker, and returns the latencies of the other messages.
func consume(ctx context.Context, consumer *kgo.Client, partitions int, begin time.Time) ([]time.Duration, error) {
	var latencies []time.Duration
	for markers := 0; markers < partitions; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		now := time.Since(begin)
		fetches.EachRecord(func(record *kgo.Record) {
			if len(record.Value) < stampBytes {
				markers++
			} else {
				latencies = append(latencies, now-time.Duration(binary.LittleEndian.Uint64(record.Value)))
			}
		})
	}
	return latencies, nil
}
