// Produces and consumes with the Go client of 0.2.0 and its default settings.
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
	"os"
	"slices"
	"strconv"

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
	for next, end := uint64(0), uint64(1); next < end; {
		result := must(client.Admin().Read(ctx, topic, 0, next, 0, 0))
		collect(result.Messages, &stored, func(*andyx.Message) {})
		next, end = result.NextOffset, result.CommittedOffset
	}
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

// checkExplicitOptions checks that a consumer gets the type and the mode that it specifies, or an error.
func checkExplicitOptions(ctx context.Context, client *andyx.Client, topic string) {
	info := must(client.Admin().DescribeSubscription(ctx, topic, "released"))
	if info.Type != andyx.SubscriptionUnique || info.Mode != andyx.SubscriptionResilient {
		log.Fatalf("a default subscription has type %d and mode %d", info.Type, info.Mode)
	}
	must(client.Admin().CreateSubscription(ctx, topic, "workers", andyx.SubscriptionSpec{Type: andyx.SubscriptionShared, Mode: andyx.SubscriptionNonresilient}))
	for _, options := range []andyx.ConsumerOptions{
		{Type: andyx.SubscriptionUnique, Mode: andyx.SubscriptionNonresilient},
		{Type: andyx.SubscriptionShared, Mode: andyx.SubscriptionResilient},
	} {
		options.Topic, options.Subscription = topic, "workers"
		if _, err := client.Subscribe(ctx, options); !errors.Is(err, andyx.ErrSubscriptionConflict) {
			log.Fatalf("type %d and mode %d: expected a conflict, got %v", options.Type, options.Mode, err)
		}
	}
}

func main() {
	ctx := context.Background()
	server, topic := os.Args[1], os.Args[2]
	client := must(andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{server}}))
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
	checkExplicitOptions(ctx, client, topic)
	fmt.Println(slices.Min(copies))
}
