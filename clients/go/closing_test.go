package andyx_test

import (
	"context"
	"fmt"
	"io"
	"math"
	"sync/atomic"
	"testing"
	"time"

	andyx "github.com/andyx/andyx/clients/go"
	"github.com/andyx/andyx/clients/go/internal/protocol"
)

// closeDuringOutage closes a consumer or a worker that has lost its stream. From then on, this many attempts to reopen
// the stream fail. The result reports whether the server has received StreamClose for a reopened stream.
func closeDuringOutage(t *testing.T, isWorker bool, failures int64) func() bool {
	direct := connect(t, andyx.ClientOptions{})
	topic := newTopic(t, direct, 1)
	var opened, failuresLeft, jobs atomic.Int64
	var hasFailed, hasClosed atomic.Bool
	var connection atomic.Value
	port := startProxy(t, func(frame []byte, _, to io.Writer) bool {
		switch kind, _ := bodyOf(frame); {
		case kind == protocol.BodyStreamOpen && failuresLeft.Add(-1) >= 0:
			hasFailed.Store(true)
			return false
		case kind == protocol.BodyStreamClose && opened.Load() > 1:
			hasClosed.Store(true)
		case kind == protocol.BodyStreamOpenReply:
			connection.Store(to)
			defer opened.Add(1)
		}
		_, _ = to.Write(frame)
		return true
	})
	client := connect(t, andyx.ClientOptions{Servers: []string{fmt.Sprint("127.0.0.1:", port)}, FrontDoor: true, BackoffMax: 50 * time.Millisecond})
	ctx := within(t, patience)
	running, stop := context.WithCancel(ctx)
	defer stop()
	result := make(chan error, 1)
	if isWorker {
		go func() {
			result <- client.Work(running, andyx.WorkOptions{Topic: topic, Subscription: "s"}, func(context.Context, *andyx.Job) error {
				jobs.Add(1)
				return nil
			})
		}()
	} else {
		options := andyx.ConsumerOptions{Topic: topic, Subscription: "s", Type: andyx.SubscriptionQueue, AckTimeout: time.Minute}
		consumer := must(client.Subscribe(ctx, options))(t)
		context.AfterFunc(running, func() { result <- consumer.Close(ctx) })
		go func() {
			if _, err := consumer.Poll(ctx); err == nil {
				jobs.Add(1)
			}
		}()
	}
	awaitCondition(t, "the first stream", func() bool { return opened.Load() == 1 })
	failuresLeft.Store(math.MaxInt64)
	_ = connection.Load().(io.Closer).Close()
	awaitCondition(t, "an attempt to reopen the stream", hasFailed.Load)
	fill(t, direct, topic, 1, emptyMessage)
	failuresLeft.Store(failures)
	stop()
	awaitCondition(t, "the close", func() bool { return len(result) == 1 })
	if err := <-result; err != nil || jobs.Load() != 0 {
		t.Errorf("closing returned %v, and the application received %d jobs", err, jobs.Load())
	}
	return hasClosed.Load
}

func TestClosingWaitsForAStreamWithClaimsToReopen(t *testing.T) {
	for name, isWorker := range map[string]bool{"consumer": false, "worker": true} {
		t.Run(name, func(t *testing.T) { awaitCondition(t, "StreamClose", closeDuringOutage(t, isWorker, 2)) })
	}
}

func TestClosingReturnsIfTheStreamNeverReopens(t *testing.T) {
	for name, isWorker := range map[string]bool{"consumer": false, "worker": true} {
		t.Run(name, func(t *testing.T) { closeDuringOutage(t, isWorker, math.MaxInt64) })
	}
}
