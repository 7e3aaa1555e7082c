package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
	"golang.org/x/sync/errgroup"
)

type andyXConnection struct {
	options  *options
	client   *andyx.Client
	producer func() (*andyx.Producer, error) // opened by its first use, after the topic was created
}

func connectAndyX(ctx context.Context, o *options) (connection, error) {
	client, err := andyx.Connect(ctx, andyx.ClientOptions{Servers: []string{address(o.port)}})
	producer := sync.OnceValues(func() (*andyx.Producer, error) {
		return client.Producer(ctx, andyx.ProducerOptions{Topic: o.name})
	})
	return &andyXConnection{o, client, producer}, err
}

func (c *andyXConnection) create(ctx context.Context) error {
	_, err := c.client.Admin().CreateTopic(ctx, c.options.name, andyx.TopicSpec{ReplicationFactor: uint32(c.options.replicas)})
	if errors.Is(err, andyx.ErrTopicExists) {
		return nil
	}
	return err
}

func (c *andyXConnection) stored(ctx context.Context) (uint64, error) {
	topic, err := c.client.Admin().DescribeTopic(ctx, c.options.name)
	if err != nil {
		return 0, err
	}
	var messages uint64
	for _, partition := range topic.Partitions {
		messages += partition.CommittedOffset - partition.StartOffset
	}
	return messages, nil
}

func read(ctx context.Context, o *options, connections []connection) (result, error) {
	c, ok := connections[0].(*andyXConnection)
	if !ok {
		return result{}, errors.New("only andyx supports read")
	}
	topic, err := c.client.Admin().DescribeTopic(ctx, o.name)
	if err != nil {
		return result{}, err
	}
	var messages, payloadBytes atomic.Uint64
	var group errgroup.Group
	begin := time.Now()
	for _, partition := range topic.Partitions {
		group.Go(func() error {
			_, err := c.client.Admin().Scan(ctx, o.name, partition.Partition, 0, func(batch *andyx.MessageBatch) bool {
				var message andyx.Message
				var count, size uint64
				for ; batch.Next(&message); count++ {
					size += uint64(len(message.Payload))
				}
				messages.Add(count)
				payloadBytes.Add(size)
				return time.Since(begin) < o.duration
			})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return result{}, err
	}
	elapsed := time.Since(begin)
	stored, err := c.stored(ctx)
	return result{Messages: messages.Load(), ElapsedS: elapsed.Seconds(), Stored: stored, PayloadBytes: payloadBytes.Load()}, err
}

func (c *andyXConnection) publish(ctx context.Context, payload []byte) error {
	producer, err := c.producer()
	if err == nil {
		_, err = producer.SendAndWait(ctx, andyx.OutMessage{Payload: payload})
	}
	return err
}

func (c *andyXConnection) publishMany(ctx context.Context, payload []byte, count int) error {
	producer, err := c.producer()
	if err != nil {
		return err
	}
	for range count {
		if err := producer.Send(ctx, andyx.OutMessage{Payload: payload}, nil); err != nil {
			return err
		}
	}
	return producer.Flush(ctx)
}

func (c *andyXConnection) subscribe(ctx context.Context, subscription string) error {
	spec := andyx.SubscriptionSpec{Start: andyx.Earliest()}
	if c.options.prefetch > 0 {
		spec.Type, spec.Mode = andyx.SubscriptionShared, andyx.SubscriptionNonresilient
	}
	if c.runsJobs() {
		spec.Type = andyx.SubscriptionQueue
	}
	_, err := c.client.Admin().CreateSubscription(ctx, c.options.name, subscription, spec)
	return err
}

// runsJobs reports whether several workers share the backlog with default settings.
func (c *andyXConnection) runsJobs() bool {
	return c.options.connections > 1 && c.options.prefetch == 0
}

func (c *andyXConnection) consume(ctx context.Context, subscription string, handle func([]byte)) error {
	if c.runsJobs() {
		return c.client.Work(ctx, andyx.WorkOptions{Topic: c.options.name, Subscription: subscription},
			func(_ context.Context, job *andyx.Job) error {
				handle(job.Payload)
				return nil
			})
	}
	options := andyx.ConsumerOptions{Topic: c.options.name, Subscription: subscription}
	if c.options.prefetch > 0 {
		options.Type, options.Mode = andyx.SubscriptionShared, andyx.SubscriptionNonresilient
		options.CreditMessages = c.options.prefetch
	}
	consumer, err := c.client.Subscribe(context.WithoutCancel(ctx), options)
	if err != nil {
		return err
	}
	var message andyx.Message
	for ctx.Err() == nil {
		batch, err := consumer.Poll(ctx)
		if err != nil && ctx.Err() == nil {
			return err
		}
		for err == nil && batch.Next(&message) {
			handle(message.Payload)
			consumer.Acknowledge(&message)
		}
	}
	return consumer.Close(context.WithoutCancel(ctx))
}

// andyXHTTPConnection publishes single messages through the HTTP API, on persistent connections.
type andyXHTTPConnection struct {
	connection
	client *http.Client
	url    string
}

func connectAndyXHTTP(ctx context.Context, o *options) (connection, error) {
	native, err := connectAndyX(ctx, o)
	return &andyXHTTPConnection{
		connection: native,
		client:     &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: o.callers}, Timeout: timeoutMargin},
		url:        fmt.Sprintf("http://%s/api/v3/topics/%s/messages", address(o.httpPort), o.name),
	}, err
}

func (c *andyXHTTPConnection) publish(_ context.Context, payload []byte) error {
	response, err := c.client.Post(c.url, "application/octet-stream", bytes.NewReader(payload))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode/100 != 2 {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

type andyXKeys struct{ keys *andyx.Keys }

// keys needs a topic with the setting key-index, which the Go client cannot change.
func (c *andyXConnection) keys(context.Context) (keyStore, error) {
	return andyXKeys{c.client.Keys(c.options.name)}, nil
}

func (k andyXKeys) get(ctx context.Context, key string) ([]byte, uint64, error) {
	entry, err := k.keys.Get(ctx, key)
	if err != nil {
		return nil, 0, err
	}
	return entry.Payload, entry.Offset, nil
}

func (k andyXKeys) put(ctx context.Context, key string, value []byte) (uint64, error) {
	written, err := k.keys.Put(ctx, key, value)
	return written.Offset, err
}

func (k andyXKeys) putIf(ctx context.Context, key string, value []byte, expected uint64) (uint64, error) {
	written, err := k.keys.PutIf(ctx, key, value, andyx.IfOffset(expected))
	return written.Offset, err
}

func (andyXKeys) canBeStale() bool { return false }
