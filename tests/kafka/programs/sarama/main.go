// Command sarama has the commands produce and consume of support/clients.py, with Sarama.
package main

import (
	"bufio"
	"context"
	"io"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

// maxRetries outlasts a failover. By default, the producer gives up after 300 ms.
const maxRetries = 300

// output can be used by several goroutines.
var output = log.New(os.Stdout, "", 0)

func main() {
	sarama.Logger = log.Default()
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

func produce(servers []string, topic string) {
	config := sarama.NewConfig()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Retry.Max = maxRetries
	config.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer(servers, config)
	check(err)
	go sendInput(producer, topic)
	for {
		select {
		case message, open := <-producer.Successes():
			if !open {
				return
			}
			output.Printf("%d %d %s %s", message.Partition, message.Offset, message.Key, message.Value)
		case err, open := <-producer.Errors():
			if open {
				log.Fatal(err)
			}
		}
	}
}

func sendInput(producer sarama.AsyncProducer, topic string) {
	defer producer.AsyncClose()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		key, value, _ := strings.Cut(lines.Text(), " ")
		producer.Input() <- &sarama.ProducerMessage{
			Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value),
		}
	}
	check(lines.Err())
}

func consume(servers []string, topic, group string) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	consumer, err := sarama.NewConsumerGroup(servers, group, config)
	check(err)
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, err := io.Copy(io.Discard, os.Stdin)
		check(err)
	}()
	// Consume returns after each rebalance, and if the coordinator is unreachable.
	for ctx.Err() == nil {
		if err := consumer.Consume(ctx, []string{topic}, printer{}); err != nil {
			log.Print(err)
		}
	}
	check(consumer.Close())
}

// printer prints each record and marks it for the next commit.
type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		output.Printf("%d %d %s %s", message.Partition, message.Offset, message.Key, message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
