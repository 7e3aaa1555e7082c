// Produces and consumes with the Go client of 0.4.0 and its default settings, and uses what that version added.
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

// useFilter consumes a compacted topic through a filtered, temporary subscription.
func useFilter(ctx context.Context, client *andyx.Client, topic string) {
	admin := client.Admin()
	check(must(admin.CreateTopic(ctx, topic, andyx.TopicSpec{Partitions: 1, Compacted: true})).Compacted, "a compacted topic")
	info := must(admin.CreateSubscription(ctx, topic, "large", andyx.SubscriptionSpec{
		Start: andyx.Earliest(), Where: "total > 100", Key: "nobody", Delivery: andyx.DeliverySettings{DeleteAfterIdle: time.Hour},
	}))
	check(info.Where == "total > 100" && info.Key == "nobody" && info.Delivery.DeleteAfterIdle == time.Hour, "creating a filter")
	check(info.Type == andyx.SubscriptionUnique && info.Mode == andyx.SubscriptionResilient, "the default type and mode")
	info = must(admin.AlterSubscription(ctx, topic, "large", andyx.SubscriptionChange{Key: new(string)}))
	check(info.Where == "total > 100" && info.Key == "", "removing a part of a filter")

	producer := must(client.Producer(ctx, andyx.ProducerOptions{Topic: topic}))
	must(producer.SendAndWait(ctx, andyx.OutMessage{Key: []byte("ann"), Payload: []byte(`{"total":5}`)}))
	must(producer.SendAndWait(ctx, andyx.OutMessage{Key: []byte("bob"), Payload: []byte(`{"total":500}`)}))
	consumer := must(client.Subscribe(ctx, andyx.ConsumerOptions{Topic: topic, Subscription: "large"}))
	var order andyx.Message
	check(must(consumer.Poll(ctx)).Next(&order) && order.Offset == 1, "the matching message")
	consumer.Acknowledge(&order)
	must(0, consumer.Close(ctx))
	check(must(admin.DescribeSubscription(ctx, topic, "large")).Partitions[0].Filtered == 1, "the count of filtered messages")
	check(must(admin.DescribeTopic(ctx, topic)).Partitions[0].HeldBackBy == "", "nothing holds retention back")
}

// specifyDefaults checks that the constants of the default type and mode differ from an unset field.
func specifyDefaults(ctx context.Context, client *andyx.Client, topic string) {
	must(client.Admin().CreateSubscription(ctx, topic, "workers", andyx.SubscriptionSpec{Type: andyx.SubscriptionQueue}))
	for _, options := range []andyx.ConsumerOptions{{Type: andyx.SubscriptionUnique}, {Mode: andyx.SubscriptionResilient}} {
		options.Topic, options.Subscription = topic, "workers"
		_, err := client.Subscribe(ctx, options)
		check(errors.Is(err, andyx.ErrSubscriptionConflict), "an explicit type or mode")
	}
}

// waitForTopic subscribes to a topic that is created later.
func waitForTopic(ctx context.Context, client *andyx.Client, topic string) {
	time.AfterFunc(200*time.Millisecond, func() { must(client.Admin().CreateTopic(ctx, topic, andyx.TopicSpec{})) })
	consumer := must(client.Subscribe(ctx, andyx.ConsumerOptions{
		Topic: topic, Subscription: "early", WaitForTopic: time.Minute, DeleteAfterIdle: time.Hour,
	}))
	check(must(client.Admin().DescribeSubscription(ctx, topic, "early")).Delivery.DeleteAfterIdle == time.Hour, "a temporary subscription")
	must(0, consumer.Close(ctx))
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
	for must(client.Admin().ClusterStatus(ctx)).FeatureLevel < 2 { // Filters need feature level 2.
		time.Sleep(20 * time.Millisecond)
	}
	useFilter(ctx, client, topic+"-orders")
	specifyDefaults(ctx, client, topic+"-orders")
	waitForTopic(ctx, client, topic+"-late")
	fmt.Println(slices.Min(copies))
}
