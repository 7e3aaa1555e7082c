package andyx

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// A consumer of one partition, without a server.
func newTestConsumer(t *testing.T, options ConsumerOptions) *Consumer {
	t.Helper()
	options.Subscription = "s"
	if err := options.complete(); err != nil {
		t.Fatal(err)
	}
	c := &Consumer{&consumerImpl{options: options}}
	c.impl.buffer.init(&c.impl.options, func() time.Duration { return 0 }, func() {})
	c.impl.buffer.grow(1)
	return c
}

func (c *Consumer) deliver(t *testing.T, last uint64) {
	t.Helper()
	var builder batch.Builder
	for i := uint64(0); i <= last; i++ {
		if err := builder.Add(&batch.Record{}); err != nil {
			t.Fatal(err)
		}
	}
	c.impl.buffer.add(receivedBatches{batches: builder.Build(batch.Stamp{}, nil), ranges: []wire.Range{{First: 0, Last: last}}, credit: credit{10, last + 1}})
}

func rest(batch *MessageBatch) (offsets []uint64) {
	var m Message
	for batch.Next(&m) {
		offsets = append(offsets, m.Offset)
	}
	return offsets
}

func poll(t *testing.T, c *Consumer) *MessageBatch {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	batch, err := c.Poll(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// A lost stream brings again what was not confirmed. The application doesn't get what it has answered.
func TestAnsweredMessagesDontComeAgainAfterALoss(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{})
	buffer := &c.impl.buffer
	c.deliver(t, 9)
	first := poll(t, c)
	var m Message
	for i := 0; i < 5; i++ {
		first.Next(&m)
		c.Acknowledge(&m)
	}
	sent, _ := buffer.takeAnswers(0) // on their way when the connection is lost
	buffer.streamEnded(0, []answerGroup{sent}, true)
	c.deliver(t, 9)
	again := poll(t, c)
	first.Next(&m) // 5: the application has it twice now, and answers one of them
	c.Acknowledge(&m)
	if got := fmt.Sprint(rest(again)); got != "[6 7 8 9]" {
		t.Errorf("%s came again", got)
	}
	if group, _ := buffer.takeAnswers(0); fmt.Sprint(group.ranges) != "[{0 5}]" {
		t.Errorf("answers that were not confirmed: %v", group.ranges)
	}
}

// After a reset, or when the partition has gone to others, answers speak of the past.
func TestLateAnswersAreNotGiven(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{})
	c.deliver(t, 3)
	before := poll(t, c)
	c.impl.buffer.streamEnded(0, nil, false)
	var m Message
	before.Next(&m)
	c.Acknowledge(&m)
	c.AcknowledgeBatch(before)
	if group, some := c.impl.buffer.takeAnswers(0); some {
		t.Errorf("%+v", group)
	}
	if refused := c.Stats().AnswersRefused; refused != 5 {
		t.Errorf("%d are refused", refused)
	}
}

func TestWhatTheServerTakesBackIsNotHandedOut(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{Type: SubscriptionShared, KeyOrdered: true})
	c.deliver(t, 5)
	taken := poll(t, c)
	var m Message
	taken.Next(&m)
	c.impl.buffer.takenBack(0, []wire.Range{{First: 0, Last: 0}, {First: 2, Last: 3}})
	if got := fmt.Sprint(rest(taken)); got != "[1 4 5]" {
		t.Errorf("%s are handed out", got)
	}
	if got := fmt.Sprint(taken.answerable()); got != "[{1 1} {4 5}]" {
		t.Errorf("%s are answered with the batch", got)
	}
}

// Given back, it would be passed by later messages.
func TestAPartitionsOnlyConsumerThatPausesKeepsWhatWaits(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{AckTimeout: time.Second})
	c.deliver(t, 5)
	for _, now := range []int64{100, 5000, 10000} {
		if extended := fmt.Sprint(c.impl.buffer.toExtend(now)); extended != "[[{0 5}]]" {
			t.Errorf("extended at %d: %s", now, extended)
		}
	}
	if group, some := c.impl.buffer.takeAnswers(0); some {
		t.Errorf("%+v", group)
	}
}

// An application that stands still for its ack timeout gives back what it has not looked at.
func TestWhatNobodyLooksAtGoesBack(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{AckTimeout: time.Second})
	buffer := &c.impl.buffer
	c.deliver(t, 5)
	taken := poll(t, c)
	c.deliver(t, 5)
	var m Message
	taken.Next(&m)
	if extended := buffer.toExtend(100); len(extended) != 1 || len(extended[0]) == 0 {
		t.Errorf("extended: %v", extended)
	}
	_ = buffer.toExtend(600)
	if extended := buffer.toExtend(1100); len(extended[0]) > 0 {
		t.Errorf("still extended: %v", extended)
	}
	if got := rest(taken); got != nil {
		t.Errorf("%v are handed out", got)
	}
	group, _ := buffer.takeAnswers(0)
	if group.kind != AnswerGiveBack || fmt.Sprint(group.ranges) != "[{0 5}]" {
		t.Errorf("%+v", group)
	}
	short, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	if _, err := c.Poll(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("there is something left: %v", err)
	}
	if returned := buffer.takeCredit(0); returned.messages != 12 {
		t.Errorf("%d messages of credit are granted again", returned.messages)
	}
}
