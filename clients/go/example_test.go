package andyx_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

var (
	ctx      = context.Background()
	client   *andyx.Client
	producer *andyx.Producer
	consumer *andyx.Consumer
)

// This example stores a message and receives it through a subscription.
func Example() {
	ctx := context.Background()
	client, err := andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{"127.0.0.1:6540"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	producer, err := client.Producer(ctx, andyx.ProducerOptions{Topic: "orders"})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := producer.SendAndWait(ctx, andyx.OutMessage{Key: []byte("alice"), Payload: []byte("one book")}); err != nil {
		log.Fatal(err)
	}

	consumer, err := client.Subscribe(ctx, andyx.ConsumerOptions{Topic: "orders", Subscription: "billing", Start: andyx.Earliest()})
	if err != nil {
		log.Fatal(err)
	}
	batch, err := consumer.Poll(ctx)
	if err != nil {
		log.Fatal(err)
	}
	var message andyx.Message
	for batch.Next(&message) {
		fmt.Printf("%s: %s\n", message.Key, message.Payload)
		consumer.Acknowledge(&message)
	}
	if err := consumer.Close(ctx); err != nil {
		log.Fatal(err)
	}
}

// Send collects messages in batches, and Flush reports whether all of them were stored.
func ExampleProducer_Send() {
	for i := 0; i < 1_000_000; i++ {
		if err := producer.Send(ctx, andyx.OutMessage{Payload: fmt.Appendf(nil, "order %d", i)}, nil); err != nil {
			log.Fatal(err)
		}
	}
	if err := producer.Flush(ctx); err != nil {
		log.Fatal(err)
	}
}

// A callback receives the outcome of each message.
func ExampleProducer_Send_callback() {
	err := producer.Send(ctx, andyx.OutMessage{Payload: []byte("one book")}, func(delivered andyx.Delivered, err error) {
		var failed *andyx.Error
		if errors.As(err, &failed) {
			fmt.Println("not confirmed; may be stored:", failed.MaybeStored, failed.Remedy)
			return
		}
		fmt.Println("stored at", delivered.Partition, delivered.Offset)
	})
	if err != nil {
		log.Fatal(err) // the message was not accepted
	}
}

// This consumer processes messages until its context is cancelled.
func ExampleConsumer_Poll() {
	for {
		batch, err := consumer.Poll(ctx)
		if errors.Is(err, context.Canceled) {
			break
		}
		if err != nil {
			log.Fatal(err) // the consumer cannot continue
		}
		var message andyx.Message
		for batch.Next(&message) {
			if err := handle(&message); err != nil {
				consumer.Unacknowledge(&message, 5*time.Second) // retry in five seconds
				continue
			}
			consumer.Acknowledge(&message)
		}
	}
}

func handle(*andyx.Message) error { return nil }

// Several consumers share the work, and the messages of each key stay in order.
func ExampleClient_Subscribe() {
	consumer, err := client.Subscribe(ctx, andyx.ConsumerOptions{
		Topic: "orders", Subscription: "billing",
		Type: andyx.SubscriptionShared, Mode: andyx.SubscriptionNonresilient, KeyOrdered: true,
		MaxDeliveries: 5, // after five failures, a message moves to orders.dead
		Handler: func(consumer *andyx.Consumer, batch *andyx.MessageBatch) {
			var message andyx.Message
			for batch.Next(&message) {
				fmt.Println(message.Offset)
				consumer.Acknowledge(&message)
			}
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = consumer.Close(ctx) }()
}

// This example reads a whole partition without a subscription.
func ExampleAdmin_Read() {
	admin := client.Admin()
	for offset := uint64(0); ; {
		read, err := admin.Read(ctx, "orders", 0, offset, 0, 0)
		if err != nil {
			log.Fatal(err)
		}
		if read.Messages.Count() == 0 {
			break
		}
		var message andyx.Message
		for read.Messages.Next(&message) {
			fmt.Printf("%d: %s\n", message.Offset, message.Payload)
		}
		offset = read.NextOffset
	}
}
