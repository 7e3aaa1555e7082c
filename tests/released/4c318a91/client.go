// Produces and consumes with the Go client of 0.5.0 and its default settings, and uses what that version added.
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

func useKeys(ctx context.Context, client *andyx.Client, topic string) {
	must(client.Admin().CreateTopic(ctx, topic, andyx.TopicSpec{Partitions: 1}))
	must(client.Admin().Scopes().SetSettings(ctx, "default/default/default/"+topic, []andyx.Setting{{Key: "key-index", Value: "true"}}))
	keys := client.Keys(topic)
	watch := keys.Watch("mode")
	check(!must(watch.Next(ctx)).Exists(), "watching an absent key")
	first := must(keys.PutIf(ctx, "mode", []byte("a"), andyx.IfAbsent()))
	_, err := keys.PutIf(ctx, "mode", []byte("b"), andyx.IfAbsent())
	check(errors.Is(err, andyx.ErrConditionFailed), "a failed condition")
	must(keys.Update(ctx, "mode", func(current *andyx.KeyEntry) ([]byte, error) {
		return []byte(string(current.Payload) + "b"), nil
	}))
	entry := must(keys.Get(ctx, "mode"))
	check(string(entry.Payload) == "ab" && entry.Offset == 1 && entry.TopicID == first.TopicID, "an updated key")
	check(string(must(watch.Next(ctx)).Payload) == "ab", "watching a change")

	write := andyx.KeyWrite{Message: andyx.OutMessage{Key: []byte("mode"), Payload: []byte("c")}, If: andyx.IfPresent()}
	must(keys.Write(ctx, []andyx.KeyWrite{write}, andyx.KeyWriteOptions{IfTopicID: first.TopicID}))
	must(keys.DeleteIf(ctx, "mode", andyx.IfOffset(2)))
	var existed []bool
	must(0, keys.History(ctx, "mode", 1, func(each *andyx.KeyEntry) bool {
		existed = append(existed, each.Exists())
		return true
	}))
	check(slices.Equal(existed, []bool{true, true, false}), "the history of a key")
}

func useControlsAndOutputs(ctx context.Context, client *andyx.Client, topic, results string) {
	admin := client.Admin()
	for _, name := range []string{topic, results} {
		must(admin.CreateTopic(ctx, name, andyx.TopicSpec{Partitions: 1}))
	}
	info := must(admin.CreateSubscription(ctx, topic, "worker", andyx.SubscriptionSpec{
		Start: andyx.Earliest(), DeadLetterExpired: true,
		Delivery: andyx.DeliverySettings{MaxUnconfirmedAcks: 10000, MaxRate: 1000, MaxAge: time.Hour},
	}))
	check(info.DeadLetterExpired && info.Delivery.MaxRate == 1000 && info.Delivery.MaxAge == time.Hour, "the controls")
	check(must(admin.PauseSubscription(ctx, topic, "worker", time.Hour)).Paused, "pausing")
	check(!must(admin.ResumeSubscription(ctx, topic, "worker")).Paused, "resuming")

	producer := must(client.Producer(ctx, andyx.ProducerOptions{Topic: topic}))
	must(producer.SendAndWait(ctx, andyx.OutMessage{Payload: []byte("now"), TTL: time.Hour}))
	later := must(producer.SendAndWait(ctx, andyx.OutMessage{DeliverAtUs: time.Now().Add(time.Hour).UnixMicro()}))
	must(0, admin.CancelMessage(ctx, topic, later.Partition, later.Offset))

	var job andyx.Message
	worker := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "worker"}))
	check(must(worker.Poll(ctx)).Next(&job), "receiving a job")
	must(0, worker.AcknowledgeWithOutputs(ctx, &job, andyx.Output{Topic: results, Message: andyx.OutMessage{Payload: job.Payload}}))
	must(0, worker.Close(ctx))
	audit := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: results, Subscription: "audit", Start: andyx.Earliest()}))
	check(must(audit.Poll(ctx)).Next(&job) && string(job.Payload) == "now", "the output")
	must(0, audit.Close(ctx))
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
	for must(client.Admin().ClusterStatus(ctx)).FeatureLevel < 3 { // The rest needs feature level 3.
		time.Sleep(20 * time.Millisecond)
	}
	useKeys(ctx, client, topic+"-settings")
	useControlsAndOutputs(ctx, client, topic+"-jobs", topic+"-results")
	fmt.Println(slices.Min(copies))
}
