// Produces and consumes with the Go client of 0.2.0 and its default settings.
//
// Usage: client HOST:PORT TOPIC
//
// Prints the lowest number of replicas that held a message when it was acknowledged.
package main

import (
	"context"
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

func main() {
	ctx := context.Background()
	server, topic := os.Args[1], os.Args[2]
	client := must(andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{server}}))
	defer client.Close()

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
	fmt.Println(slices.Min(copies))
}
