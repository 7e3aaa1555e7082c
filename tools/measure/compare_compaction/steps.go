package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/andyx/andyx/tools/measure/kafkaadmin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// endKey is the key of one more message, which follows the data set.
	endKey = "end"
	// configDelay gives Apache Kafka time to apply a configuration, which it acknowledges before it has done so.
	configDelay = time.Second
)

// A sender produces asynchronously, and remembers the first failure.
type sender struct {
	client       *kgo.Client
	acknowledged atomic.Int64
	failure      atomic.Pointer[error]
}

func (s *sender) done(_ *kgo.Record, err error) {
	if err == nil {
		s.acknowledged.Add(1)
		return
	}
	first := err // escapes only on failure
	s.failure.CompareAndSwap(nil, &first)
}

func (s *sender) flush(ctx context.Context) error {
	if err := s.client.Flush(ctx); err != nil {
		return err
	}
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// createTopic creates a topic with one partition, unless it exists.
func createTopic(ctx context.Context, client *kgo.Client, name string) error {
	err := kafkaadmin.CreateTopic(ctx, client, name, 1, 1)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("cannot create %s: %w", name, err)
	}
	return nil
}

func fill(ctx context.Context, client *kgo.Client, o options) (result, error) {
	if err := createTopic(ctx, client, compactedTopic); err != nil {
		return nil, err
	}
	if o.apacheKafka {
		// By default, an idle cleaner sleeps for 15 s, which would count as cleaning time.
		pause := map[string]string{"log.cleaner.backoff.ms": "100"}
		if err := kafkaadmin.Configure(ctx, client, kmsg.ConfigResourceTypeBroker, "", pause); err != nil {
			return nil, err
		}
	}
	s := &sender{client: client}
	done := s.done
	for index, key := range o.data.all() {
		if s.failure.Load() != nil {
			break
		}
		client.Produce(ctx, &kgo.Record{Topic: compactedTopic, Key: keyOf(key), Value: o.data.valueOf(index)}, done)
	}
	if err := s.flush(ctx); err != nil {
		return nil, err
	}
	// Apache Kafka does not clean the active segment, so the last message has to start a new one.
	if err := kafkaadmin.Configure(ctx, client, kmsg.ConfigResourceTypeTopic, compactedTopic, map[string]string{"segment.ms": "1"}); err != nil {
		return nil, err
	}
	time.Sleep(configDelay)
	end := &kgo.Record{Topic: compactedTopic, Key: []byte(endKey), Value: []byte{}}
	return result{"messages": s.acknowledged.Load()}, client.ProduceSync(ctx, end).FirstErr()
}

func compact(ctx context.Context, client *kgo.Client, _ options) (result, error) {
	return result{}, kafkaadmin.Configure(ctx, client, kmsg.ConfigResourceTypeTopic, compactedTopic, map[string]string{
		"cleanup.policy":            "compact",
		"min.cleanable.dirty.ratio": "0", // continue if the keys do not fit into one pass
		"file.delete.delay.ms":      "0", // do not count replaced segments as extra disk space for a minute
	})
}

func publish(ctx context.Context, client *kgo.Client, o options) (result, error) {
	stopped, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	if err := createTopic(ctx, client, publishedTopic); err != nil {
		return nil, err
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: publishedTopic, Value: []byte{}}).FirstErr(); err != nil {
		return nil, err
	}
	fmt.Println("ready") // connecting is not measured
	stopped, cancel := context.WithTimeout(stopped, o.duration)
	defer cancel()
	s := &sender{client: client}
	done := s.done
	begin := time.Now()
	for index := int64(0); stopped.Err() == nil && s.failure.Load() == nil; index++ {
		client.Produce(ctx, &kgo.Record{Topic: publishedTopic, Key: pool[:keyBytes], Value: o.data.valueOf(index)}, done)
	}
	found := result{"messages": s.acknowledged.Load(), "elapsed_s": time.Since(begin).Seconds()}
	return found, s.flush(ctx)
}

func verify(ctx context.Context, client *kgo.Client, o options) (result, error) {
	lastPlusOne := make([]int64, o.data.keys)
	var expected, found int64
	for index, key := range o.data.all() {
		if lastPlusOne[key] == 0 {
			expected++
		}
		lastPlusOne[key] = index + 1
	}
	client.AddConsumeTopics(compactedTopic)
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for record := range fetches.RecordsAll() {
			if string(record.Key) == endKey {
				if found != expected {
					return nil, fmt.Errorf("the topic has %d keys instead of %d", found, expected)
				}
				return result{"keys": found}, nil
			}
			key, err := strconv.ParseInt(string(record.Key), 10, 64)
			if err != nil || key < 0 || key >= o.data.keys || lastPlusOne[key] != record.Offset+1 ||
				!bytes.Equal(record.Value, o.data.valueOf(record.Offset)) {
				return nil, fmt.Errorf("offset %d is not the last message of the key %q", record.Offset, record.Key)
			}
			found++
		}
	}
}
