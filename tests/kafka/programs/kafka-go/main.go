// Command kafka-go has the commands produce and consume of support/clients.py, with segmentio/kafka-go.
package main

import (
	"bufio"
	"context"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

const (
	// maxAttempts outlasts a failover and the writer's metadata cache, which expires after up to 6 s.
	maxAttempts = 60
	// maxWait replaces the defaults of 1 s for a batch and 10 s for a fetch, which delays closing a reader.
	maxWait = 500 * time.Millisecond
)

// output can be used by several goroutines.
var output = log.New(os.Stdout, "", 0)

func main() {
	command, servers, topic := os.Args[1], strings.Split(os.Args[2], ","), os.Args[3]
	switch command {
	case "produce":
		produce(servers, topic)
	case "consume":
		consume(servers, topic, os.Args[4])
	default:
		log.Fatalf("unknown command %q", command)
	}
}

// produce may store a record twice, because kafka-go has no idempotent producer.
func produce(servers []string, topic string) {
	writer := kafka.Writer{
		Addr: kafka.TCP(servers...), Topic: topic, Balancer: &kafka.Hash{}, RequiredAcks: kafka.RequireAll,
		MaxAttempts: maxAttempts, BatchTimeout: maxWait, ErrorLogger: log.Default(), Async: true,
		Completion: func(messages []kafka.Message, err error) {
			check(err)
			for _, message := range messages {
				show(message)
			}
		},
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		key, value, _ := strings.Cut(lines.Text(), " ")
		check(writer.WriteMessages(context.Background(), kafka.Message{Key: []byte(key), Value: []byte(value)}))
	}
	check(lines.Err())
	check(writer.Close())
}

func consume(servers []string, topic, group string) {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: servers, Topic: topic, GroupID: group,
		MaxWait: maxWait, CommitInterval: time.Second, ErrorLogger: log.Default(),
	})
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, err := io.Copy(io.Discard, os.Stdin)
		check(err)
	}()
	for ctx.Err() == nil {
		// ReadMessage also queues the offset for the next commit.
		if message, err := reader.ReadMessage(ctx); err == nil {
			show(message)
		} else {
			log.Print(err)
		}
	}
	check(reader.Close())
}

func show(message kafka.Message) {
	output.Printf("%d %d %s %s", message.Partition, message.Offset, message.Key, message.Value)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
