package andyx

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

const testLease = 5 * time.Second

// newPipelinedConsumer returns a consumer that has prefetched the offsets 0 to 9, and the clock that it reads.
func newPipelinedConsumer(t *testing.T, options ConsumerOptions) (*Consumer, *time.Duration) {
	t.Helper()
	c, clock := newTestConsumer(t, options), new(time.Duration)
	buffer := &c.impl.buffer
	buffer.now = func() time.Duration { return *clock }
	buffer.setLease(testLease)
	buffer.streamOpened(0, streamRules{pipelined: true, ackTimeoutMs: options.AckTimeout.Milliseconds()}, testLease)
	c.deliver(t, 9)
	return c, clock
}

// expectNext checks the offset of the message that is ready, or that none is ready if `offset` is -1.
func expectNext(t *testing.T, c *Consumer, offset int) *Message {
	t.Helper()
	if offset < 0 {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		if out, err := c.impl.buffer.take(ended); err == nil {
			t.Fatalf("offset %d was handed out", out.offset)
		}
		return nil
	}
	var m Message
	if batch := poll(t, c); batch.Count() != 1 || !batch.Next(&m) || m.Offset != uint64(offset) {
		t.Fatalf("got %v, want offset %d", batch.Ranges(), offset)
	}
	return &m
}

func expectAnswers(t *testing.T, c *Consumer, kind AnswerKind, ranges string) answerGroup {
	t.Helper()
	group, _ := c.impl.buffer.takeAnswers(0)
	if group.kind != kind || fmt.Sprint(group.ranges) != ranges {
		t.Fatalf("answered %+v, want kind %d for %s", group, kind, ranges)
	}
	return group
}

func TestOnlyAnAnswerToTheCurrentMessageReleasesTheNext(t *testing.T) {
	c, _ := newPipelinedConsumer(t, ConsumerOptions{})
	first := expectNext(t, c, 0)
	c.Extend(first)
	c.Answer(AnswerAcknowledge, 0, OffsetRange{1, 2}, 0)
	expectNext(t, c, -1)
	c.Acknowledge(first)
	c.DeadLetter(expectNext(t, c, 3), "invalid")
	expectNext(t, c, 4)
	expectAnswers(t, c, AnswerAcknowledge, "[{0 2}]")
	if group := expectAnswers(t, c, AnswerDeadLetter, "[{3 3}]"); group.reason != "invalid" {
		t.Errorf("the reason is %q", group.reason)
	}
}

func TestUnconfirmedAcknowledgementsAreLimited(t *testing.T) {
	c, _ := newPipelinedConsumer(t, ConsumerOptions{MaxUnconfirmedAcks: 3})
	for offset := range 3 {
		c.Acknowledge(expectNext(t, c, offset))
	}
	sent := expectAnswers(t, c, AnswerAcknowledge, "[{0 2}]")
	expectNext(t, c, -1)
	c.impl.buffer.answersConfirmed(0, sent)
	expectNext(t, c, 3)
}

func TestAPauseIsReportedOnceAndOnlyIfMessagesWait(t *testing.T) {
	c, _ := newPipelinedConsumer(t, ConsumerOptions{MaxUnconfirmedAcks: 5})
	buffer := &c.impl.buffer
	for offset := range 10 {
		c.Acknowledge(expectNext(t, c, offset))
		buffer.renewStreamLease(0, testLease)
		if paused := buffer.takePause(0); paused != (offset == 4) { // No message waits after offset 9.
			t.Fatalf("after offset %d, the pause is %v", offset, paused)
		}
		if buffer.renewStreamLease(0, testLease); buffer.takePause(0) {
			t.Fatal("the pause is reported twice")
		}
		if offset == 4 {
			buffer.answersConfirmed(0, expectAnswers(t, c, AnswerAcknowledge, "[{0 4}]"))
		}
	}
}

func TestAcknowledgementsAreSettledIfThePartitionLeavesBeforeItsStreamOpens(t *testing.T) {
	c, _ := newPipelinedConsumer(t, ConsumerOptions{AnswerTimeout: time.Millisecond})
	impl := c.impl
	c.Acknowledge(expectNext(t, c, 0))
	impl.buffer.streamEnded(0, []answerGroup{expectAnswers(t, c, AnswerAcknowledge, "[{0 0}]")}, true)

	// The consumer has attached again, and waits to open the stream of its partition.
	impl.core, impl.attachment = &core{loop: &loop{}}, &attachment{coordinator: &link{}}
	impl.assignment = wire.Assignment{0: 1}
	impl.doWork()
	if err := impl.buffer.flushAnswers(context.Background()); err == nil || err.Code != ErrTimedOut {
		t.Fatalf("while the partition is assigned, the flush returned %v", err)
	}

	impl.assigned(wire.Assignment{})
	impl.doWork()
	if err := impl.buffer.flushAnswers(context.Background()); err == nil || err.Code != ErrNotYours {
		t.Errorf("the flush returned %v", err)
	}
}

func TestNothingIsHandedOutUntilBothLeasesAreRenewed(t *testing.T) {
	for _, streamFirst := range []bool{false, true} {
		c, clock := newPipelinedConsumer(t, ConsumerOptions{})
		renew := map[bool]func(){
			false: func() { c.impl.buffer.setLease(2 * testLease) },
			true:  func() { c.impl.buffer.renewStreamLease(0, 2*testLease) },
		}
		*clock = testLease
		expectNext(t, c, -1)
		renew[streamFirst]()
		expectNext(t, c, -1)
		renew[!streamFirst]()
		expectNext(t, c, 0)
	}
}

func TestTheClientRunsTheAckTimeoutOfAPipelinedStream(t *testing.T) {
	c, clock := newPipelinedConsumer(t, ConsumerOptions{AckTimeout: time.Second})
	buffer := &c.impl.buffer
	first := expectNext(t, c, 0)
	*clock = 900 * time.Millisecond
	c.Extend(first)
	*clock = 1800 * time.Millisecond
	if waitMs, _ := buffer.failOverdue(); waitMs != 101 {
		t.Errorf("the next check is in %d ms", waitMs)
	}
	*clock = 1900 * time.Millisecond
	buffer.failOverdue()
	sent := expectAnswers(t, c, AnswerUnacknowledge, "[{0 0}]")
	expectNext(t, c, -1)
	buffer.takenBack(0, []wire.Range{{First: 1, Last: 9}})
	buffer.answersConfirmed(0, sent)
	if credit := buffer.takeCredit(0); credit.messages != 10 {
		t.Errorf("%d messages of credit are returned", credit.messages)
	}
	c.Acknowledge(first) // late, while the message is being redelivered
	c.deliver(t, 9)
	expectNext(t, c, 1)
}

// A give_back would make the server take back the message that the application is processing.
func TestARevocationDropsPrefetchedMessagesWithoutAnAnswer(t *testing.T) {
	c, _ := newPipelinedConsumer(t, ConsumerOptions{})
	first := expectNext(t, c, 0)
	c.impl.buffer.giveBackReceived(0)
	c.Acknowledge(first)
	expectNext(t, c, -1)
	expectAnswers(t, c, AnswerAcknowledge, "[{0 0}]")
}

func TestOnReceivedReportsAMessageThatAnAnswerReleases(t *testing.T) {
	calls := 0
	c, _ := newPipelinedConsumer(t, ConsumerOptions{OnReceived: func() { calls++ }})
	c.Acknowledge(expectNext(t, c, 0))
	if due := c.impl.buffer.takeWork().received; calls != 1 || due != 1 {
		t.Errorf("%d calls were made and %d are due", calls, due)
	}
}

func TestAQueueReturnsCreditAsMessagesAreStarted(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{Type: SubscriptionQueue})
	c.deliver(t, 3)
	for offset, want := range []int{0, 1} { // due when as many are taken as remain
		expectNext(t, c, offset)
		if due := len(c.impl.buffer.takeWork().credit); due != want {
			t.Errorf("after offset %d, credit is due for %d partitions", offset, due)
		}
	}
	if credit := c.impl.buffer.takeCredit(0); credit.messages != 2 {
		t.Errorf("%d messages of credit are returned", credit.messages)
	}
}

func TestOnlyABusyWorkerGivesBackItsPrefetchedJobs(t *testing.T) {
	c := newTestConsumer(t, ConsumerOptions{Type: SubscriptionQueue})
	expectNext(t, c, -1)
	c.deliver(t, 3)
	c.impl.buffer.giveBackStale(maxBufferedMs)
	expectNext(t, c, 0)
	c.impl.buffer.giveBackStale(maxBufferedMs)
	expectAnswers(t, c, AnswerGiveBack, "[{1 3}]")
	if credit := c.impl.buffer.takeCredit(0); credit.messages != 1 {
		t.Errorf("%d messages of credit are returned before the worker asks again", credit.messages)
	}
}

func TestAnUnacknowledgementAfterTheAckTimeoutIsNoSecondFailure(t *testing.T) {
	c, clock := newPipelinedConsumer(t, ConsumerOptions{AckTimeout: time.Second})
	first := expectNext(t, c, 0)
	*clock = time.Second
	c.impl.buffer.failOverdue()
	expectAnswers(t, c, AnswerUnacknowledge, "[{0 0}]")
	c.Unacknowledge(first, 0)
	if group, some := c.impl.buffer.takeAnswers(0); some {
		t.Errorf("%+v is sent", group)
	}
}
