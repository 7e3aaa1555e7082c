package andyx

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// This file has the part of receiveBuffer that tracks the running jobs of Client.Work, and the timer that extends them.

const (
	extendEveryMs    = 1000
	impliedLockLimit = 5 * time.Second // if the server specifies none
)

// workerState is what the buffer of a worker has in addition to that of a plain consumer.
type workerState struct {
	parent     context.Context // of the handlers' contexts
	timeLimit  time.Duration
	checkEvery time.Duration // the period of checkRuns; only the loop uses it
	onFailed   func(error)   // It is called with the mutex held if the consumer cannot continue.
	isDraining bool          // It returns every new job, and grants no credit.
}

// jobRun is one call of a handler. It stays in bufferSlot.runs until its answer is confirmed or refused, so the
// concurrency and the server's window bound that table. The buffer's mutex guards the fields that change.
type jobRun struct {
	partition    uint32
	offset       uint64
	appendTimeUs atomic.Int64 // 0 until the job is decoded
	attempt      uint32       // Only the goroutine that called Work uses it.
	startedAt    time.Duration
	context      context.Context // It does not include the time limit.
	cancel       context.CancelCauseFunc

	isAnswered    bool
	answer        AnswerKind
	isRedelivered bool // A delivery was dropped because the answer was expected to finish the job.
	isOverdue     bool
	isUnconfirmed bool
}

func lockLost() *Error {
	return fail(ErrNotYours, "the job's lock was lost").withRemedy("Stop processing the job. It is redelivered.")
}

func finishedElsewhere() *Error {
	return fail(ErrNotYours, "another worker has finished the job").withRemedy("Stop processing the job.")
}

func (b *receiveBuffer) startRun(partition uint32, offset uint64) *jobRun {
	run := &jobRun{partition: partition, offset: offset, startedAt: b.now()}
	run.context, run.cancel = context.WithCancelCause(b.worker.parent)
	slot := &b.slots[partition]
	if slot.runs == nil {
		slot.runs = map[uint64]*jobRun{}
	}
	slot.runs[offset] = run
	return run
}

// eachRun visits the runs of these offsets, at a cost that the smaller of the two sets bounds.
func (s *bufferSlot) eachRun(ranges []wire.Range, visit func(*jobRun)) {
	if len(s.runs) == 0 {
		return
	}
	for _, r := range ranges {
		if r.Last-r.First >= uint64(len(s.runs)) {
			for offset, run := range s.runs {
				if r.First <= offset && offset <= r.Last {
					visit(run)
				}
			}
			continue
		}
		for i := range r.Count() {
			if run := s.runs[r.First+i]; run != nil {
				visit(run)
			}
		}
	}
}

// voidRun cancels a run whose offset no longer refers to its job. Its outcome is ignored.
func (s *bufferSlot) voidRun(run *jobRun) {
	run.cancel(fail(ErrStaleAttach, "the job is no longer part of the queue").withRemedy("Stop processing the job."))
	delete(s.runs, run.offset)
	s.inHand.Remove(oneOffset(run.offset))
	s.forget(oneOffset(run.offset))
}

// voidRuns applies voidRun to a whole partition.
func (b *receiveBuffer) voidRuns(slot *bufferSlot) {
	for _, run := range slot.runs {
		if !run.isAnswered {
			b.note(noticeLockLost, 1)
		}
		slot.voidRun(run)
	}
}

// admitJobs is called after a worker has buffered a frame. It drops the jobs that are running or have succeeded, and
// returns the others if the worker is draining.
func (b *receiveBuffer) admitJobs(partition uint32, ranges []wire.Range) {
	slot := &b.slots[partition]
	var repeated []wire.Range
	slot.eachRun(ranges, func(run *jobRun) {
		if !run.isAnswered || run.answer.settles() {
			run.isRedelivered = run.isAnswered
			slot.forget(oneOffset(run.offset))
			repeated = append(repeated, oneOffset(run.offset))
		}
	})
	if len(repeated) > 0 {
		b.dropUnseen(partition, repeated)
	}
	if b.worker.isDraining {
		b.returnReceived(partition)
	}
}

// returnRedelivered gives back the jobs that admitJobs has dropped in favor of an answer that was then refused.
func (b *receiveBuffer) returnRedelivered(partition uint32, group answerGroup) {
	b.slots[partition].eachRun(group.ranges, func(run *jobRun) {
		if run.isRedelivered && run.answer == group.kind {
			b.giveBack(partition, oneOffset(run.offset))
		}
	})
}

// finishRun queues the answer for a handler that has returned, unless the job is void, or has failed without its lock.
func (b *receiveBuffer) finishRun(run *jobRun, given answer) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.active = true
	slot, one := &b.slots[run.partition], oneOffset(run.offset)
	switch {
	case slot.runs[run.offset] != run || b.failed != nil:
	case given.kind != AnswerAcknowledge && len(slot.lost.Common(one)) > 0:
		delete(slot.runs, run.offset)
		slot.inHand.Remove(one)
		slot.forget(one)
	default:
		// After a pause of the process, this can precede checkRuns, and the connection may already have ended.
		if !run.isUnconfirmed && !run.isOverdue && slot.isLockUnconfirmed(run, b.now()) && len(slot.lost.Common(one)) == 0 {
			b.note(noticeLockUnconfirmed, 1)
		}
		run.isAnswered, run.answer = true, given.kind
		b.answer(given, run.partition, one)
	}
}

// drain returns the prefetched jobs, and stops the intake.
func (b *receiveBuffer) drain() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.worker.isDraining = true
	for partition := range b.slots {
		b.returnReceived(uint32(partition))
	}
}

// uncancelledRuns returns the runs whose handlers have neither returned nor been cancelled.
func (b *receiveBuffer) uncancelledRuns() (runs []*jobRun) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	now := b.now()
	for i := range b.slots {
		for _, run := range b.slots[i].runs {
			if !run.isAnswered && run.context.Err() == nil && now-run.startedAt < b.worker.timeLimit {
				runs = append(runs, run)
			}
		}
	}
	return runs
}

func (b *receiveBuffer) isDraining() bool {
	if b.worker == nil {
		return false
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.worker.isDraining
}

// checkRuns returns the jobs to extend, by partition. It also notices time limits, and locks that are unconfirmed.
func (b *receiveBuffer) checkRuns() [][]wire.Range {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	now, running := b.now(), make([][]wire.Range, len(b.slots))
	for i := range b.slots {
		slot := &b.slots[i]
		for _, run := range slot.runs {
			if run.isAnswered || run.isOverdue {
				continue
			}
			if now-run.startedAt >= b.worker.timeLimit {
				run.isOverdue = true
				b.note(noticeTimeLimit, 1)
				continue
			}
			one := oneOffset(run.offset)
			if len(slot.lost.Common(one)) > 0 {
				continue
			}
			running[i] = append(running[i], one)
			isUnconfirmed := slot.isLockUnconfirmed(run, now+b.worker.checkEvery) // The next check would be too late.
			if isUnconfirmed && !run.isUnconfirmed {                              // The job is still claimed, because the server decides.
				b.note(noticeLockUnconfirmed, 1)
				if b.keyOrdered {
					run.cancel(lockLost())
				}
			}
			run.isUnconfirmed = isUnconfirmed
		}
	}
	return running
}

func (s *bufferSlot) isLockUnconfirmed(run *jobRun, now time.Duration) bool {
	return now-max(s.locksConfirmedAt, run.startedAt) >= orDefault(s.lockLimit, impliedLockLimit)
}

// locksConfirmed notes the response to an extension or a StreamOpen that was sent at this time.
func (b *receiveBuffer) locksConfirmed(partition uint32, sentAt time.Duration) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.slots[partition].locksConfirmedAt = max(b.slots[partition].locksConfirmedAt, sentAt)
}

// watchRuns starts the timer that extends the running jobs, or shortens its period for a new stream. It runs on the loop.
func (c *consumerImpl) watchRuns(ackTimeoutMs int64) {
	everyMs := int64(extendEveryMs)
	if ackTimeoutMs > 0 {
		everyMs = min(everyMs, max(ackTimeoutMs/looksPerAckTimeout, 1))
	}
	if c.extendEveryMs == 0 || everyMs < c.extendEveryMs {
		c.extendEveryMs, c.buffer.worker.checkEvery = everyMs, time.Duration(everyMs)*time.Millisecond
		c.extendTimer.startEvery(everyMs, c.extendRuns)
	}
}

func (c *consumerImpl) extendRuns() {
	sentAt := c.buffer.now()
	for partition, running := range c.buffer.checkRuns() {
		s := c.streams[uint32(partition)]
		if s == nil || !s.isOpen || len(running) == 0 {
			continue
		}
		// One request is enough, because the concurrency cannot exceed maxRangesPerAnswer.
		s.link.call(s.answerRequest(answer{kind: AnswerExtend}, wire.Join(running)), func(_ any, err *Error) {
			if err == nil {
				c.buffer.locksConfirmed(s.partition, sentAt)
			}
		})
	}
}
