package andyx_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
)

// logText collects the log of a client.
type logText struct {
	mutex sync.Mutex
	text  strings.Builder
}

func (l *logText) Write(line []byte) (int, error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.text.Write(line)
}

func (l *logText) count(part string) int {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return strings.Count(l.text.String(), part)
}

func connectWithLog(t *testing.T) (*andyx.Client, *logText) {
	log := &logText{}
	return connect(t, andyx.ClientOptions{Logger: slog.New(slog.NewTextHandler(log, nil))}), log
}

func createQueue(t *testing.T, client *andyx.Client, topic string, keyOrdered bool) {
	t.Helper()
	must(client.Admin().CreateSubscription(within(t, patience), topic, "s", andyx.SubscriptionSpec{
		Type: andyx.SubscriptionQueue, Start: andyx.Earliest(), KeyOrdered: keyOrdered,
		Delivery: andyx.DeliverySettings{Backoff: time.Millisecond},
	}))(t)
}

func jobsLeft(t *testing.T, client *andyx.Client, topic string) uint64 {
	t.Helper()
	info := must(client.Admin().DescribeSubscription(within(t, patience), topic, "s"))(t)
	lag, known := info.LagMessages()
	if !known {
		t.Fatal("the lag is unknown")
	}
	return lag
}

func TestWorkersRunEachJobOnceAndInKeyOrderThroughFailuresAndDisconnects(t *testing.T) {
	const count, keys, workers = 3000, 40, 2
	direct := connect(t, andyx.ClientOptions{})
	topic := newTopic(t, direct, 3)
	createQueue(t, direct, topic, true)
	fill(t, direct, topic, count, func(i int) andyx.OutMessage {
		return andyx.OutMessage{Key: fmt.Append(nil, i%keys), Payload: fmt.Append(nil, i)}
	})
	proxy := newCutter(t, shared.address, func() int64 { return -1 })
	ctx, stop := context.WithCancel(within(t, patience))
	defer stop()
	var next, running [keys]atomic.Int64
	var succeeded atomic.Int64
	handler := func(_ context.Context, job *andyx.Job) error {
		var number int64
		if _, err := fmt.Sscan(string(job.Payload), &number); err != nil {
			t.Error(err)
		}
		key := number % keys
		if running[key].Add(1) != 1 || next[key].Load() != number/keys {
			t.Errorf("job %d ran although its key was busy or at job %d", number, next[key].Load()*keys+key)
		}
		defer running[key].Add(-1)
		if number%97 == 0 && job.DeliveryCount == 1 {
			return errors.New("offline")
		}
		next[key].Add(1)
		if done := succeeded.Add(1); done == count {
			stop()
		} else if done%500 == 0 {
			proxy.cutAll()
		}
		return nil
	}
	results := make(chan error, workers)
	for range workers {
		client := connect(t, andyx.ClientOptions{Servers: []string{proxy.address()}, FrontDoor: true, Logger: slog.New(slog.NewTextHandler(&logText{}, nil))})
		go func() {
			results <- client.Work(ctx, andyx.WorkOptions{Topic: topic, Subscription: "s", Concurrency: 8}, handler)
		}()
	}
	for range workers {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
	if left := jobsLeft(t, direct, topic); succeeded.Load() != count || left != 0 {
		t.Errorf("%d jobs succeeded, and %d are left", succeeded.Load(), left)
	}
}

func TestAPanicOrGoexitFailsOnlyItsJob(t *testing.T) {
	client, log := connectWithLog(t)
	topic := newTopic(t, client, 1)
	createQueue(t, client, topic, false)
	fill(t, client, topic, 1, emptyMessage)
	ctx, stop := context.WithCancel(within(t, patience))
	defer stop()
	err := client.Work(ctx, andyx.WorkOptions{Topic: topic, Subscription: "s"}, func(ctx context.Context, job *andyx.Job) error {
		switch job.DeliveryCount {
		case 1:
			panic("boom")
		case 2:
			runtime.Goexit()
		}
		stop()
		return ctx.Err() // The start of a shutdown does not cancel a handler.
	})
	if err != nil || log.count("code=job_failed") != 2 || log.count("panic: boom") != 1 || log.count("work_test.go") != 1 {
		t.Errorf("Work returned %v, and logged:\n%s", err, &log.text)
	}
}

func TestAJobCannotBeAcknowledgedOnTheConsumerOfAnotherTopic(t *testing.T) {
	client, log := connectWithLog(t)
	ctx := within(t, patience)
	var topics [2]string
	var consumers [2]*andyx.Consumer
	for i := range topics {
		topics[i] = newTopic(t, client, 1)
		fill(t, client, topics[i], 1, emptyMessage)
		consumers[i] = subscribe(t, client, andyx.ConsumerOptions{Topic: topics[i], Type: andyx.SubscriptionQueue})
	}
	batch, wrong := must(consumers[0].Poll(ctx))(t), consumers[1]
	var job andyx.Message
	batch.Next(&job)
	for i, acknowledge := range []func() error{
		func() error { wrong.Acknowledge(&job); return wrong.FlushAnswers(ctx) },
		func() error { wrong.AcknowledgeBatch(batch); return wrong.FlushAnswers(ctx) },
		func() error { return wrong.AcknowledgeWithOutputs(ctx, &job) },
	} {
		if err := acknowledge(); !errors.Is(err, andyx.ErrBadArgument) {
			t.Errorf("call %d returned %v", i, err)
		}
	}
	if left := jobsLeft(t, client, topics[1]); left != 1 || log.count("code=wrong_consumer") != 1 {
		t.Errorf("%d jobs are left, and the log is:\n%s", left, &log.text)
	}
}

func TestSkippedJobsAndTimesInTheWrongUnitAreLoggedOnce(t *testing.T) {
	client, log := connectWithLog(t)
	topic := newTopic(t, client, 1)
	fill(t, client, topic, 2, func(int) andyx.OutMessage { return andyx.OutMessage{DeliverAtUs: time.Now().UnixMilli()} })
	for range 2 {
		must(client.Subscribe(within(t, patience), andyx.ConsumerOptions{Topic: topic, Subscription: "s", Type: andyx.SubscriptionQueue}))(t)
	}
	if log.count("code=deliver_at_in_past") != 1 || log.count("code=jobs_skipped") != 1 {
		t.Error(&log.text)
	}
}

func TestACarrierReplacesAHeaderWithoutChangingTheOriginalMessage(t *testing.T) {
	received := andyx.Message{Headers: []andyx.Header{{Name: "traceparent", Value: []byte("old")}, {Name: "other"}}}
	forwarded := andyx.OutMessage{Headers: received.Headers}
	var carrier interface { // This is OpenTelemetry's TextMapCarrier.
		Get(string) string
		Set(string, string)
		Keys() []string
	} = forwarded.Carrier()
	carrier.Set("traceparent", "new")
	got := fmt.Sprintf("%q %q %q %v %d", received.Carrier().Get("traceparent"), carrier.Get("traceparent"), carrier.Get("missing"), carrier.Keys(), len(forwarded.Headers))
	if got != `"old" "new" "" [other traceparent] 2` {
		t.Error(got)
	}
}
