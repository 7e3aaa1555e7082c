// Produces and consumes with the Go client of 0.3.0 and its default settings, and uses what that version added.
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

// useQueue takes two jobs through a queue and its dead letters.
func useQueue(ctx context.Context, client *andyx.Client, topic string) {
	admin := client.Admin()
	must(admin.CreateTopic(ctx, topic, andyx.TopicSpec{Partitions: 1}))
	must(admin.CreateSubscription(ctx, topic, "workers", andyx.SubscriptionSpec{
		Type: andyx.SubscriptionQueue, Start: andyx.Earliest(), Delivery: andyx.DeliverySettings{AckTimeout: time.Hour, Backoff: andyx.Off},
	}))
	info := must(admin.AlterSubscription(ctx, topic, "workers", andyx.SubscriptionChange{Delivery: andyx.DeliverySettings{MaxDeliveries: 3}}))
	check(info.Type == andyx.SubscriptionQueue && info.Delivery.MaxDeliveries == 3, "altering a queue")
	for _, options := range []andyx.ConsumerOptions{{ExactType: true}, {ExactMode: true}} {
		options.Topic, options.Subscription = topic, "workers"
		_, err := client.Subscribe(ctx, options)
		check(errors.Is(err, andyx.ErrSubscriptionConflict), "exact options")
	}

	// A consumer without a type adopts that of the subscription.
	worker := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "workers", MaxUnconfirmedAcks: andyx.Off}))
	producer := must(client.Producer(ctx, andyx.ProducerOptions{Topic: topic, Acks: andyx.AcksDefault}))
	var job andyx.Message
	for i := 0; i < 2; i++ {
		must(producer.SendAndWait(ctx, andyx.OutMessage{Payload: andyx.Null()}))
		check(must(worker.Poll(ctx)).Next(&job) && andyx.IsNull(job.Payload), "a null payload")
		worker.DeadLetter(&job, "invalid")
	}
	check(worker.AckTimeout() == time.Hour, "the adopted ack timeout")

	letters := client.DeadLetters(topic)
	var ids []andyx.DeadLetterID
	for ; len(ids) < 2; time.Sleep(20 * time.Millisecond) {
		ids = nil
		must(0, letters.List(ctx, andyx.DeadLetterFilter{Subscription: "workers"}, func(letter andyx.DeadLetter) bool {
			check(letter.Reason == "invalid" && letter.Deliveries == 1, "the fields of a dead letter")
			ids = append(ids, letter.ID)
			return true
		}))
	}
	check(must(letters.Discard(ctx, ids[0])) == 1, "discarding")
	check(must(letters.Redrive(ctx, andyx.DeadLetterFilter{IDs: ids[1:]}, andyx.RedriveOptions{OnlyFailedSubscription: true})) == 1, "redriving")
	check(must(worker.Poll(ctx)).Next(&job) && job.Offset == 2, "the redriven job")
	worker.Acknowledge(&job)
	must(0, worker.Close(ctx))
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
	for must(client.Admin().ClusterStatus(ctx)).FeatureLevel == 0 { // Queues need feature level 1.
		time.Sleep(20 * time.Millisecond)
	}
	useQueue(ctx, client, topic+"-jobs")
	fmt.Println(slices.Min(copies))
}
