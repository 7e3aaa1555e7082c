package andyx

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// testQueue is a consumer of one partition whose stream accepts claims, with a clock that the test advances.
type testQueue struct {
	*Consumer
	*receiveBuffer
	t     *testing.T
	clock time.Duration
}

func newTestQueue(t *testing.T, keyOrdered bool, worker *workerState) *testQueue {
	q := &testQueue{Consumer: newTestConsumer(t, ConsumerOptions{Type: SubscriptionQueue, KeyOrdered: keyOrdered}), t: t}
	q.receiveBuffer = &q.impl.buffer
	q.now, q.worker = func() time.Duration { return q.clock }, worker
	q.streamOpened(0, streamRules{ackTimeoutMs: 1000, takesClaims: true}, 0)
	return q
}

func newTestWorker(t *testing.T, keyOrdered bool) *testQueue {
	return newTestQueue(t, keyOrdered, &workerState{parent: context.Background(), timeLimit: time.Hour})
}

// receive delivers the offsets up to last, and takes count jobs.
func (q *testQueue) receive(last uint64, count int) (runs []*jobRun) {
	q.t.Helper()
	q.deliver(q.t, last)
	for range count {
		out, err := q.take(endedContext())
		if err != nil {
			q.t.Fatal("no job is available")
		}
		runs = append(runs, out.run)
	}
	return runs
}

func endedContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func (q *testQueue) expect(what string, got any, want string) {
	q.t.Helper()
	if text := fmt.Sprint(got); text != want {
		q.t.Errorf("%s: got %s, want %s", what, text, want)
	}
}

// confirm sends all answers, and returns the kind and ranges of each.
func (q *testQueue) confirm() (sent []string) {
	for group, some := q.takeAnswers(0); some; group, some = q.takeAnswers(0) {
		sent = append(sent, fmt.Sprint([]string{"ack", "skip", "nack", "extend", "give_back", "dead_letter"}[group.kind], group.ranges))
		q.answersConfirmed(0, group)
	}
	return sent
}

// reopen replaces the stream, and returns the claimed offsets.
func (q *testQueue) reopen(reply wire.StreamOpenReply, inFlight ...answerGroup) (offsets []uint64) {
	q.streamEnded(0, inFlight, true)
	claims, _ := q.claims(0)
	q.claimsDecided(0, claims, &reply)
	for _, claim := range claims {
		offsets = append(offsets, claim.Offset)
	}
	return offsets
}

func (q *testQueue) give(kind AnswerKind, first, last uint64) {
	q.Answer(kind, 0, OffsetRange{first, last}, 0)
}

func only(offset uint64) []wire.Range { return []wire.Range{oneOffset(offset)} }

func TestClaimsCoverReceivedJobsUntilTheirAnswerIsConfirmed(t *testing.T) {
	q := newTestQueue(t, false, nil)
	q.receive(9, 6)
	q.give(AnswerAcknowledge, 0, 0)
	q.confirm()
	q.give(AnswerUnacknowledge, 1, 1)
	inFlight, _ := q.takeAnswers(0)
	q.give(AnswerAcknowledge, 2, 2)
	q.give(AnswerGiveBack, 3, 3)
	q.locksExpired(0, only(4))
	q.expect("claims", q.reopen(wire.StreamOpenReply{}, inFlight), "[1 2 5]")
	q.expect("answers", q.confirm(), "[nack[{1 1}] ack[{2 2}]]")
	q.expect("unconfirmed", q.unconfirmed, "0")
}

func TestRejectedClaimsAllowOnlyAnswersThatCanCount(t *testing.T) {
	q := newTestQueue(t, true, nil)
	q.receive(5, 6)
	q.give(AnswerUnacknowledge, 0, 1)
	q.give(AnswerAcknowledge, 4, 4)
	q.reopen(wire.StreamOpenReply{LostClaims: []wire.Range{{First: 1, Last: 3}}, InvalidClaims: []wire.Range{{First: 4, Last: 5}}})
	q.give(AnswerExtend, 2, 3)
	q.give(AnswerUnacknowledge, 2, 2)
	q.give(AnswerAcknowledge, 3, 3)
	q.give(AnswerAcknowledge, 5, 5)
	q.expect("answers", q.confirm(), "[nack[{0 0}] ack[{3 3}]]")
	q.expect("what is left", []any{q.unconfirmed, q.slots[0].retries, q.slots[0].lost.Ranges()}, "[0 0 []]")
}

func TestALateAcknowledgementDropsThePrefetchedRedelivery(t *testing.T) {
	q := newTestQueue(t, false, nil)
	q.receive(0, 1)
	q.locksExpired(0, only(0))
	q.receive(0, 0)
	q.give(AnswerAcknowledge, 0, 0)
	if _, err := q.take(endedContext()); err == nil {
		t.Error("the job was handed out after its success")
	}
	q.expect("lost locks", q.takeWork().notices[noticeLockLost], "1")
}

func TestAPrefetchedJobThatAnotherWorkerFinishedIsGivenBack(t *testing.T) {
	q := newTestWorker(t, false)
	running := q.receive(2, 1)[0]
	q.finishedByOthers(0, []wire.Range{{First: 0, Last: 1}})
	q.expect("answers", q.confirm(), "[give_back[{1 1}]]")
	q.expect("prefetched", q.slots[0].appendReceived(nil), "[{2 2}]")
	q.expect("cancelled", errors.Is(context.Cause(running.context), ErrNotYours), "true")
	q.expect("extended", q.checkRuns(), "[[{0 0}]]")
}

func TestAWorkerDoesNotStartAJobThatIsRunningOrHasSucceeded(t *testing.T) {
	q := newTestWorker(t, false)
	runs := q.receive(2, 3)
	q.locksExpired(0, []wire.Range{{First: 0, Last: 2}})
	q.finishRun(runs[1], answer{kind: AnswerAcknowledge})
	q.finishRun(runs[2], answer{kind: AnswerUnacknowledge})
	q.expect("the next job", q.receive(2, 1)[0].offset, "2")
	q.finishRun(runs[0], answer{kind: AnswerUnacknowledge})
	late, _ := q.takeAnswers(0)
	q.answersRefused(0, late)
	q.expect("answers", q.confirm(), "[nack[{0 0}] give_back[{1 1}]]")
	q.expect("runs", len(q.slots[0].runs), "1")
}

func TestAnUnconfirmedLockCancelsOnlyWithKeyOrderAndIsStillClaimed(t *testing.T) {
	for _, keyOrdered := range []bool{false, true} {
		q := newTestWorker(t, keyOrdered)
		q.slots[0].lockLimit, q.worker.checkEvery = 15*time.Second, time.Second
		run := q.receive(0, 1)[0]
		q.clock += 3 * time.Second
		q.locksConfirmed(0, time.Second)
		q.clock += 12*time.Second - 1
		q.checkRuns()
		q.expect("cancelled early", run.context.Err() != nil, "false")
		q.clock++
		q.checkRuns()
		q.expect("cancelled", run.context.Err() != nil, fmt.Sprint(keyOrdered))
		q.expect("claims", q.reopen(wire.StreamOpenReply{}), "[0]")
	}
}

func TestAnInvalidClaimCancelsItsJobAndFreesTheOffset(t *testing.T) {
	q := newTestWorker(t, false)
	old := q.receive(0, 1)[0]
	q.reopen(wire.StreamOpenReply{InvalidClaims: only(0)})
	q.expect("cancelled", old.context.Err() != nil, "true")
	next := q.receive(0, 1)[0]
	q.finishRun(old, answer{kind: AnswerAcknowledge})
	q.expect("answers of the old job", q.confirm(), "[]")
	q.finishRun(next, answer{kind: AnswerAcknowledge})
	q.expect("answers of the new job", q.confirm(), "[ack[{0 0}]]")
}

func TestAConsumerThatHoldsAJobAndStopsPollingReturnsItsPrefetch(t *testing.T) {
	for held, want := range []string{"[]", "[give_back[{0 0}]]"} {
		q := newTestQueue(t, false, nil)
		if held > 0 {
			q.slots[0].hold(oneOffset(7))
		}
		_, _ = q.take(endedContext())
		q.receive(0, 0)
		q.giveBackStale(maxBufferedMs)
		q.expect("soon after a poll", q.confirm(), "[]")
		q.clock += maxPollPause
		q.giveBackStale(maxBufferedMs)
		q.expect("later", q.confirm(), want)
	}
}

func TestAFinishedClaimIsALostLockUnlessItsAcknowledgementWasSent(t *testing.T) {
	for offset, want := range []string{"0", "1", "1"} {
		q := newTestWorker(t, false)
		runs := q.receive(2, 3)
		q.finishRun(runs[0], answer{kind: AnswerAcknowledge})
		inFlight, _ := q.takeAnswers(0)
		q.streamEnded(0, []answerGroup{inFlight}, true)
		q.finishRun(runs[1], answer{kind: AnswerAcknowledge})
		q.reopen(wire.StreamOpenReply{FinishedClaims: only(uint64(offset))})
		q.expect(fmt.Sprint("lost locks of job ", offset), q.takeWork().notices[noticeLockLost], want)
	}
}

func TestAJobThatSucceedsAfterAPauseOfTheWorkerIsLogged(t *testing.T) {
	q := newTestWorker(t, false)
	run := q.receive(0, 1)[0]
	q.clock += impliedLockLimit
	q.finishRun(run, answer{kind: AnswerAcknowledge})
	q.expect("unconfirmed locks", q.takeWork().notices[noticeLockUnconfirmed], "1")
}
