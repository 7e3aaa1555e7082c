package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/andyx/andyx/tools/measure/kafkaadmin"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	javaLinger     = 5 * time.Millisecond // the default linger.ms of the Java producer
	bufferedEvents = 4000                 // for each producer, which then waits
	distinctKeys   = 1_000_000
	eventTextBytes = 4 << 20
)

// ordinaryRun is the state that the clients of one ordinary load have in common.
type ordinaryRun struct {
	*options
	begin        time.Time
	text         []byte // events are random parts of it
	acknowledged atomic.Int64
	measuring    atomic.Bool
	stopping     atomic.Bool
}

// ordinary lets several producers send keyed events with the Java client's batching, while groups of one consumer
// read them. It prints a line when the measurement begins and another when it ends, so that the caller can sample the
// servers. It fails unless the topic and every group have exactly the acknowledged events.
func ordinary(ctx context.Context, o *options) (result, error) {
	admin, err := kgo.NewClient(o.producerOptions()...)
	if err != nil {
		return result{}, err
	}
	defer admin.Close()
	if err := kafkaadmin.CreateTopic(ctx, admin, o.name, o.partitions, o.replicas); err != nil {
		return result{}, fmt.Errorf("cannot create %s: %w", o.name, err)
	}
	if err := sendMarkers(ctx, admin, o.partitions); err != nil {
		return result{}, fmt.Errorf("cannot use %s: %w", o.name, err)
	}
	consumers := make([]*kgo.Client, o.groups)
	for i := range consumers {
		consumers[i], err = kgo.NewClient(o.seed(), kgo.ConsumeTopics(o.name), kgo.ConsumerGroup(fmt.Sprintf("%s-%d", o.name, i)))
		if err != nil {
			return result{}, err
		}
		defer consumers[i].Close()
	}
	for _, consumer := range consumers { // Joining is not measured.
		if _, err := consume(ctx, consumer, o.partitions, time.Now()); err != nil {
			return result{}, fmt.Errorf("a group cannot read %s: %w", o.name, err)
		}
	}

	run := &ordinaryRun{options: o, text: eventText(o.size), begin: time.Now()}
	found, err := run.load(ctx, admin, consumers)
	if err != nil {
		return result{}, err
	}
	found.Stored, err = countStored(ctx, admin, o)
	found.Stored -= 2 * int64(o.partitions) // without the markers
	if err == nil && found.Stored != run.acknowledged.Load() {
		err = fmt.Errorf("%d events were acknowledged, and %d are stored", run.acknowledged.Load(), found.Stored)
	}
	return found, err
}

// load runs all clients until the groups have received the last event.
func (r *ordinaryRun) load(ctx context.Context, admin *kgo.Client, consumers []*kgo.Client) (found result, err error) {
	all, ctx := errgroup.WithContext(ctx)
	latencies := make([][]time.Duration, len(consumers))
	for i, consumer := range consumers {
		all.Go(func() (err error) {
			latencies[i], err = r.consume(ctx, consumer)
			return err
		})
	}
	all.Go(func() error {
		producers, producing := errgroup.WithContext(ctx)
		for number := range r.clients {
			producers.Go(func() error { return r.produce(producing, number) })
		}
		producers.Go(func() (err error) {
			defer r.stopping.Store(true)
			found, err = r.measure(producing, admin)
			return err
		})
		if err := producers.Wait(); err != nil {
			return err
		}
		return sendMarkers(ctx, admin, r.partitions)
	})
	if err := all.Wait(); err != nil {
		return result{}, err
	}
	if merged := slices.Concat(latencies...); len(merged) > 0 {
		found.LatencyMs = percentiles(merged)
	}
	return found, nil
}

// measure waits for the lead-in, and then counts acknowledgements until the duration or the replay is over.
func (r *ordinaryRun) measure(ctx context.Context, admin *kgo.Client) (found result, err error) {
	var backlog int64
	if r.replay != "" {
		if backlog, err = countStored(ctx, admin, &options{name: r.replay, partitions: r.partitions}); err != nil {
			return result{}, fmt.Errorf("cannot replay %s: %w", r.replay, err)
		}
	}
	select {
	case <-time.After(r.leadIn):
	case <-ctx.Done():
		return result{}, ctx.Err()
	}
	fmt.Println("measuring")
	r.measuring.Store(true)
	begin, before := time.Now(), r.acknowledged.Load()
	window, cancel := context.WithTimeout(ctx, r.duration)
	defer cancel()
	if r.replay == "" {
		<-window.Done()
	} else if found.Replayed, err = r.replayBacklog(window, backlog); err != nil {
		return result{}, fmt.Errorf("cannot replay %s: %w", r.replay, err)
	}
	found.Messages, found.ElapsedS = r.acknowledged.Load()-before, time.Since(begin).Seconds()
	fmt.Println("measured")
	if ctx.Err() == nil && found.Messages == 0 {
		return result{}, errors.New("no event was acknowledged during the measurement")
	}
	return found, ctx.Err()
}

// replayBacklog reads the backlog as fast as it can, until its end or that of ctx. It returns the number of records.
func (r *ordinaryRun) replayBacklog(ctx context.Context, backlog int64) (int64, error) {
	consumer, err := kgo.NewClient(r.seed(), kgo.ConsumeTopics(r.replay))
	if err != nil {
		return 0, err
	}
	defer consumer.Close()
	var replayed int64
	for replayed < backlog && ctx.Err() == nil {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			return 0, err
		}
		replayed += int64(fetches.NumRecords())
	}
	return replayed, nil
}

// produce sends one producer's share of the rate until the measurement is over, and waits for the acknowledgements.
func (r *ordinaryRun) produce(ctx context.Context, number int) error {
	producer, err := kgo.NewClient(r.seed(), kgo.DefaultProduceTopic(r.name), kgo.ProducerLinger(javaLinger),
		kgo.ProducerBatchMaxBytes(javaBatchBytes), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(bufferedEvents))
	if err != nil {
		return err
	}
	defer producer.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		} else {
			r.acknowledged.Add(1)
		}
	}
	for event := number; !r.stopping.Load() && ctx.Err() == nil; event += r.clients {
		due := time.Since(r.begin)
		if r.rate > 0 {
			due = time.Duration(float64(event) / r.rate * float64(time.Second))
			time.Sleep(due - time.Since(r.begin))
		}
		value := slices.Clone(r.text[rand.Intn(eventTextBytes):][:r.size])
		binary.LittleEndian.PutUint64(value, uint64(due))
		producer.Produce(ctx, &kgo.Record{Key: strconv.AppendInt(nil, rand.Int63n(distinctKeys), 10), Value: value}, done)
	}
	_ = producer.Flush(ctx) // It fails only if ctx has ended.
	return context.Cause(ctx)
}

// consume reads until each partition has delivered a marker. It returns the latencies of the events that arrive after
// the lead-in, so those of a group that has fallen behind count until it has caught up.
func (r *ordinaryRun) consume(ctx context.Context, consumer *kgo.Client) ([]time.Duration, error) {
	var latencies []time.Duration
	var received int64
	for markers := 0; markers < r.partitions; {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		now, measuring := time.Since(r.begin), r.measuring.Load()
		fetches.EachRecord(func(record *kgo.Record) {
			if len(record.Value) < stampBytes {
				markers++
				return
			}
			received++
			if measuring {
				latencies = append(latencies, now-time.Duration(binary.LittleEndian.Uint64(record.Value)))
			}
		})
		if r.commit {
			if err := consumer.CommitUncommittedOffsets(ctx); err != nil {
				return nil, fmt.Errorf("cannot commit: %w", err)
			}
		}
	}
	if acknowledged := r.acknowledged.Load(); received != acknowledged {
		return nil, fmt.Errorf("%d events were acknowledged, and a group received %d", acknowledged, received)
	}
	return latencies, nil
}

// eventText returns JSON in which an event of this size can begin at any offset below eventTextBytes.
func eventText(size int) []byte {
	var text []byte
	for len(text) < eventTextBytes+size {
		text = fmt.Appendf(text, `{"shipment":%d,"depot":"d-%x","state":"loaded","grams":%d},`,
			rand.Int31(), rand.Intn(1<<20), rand.Intn(30_000))
	}
	return text
}
