package andyx

import (
	"context"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// This file has the part of receiveBuffer that records the application's answers and tracks them until the server
// has confirmed them.

// ---- Answers of the application ----

func (b *receiveBuffer) answerMessage(given answer, m *Message) {
	kind := given.kind
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if m.origin != nil && b.rejectsOrigin(m.origin) {
		return
	}
	if b.failed != nil || int(m.Partition) >= len(b.slots) {
		b.countRefused(kind, 1)
		return
	}
	b.active = true
	slot := &b.slots[m.Partition]
	if slot.life != m.life {
		b.countRefused(kind, 1) // somebody else has it now, or gets it again
		return
	}
	if slot.newestGiven && kind == slot.newestKind && given.outputs == nil && m.Offset == slot.newest.Last+1 {
		slot.newest.Last++
		return
	}
	b.answer(given, m.Partition, wire.Range{First: m.Offset, Last: m.Offset})
	b.keepKeyOrder(kind, m.Partition)
}

func (b *receiveBuffer) answerRanges(given answer, partition uint32, ranges func() []wire.Range, life *uint32) {
	kind := given.kind
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.active = true
	open := b.failed == nil && int(partition) < len(b.slots)
	for _, r := range ranges() { // nothing can be taken back from the application meanwhile
		switch {
		case r.First > r.Last:
		case !open || (life != nil && *life != b.slots[partition].life):
			b.countRefused(kind, r.Count())
		case !b.slots[partition].postponed.Empty(): // The range can be that of a batch that has ended early.
			for _, seen := range b.slots[partition].postponed.Others(r) {
				b.answer(given, partition, seen)
			}
		default:
			b.answer(given, partition, r)
		}
	}
	if open {
		b.keepKeyOrder(kind, partition)
	}
}

// answer records an answer of the application.
func (b *receiveBuffer) answer(given answer, partition uint32, r wire.Range) {
	b.settleNewest(partition)
	slot := &b.slots[partition]
	switch kind := given.kind; {
	case slot.pipelined:
		b.answerPipelined(partition, given, r)
		return
	// A copy of the message, if there is one, is dropped at once.
	case kind != AnswerDeadLetter && !kind.retries() && given.outputs == nil && slot.copies.Empty() && slot.lost.Empty():
		slot.newest, slot.newestKind, slot.newestGiven = r, kind, true
	default:
		b.settle(partition, given, r)
	}
	b.answersDue(partition)
}

func (b *receiveBuffer) settleNewest(partition uint32) {
	if slot := &b.slots[partition]; slot.newestGiven {
		slot.newestGiven = false
		b.settle(partition, answer{kind: slot.newestKind}, slot.newest)
	}
}

func (b *receiveBuffer) settle(partition uint32, given answer, r wire.Range) {
	slot, kind := &b.slots[partition], given.kind
	if kind != AnswerExtend {
		slot.inHand.Remove(r)
		slot.recent.Remove(r)
	}
	if !slot.doubtful.Empty() && kind != AnswerExtend {
		if again := slot.doubtful.Common(r); kind.settles() && len(again) > 0 {
			for _, one := range again {
				slot.dropRedelivery(one)
			}
		}
		slot.doubtful.Remove(r)
	}
	if !slot.copies.Empty() && kind != AnswerExtend {
		if again := slot.copies.Common(r); len(again) > 0 {
			slot.copies.Remove(r)
			b.dropUnseen(partition, again)
		}
	}
	if slot.lost.Empty() {
		b.queueAnswer(partition, given, r)
		return
	}
	for _, allowed := range b.sendable(partition, kind, r) {
		b.queueAnswer(partition, given, allowed)
	}
}

func (b *receiveBuffer) queueAnswer(partition uint32, given answer, r wire.Range) {
	slot := &b.slots[partition]
	if given.kind.retries() {
		slot.retries += r.Count()
	}
	b.outputBytes += given.outputs.sizeBytes()
	b.countKeyChanges(given.outputs, 1)
	slot.answers.add(given, r)
	slot.pending += r.Count()
	b.unconfirmed += r.Count()
}

func (b *receiveBuffer) flushAnswers(ctx context.Context) *Error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for i := range b.slots {
		b.settleNewest(uint32(i))
	}
	for b.unconfirmed > 0 {
		if b.failed != nil {
			return b.failed
		}
		before := b.confirmed
		until := time.Now().Add(b.options.AnswerTimeout)
		for b.failed == nil && b.unconfirmed > 0 && b.confirmed == before {
			left := time.Until(until)
			if left <= 0 {
				return b.notConfirmed(b.options.AnswerTimeout)
			}
			if _, err := b.await(ctx, left); err != nil && b.worker == nil {
				return err
			} else if err != nil && b.unconfirmed > 0 { // The time for the worker's shutdown is over.
				return b.notConfirmed((b.options.AnswerTimeout - time.Until(until)).Round(100 * time.Millisecond))
			}
		}
	}
	if b.worker != nil { // It has logged these errors, and their jobs are redelivered.
		return nil
	}
	if err := b.unreported; err != nil {
		b.unreported = nil
		return err
	}
	if late := b.late; late > 0 {
		b.late = 0
		return fail(ErrNotYours, "%s came too late to count: this consumer no longer held the message", counted(late, "acknowledgement")).
			withRemedy("Expect these messages to be redelivered, possibly to another consumer. If processing is slow, raise AckTimeout or call Extend.")
	}
	return nil
}

func (b *receiveBuffer) notConfirmed(waited time.Duration) *Error {
	reason := ""
	if b.pauseReason != "" {
		reason = ": " + b.pauseReason
	}
	return fail(ErrTimedOut, "the server did not confirm the acknowledgements of %s within %v%s", counted(b.unconfirmed, "message"), waited, reason).
		withRemedy("These messages may be redelivered. Call FlushAnswers again to wait longer.")
}

// ---- Answers to the server; the client's loop ----

func (b *receiveBuffer) answersDue(partition uint32) {
	if slot := &b.slots[partition]; !slot.answersDue && !slot.answersWait {
		slot.answersDue = true
		b.work.answers = append(b.work.answers, partition)
		b.tellWork()
	}
}

func (b *receiveBuffer) creditDue(partition uint32) {
	if slot := &b.slots[partition]; !slot.creditDue {
		slot.creditDue = true
		b.work.credit = append(b.work.credit, partition)
		b.tellWork()
	}
}

func (b *receiveBuffer) tellWork() {
	if !b.workTold {
		b.workTold = true
		b.workDue()
	}
}

func (b *receiveBuffer) takeWork() bufferWork {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.workTold = false
	for _, partition := range b.work.answers {
		b.slots[partition].answersDue = false
	}
	for _, partition := range b.work.credit {
		b.slots[partition].creditDue = false
	}
	work := b.work
	b.work = bufferWork{}
	return work
}

func (b *receiveBuffer) takeCredit(partition uint32) credit {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	taken := b.slots[partition].credit
	b.slots[partition].credit = credit{}
	return taken
}

func (b *receiveBuffer) takeAnswers(partition uint32) (answerGroup, bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	slot := &b.slots[partition]
	slot.answersWait = false
	if slot.answers.empty() {
		return answerGroup{}, false
	}
	return slot.answers.take(), true
}

// answersWait stops a partition's answers from waking the loop, until takeAnswers is called or the stream ends.
func (b *receiveBuffer) answersWait(partition uint32) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.slots[partition].answersWait = true
}

func (b *receiveBuffer) answersConfirmed(partition uint32, group answerGroup) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.pauseReason = ""
	if group.kind != AnswerGiveBack && group.kind != answerExpired {
		ignored := b.slots[partition].ignoredOf(group)
		b.countRefused(group.kind, ignored)
		b.stats.AnswersConfirmed += group.given - ignored
	}
	b.done(partition, group)
}

// notePause records that the server lacks replicas, and reports whether a warning is due.
func (b *receiveBuffer) notePause(reason string) bool {
	const warnEvery = 30 * time.Second
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.pauseReason = reason
	if b.now() < b.nextPauseWarning {
		return false
	}
	b.nextPauseWarning = b.now() + warnEvery
	return true
}

// Some of the messages are not ours to answer (any more).
func (b *receiveBuffer) answersRefused(partition uint32, group answerGroup) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if group.hasOutputs() { // Its message can be redelivered on this stream, and must not be dropped then.
		b.slots[partition].settled.Remove(group.ranges[0])
	}
	if !b.slots[partition].answers.putBackHalves(group) {
		b.returnRedelivered(partition, group)
		b.refuse(partition, group)
	}
}

func (b *receiveBuffer) answersAgain(partition uint32, group answerGroup) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.slots[partition].repeat(group)
}

func (b *receiveBuffer) done(partition uint32, group answerGroup) {
	b.unconfirmed -= group.given
	b.confirmed += group.given
	b.outputBytes -= group.outputs.sizeBytes()
	b.countKeyChanges(group.outputs, -1)
	slot := &b.slots[partition]
	slot.pending -= group.given
	slot.pauseReported = false
	slot.forgetAnswered(group)
	if group.kind.retries() {
		slot.retries -= group.given
	}
	if slot.pipelined && !slot.settled.Empty() { // the server no longer delivers these
		for _, r := range group.ranges {
			b.dropUnseen(partition, slot.settled.Common(r))
			slot.settled.Remove(r)
		}
	}
	b.offerAgain(partition)
	b.tellWaiters()
}

// countRefused records answers that came too late to count.
func (b *receiveBuffer) countRefused(kind AnswerKind, messages uint64) {
	b.stats.AnswersRefused += messages
	if kind.settles() {
		b.late += messages
		b.note(noticeLateAck, messages)
	}
}

// They will not be confirmed.
func (b *receiveBuffer) refuse(partition uint32, groups ...answerGroup) {
	for _, group := range groups {
		if group.kind != answerExpired {
			b.countRefused(group.kind, group.given)
		}
		b.done(partition, group)
	}
}

func (b *receiveBuffer) dropAnswers(partition uint32) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	b.refuse(partition, b.slots[partition].answers.clear()...)
}

func (b *receiveBuffer) allAnswersDue() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for i := range b.slots {
		if b.slots[i].newestGiven || !b.slots[i].answers.empty() {
			b.answersDue(uint32(i))
		}
	}
}
