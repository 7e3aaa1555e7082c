// Produces and consumes with the Go client of 0.7.0 and its default settings, and uses keys, queues and protection.
//
// Usage: client HOST:PORT TOPIC [read]
//
// Prints the lowest number of replicas that held a message when it was acknowledged. With `read`, it produces
// nothing, checks that reading and consuming partition 0 give the same messages, and prints their offsets and payloads.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

const messages = 20

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func read(ctx context.Context, client *andyx.Client, topic string) {
	var stored, consumed []string
	collect := func(batch *andyx.MessageBatch, lines *[]string, taken func(*andyx.Message)) {
		for message := (andyx.Message{}); batch.Next(&message); taken(&message) {
			*lines = append(*lines, fmt.Sprintf("%d %s", message.Offset, message.Payload))
		}
	}
	must(client.Admin().Scan(ctx, topic, 0, 0, func(batch *andyx.MessageBatch) bool {
		collect(batch, &stored, func(*andyx.Message) {})
		return true
	}))
	consumer := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "released-go", Start: andyx.Earliest()}))
	for len(consumed) < len(stored) {
		collect(must(consumer.Poll(ctx)), &consumed, func(message *andyx.Message) { consumer.Acknowledge(message) })
	}
	if err := consumer.Close(ctx); err != nil {
		log.Fatal(err)
	}
	if !slices.Equal(stored, consumed) {
		log.Fatalf("read %q, but consumed %q", stored, consumed)
	}
	for _, line := range stored {
		fmt.Println(line)
	}
}

func check(condition bool, what string) {
	if !condition {
		log.Fatal("failed: ", what)
	}
}

func useKeyHistories(ctx context.Context, client *andyx.Client, topic string) {
	must(client.Admin().CreateTopic(ctx, topic, andyx.TopicSpec{Partitions: 1}))
	must(client.Admin().Scopes().SetSettings(ctx, "default/default/default/"+topic, []andyx.Setting{{Key: "key-index", Value: "true"}}))
	keys := client.Keys(topic)
	first := must(keys.PutIf(ctx, "mode", []byte("a"), andyx.IfAbsent()))
	check(first.History != 0 && must(keys.Get(ctx, "mode")).History == first.History, "the history of an entry")
	writes := []andyx.KeyWrite{{Message: andyx.OutMessage{Key: []byte("mode"), Payload: []byte("b")}, If: andyx.IfOffset(first.Offset)}}
	_, err := keys.Write(ctx, writes, andyx.KeyWriteOptions{IfHistory: ^first.History})
	check(errors.Is(err, andyx.ErrConditionFailed), "a condition on another history")
	check(must(keys.Write(ctx, writes, andyx.KeyWriteOptions{IfHistory: first.History})).Offset == 1, "a condition on the history")
	check(len(must(client.Admin().DescribeTopic(ctx, topic)).Partitions[0].Holds) == 0, "the holds of a partition")
}

func useCancellationAndOutputs(ctx context.Context, client *andyx.Client, topic, results string) {
	admin := client.Admin()
	for _, name := range []string{topic, results} {
		must(admin.CreateTopic(ctx, name, andyx.TopicSpec{Partitions: 1}))
	}
	producer := must(client.Producer(ctx, andyx.ProducerOptions{Topic: topic}))
	later := must(producer.SendAndWait(ctx, andyx.OutMessage{DeliverAtUs: time.Now().Add(time.Hour).UnixMicro()}))
	must(producer.SendAndWait(ctx, andyx.OutMessage{Payload: []byte("now")}))
	must(0, admin.CancelMessage(ctx, topic, later.Partition, later.Offset))
	var job andyx.Message
	check(must(admin.Read(ctx, topic, 0, 0, 0, 0)).Messages.Next(&job) && job.Cancelled, "reading a cancelled message")

	worker := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "worker", Start: andyx.Earliest()}))
	check(must(worker.Poll(ctx)).Next(&job) && !job.Cancelled, "receiving a job")
	must(0, worker.AcknowledgeWithOutputs(ctx, &job, andyx.Output{Topic: results, Message: andyx.OutMessage{Payload: job.Payload}}))
	must(0, worker.Close(ctx))
	stats := worker.Stats()
	check(stats.OutputsDropped == 0 && stats.OutputsInDoubt <= 1, "the statistics of outputs")
	must(0, admin.DeleteTopicAndOutputs(ctx, results))
}

func runJobs(ctx context.Context, client *andyx.Client, topic string) {
	must(client.Admin().CreateTopic(ctx, topic, andyx.TopicSpec{Partitions: 1}))
	producer := must(client.Producer(ctx, andyx.ProducerOptions{Topic: topic}))
	must(producer.SendAndWait(ctx, andyx.OutMessage{Payload: []byte("tomorrow"), Delay: 24 * time.Hour}))
	must(producer.SendAndWait(ctx, andyx.OutMessage{Payload: []byte("bob")}))

	working, stop := context.WithCancel(ctx)
	defer stop()
	var received []string
	must(0, client.Work(working, andyx.WorkOptions{Topic: topic, Subscription: "mailer"}, func(_ context.Context, job *andyx.Job) error {
		if received = append(received, string(job.Payload)); len(received) == 1 {
			return andyx.Retry(errors.New("the mail server is busy"), 10*time.Millisecond)
		}
		stop()
		return nil
	}))
	check(slices.Equal(received, []string{"bob", "bob"}), "retrying a job")
}

func useProtection(ctx context.Context, client *andyx.Client, component string) {
	scopes := client.Admin().Scopes()
	must(scopes.Create(ctx, component, ""))
	must(client.Admin().CreateTopic(ctx, component+"/kept", andyx.TopicSpec{Partitions: 1}))
	must(scopes.SetSettings(ctx, component+"/kept", []andyx.Setting{{Key: "protected", Value: "true"}}))
	changed := must(scopes.SetRetention(ctx, component, andyx.RetentionPolicy{SoftMs: -1, HardMs: time.Hour.Milliseconds(), SizeBytes: -1}))
	check(len(changed.ProtectedTopics) == 1 && changed.ProtectedTopicCount == 1, "the protected topics")
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	server, topic := os.Args[1], os.Args[2]
	client := must(andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{server}, Logger: slog.Default()}))
	defer client.Close()
	if len(os.Args) > 3 {
		read(ctx, client, topic)
		return
	}

	producer := must(client.Producer(ctx, andyx.ProducerOptions{Topic: topic}))
	var copies []uint32
	for i := 0; i < messages; i++ {
		sent := must(producer.SendAndWait(ctx, andyx.OutMessage{Key: []byte("key"), Payload: []byte(strconv.Itoa(i))}))
		if sent.Offset != uint64(i) {
			log.Fatalf("message %d was stored at offset %d", i, sent.Offset)
		}
		copies = append(copies, sent.Copies)
	}

	consumer := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "released", Start: andyx.Earliest()}))
	for next := 0; next < messages; {
		batch := must(consumer.Poll(ctx))
		for message := (andyx.Message{}); batch.Next(&message); next++ {
			if string(message.Key) != "key" || string(message.Payload) != strconv.Itoa(next) {
				log.Fatalf("message %d has key %q and payload %q", next, message.Key, message.Payload)
			}
			consumer.Acknowledge(&message)
		}
	}
	if err := consumer.Close(ctx); err != nil {
		log.Fatal(err)
	}
	useKeyHistories(ctx, client, topic+"-settings")
	useCancellationAndOutputs(ctx, client, topic+"-jobs", topic+"-results")
	runJobs(ctx, client, topic+"-emails")
	useProtection(ctx, client, "default/default/"+topic)
	fmt.Println(slices.Min(copies))
}
