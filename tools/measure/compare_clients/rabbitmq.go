package main

import (
	"context"
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"
)

// rabbitMQConnection uses a quorum queue with publisher confirms. Consuming removes the messages.
type rabbitMQConnection struct {
	options *options
	channel *amqp.Channel
}

func connectRabbitMQ(_ context.Context, o *options) (connection, error) {
	client, err := amqp.Dial("amqp://" + address(o.port))
	if err != nil {
		return nil, err
	}
	channel, err := client.Channel()
	if err != nil {
		return nil, err
	}
	return &rabbitMQConnection{o, channel}, channel.Confirm(false)
}

func (c *rabbitMQConnection) declare() (amqp.Queue, error) {
	arguments := amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": c.options.replicas}
	return c.channel.QueueDeclare(c.options.name, true, false, false, false, arguments)
}

func (c *rabbitMQConnection) create(context.Context) error {
	_, err := c.declare()
	return err
}

func (c *rabbitMQConnection) stored(context.Context) (uint64, error) {
	queue, err := c.declare()
	return uint64(queue.Messages), err
}

func (c *rabbitMQConnection) publish(ctx context.Context, payload []byte) error {
	return c.publishMany(ctx, payload, 1)
}

func (c *rabbitMQConnection) publishMany(ctx context.Context, payload []byte, count int) error {
	message := amqp.Publishing{Body: payload, DeliveryMode: amqp.Persistent}
	confirmations := make([]*amqp.DeferredConfirmation, count)
	for i := range confirmations {
		var err error
		if confirmations[i], err = c.channel.PublishWithDeferredConfirm("", c.options.name, false, false, message); err != nil {
			return err
		}
	}
	for _, confirmation := range confirmations {
		if confirmed, err := confirmation.WaitContext(ctx); !confirmed {
			return errors.Join(errors.New("RabbitMQ did not confirm a message"), err)
		}
	}
	return nil
}

// subscribe does nothing, because a queue is its own subscription.
func (c *rabbitMQConnection) subscribe(context.Context, string) error { return nil }

func (c *rabbitMQConnection) consume(ctx context.Context, _ string, handle func([]byte)) error {
	if err := c.channel.Qos(c.options.prefetch, 0, false); err != nil {
		return err
	}
	deliveries, err := c.channel.Consume(c.options.name, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return c.channel.Close()
		case delivery, open := <-deliveries:
			if !open {
				return errors.New("RabbitMQ closed the channel")
			}
			handle(delivery.Body)
			if err := delivery.Ack(false); err != nil {
				return err
			}
		}
	}
}
