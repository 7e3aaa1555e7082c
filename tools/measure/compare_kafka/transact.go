package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/andyx/andyx/tools/measure/kafkaadmin"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const messagesPerTransaction = 10

// A busy Kafka answers with CONCURRENT_TRANSACTIONS. By default, the client then waits for up to five
// seconds, and the benchmark would measure that pause instead of the server.
const retryDelay = 10 * time.Millisecond

// transact lets each client commit one transaction after the other. The result counts transactions.
func transact(ctx context.Context, o *options) (result, error) {
	producers := make([]*kgo.Client, o.clients)
	for i := range producers {
		producer, err := kgo.NewClient(append(o.producerOptions(), kgo.TransactionalID(fmt.Sprint(o.name, "-", i)),
			kgo.MetadataMinAge(retryDelay), kgo.RetryBackoffFn(func(int) time.Duration { return retryDelay }))...)
		if err != nil {
			return result{}, err
		}
		defer producer.Close()
		producers[i] = producer
	}
	if err := kafkaadmin.CreateTopic(ctx, producers[0], o.name, o.partitions, o.replicas); err != nil {
		return result{}, fmt.Errorf("cannot create %s: %w", o.name, err)
	}
	// The first transaction connects and finds the coordinator, so it is not measured.
	for _, producer := range producers {
		if err := commitOne(ctx, producer, o); err != nil {
			return result{}, err
		}
	}

	latencies := make([][]time.Duration, o.clients)
	group, groupCtx := errgroup.WithContext(ctx)
	begin := time.Now()
	for i, producer := range producers {
		group.Go(func() error {
			for now := time.Now(); now.Sub(begin) < o.duration; now = time.Now() {
				if err := commitOne(groupCtx, producer, o); err != nil {
					return err
				}
				latencies[i] = append(latencies[i], time.Since(now))
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return result{}, err
	}
	elapsed, all := time.Since(begin), slices.Concat(latencies...)
	err := readCommitted(ctx, o, (len(all)+o.clients)*messagesPerTransaction)
	return result{Messages: int64(len(all)), ElapsedS: elapsed.Seconds(), LatencyMs: percentiles(all)}, err
}

func commitOne(ctx context.Context, producer *kgo.Client, o *options) error {
	if err := producer.BeginTransaction(); err != nil {
		return err
	}
	records := make([]*kgo.Record, messagesPerTransaction)
	for i := range records {
		records[i] = &kgo.Record{Partition: int32(i % o.partitions), Value: make([]byte, o.size)}
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}

// readCommitted verifies that a read_committed consumer receives the expected number of messages.
func readCommitted(ctx context.Context, o *options, expected int) error {
	consumer, err := kgo.NewClient(o.seed(), kgo.ConsumeTopics(o.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer consumer.Close()
	received := 0
	for received < expected && err == nil {
		fetches := consumer.PollFetches(ctx)
		received, err = received+fetches.NumRecords(), fetches.Err()
	}
	if received != expected {
		return fmt.Errorf("%d messages were committed, and %d were received (%v)", expected, received, err)
	}
	return nil
}
