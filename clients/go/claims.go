package andyx

import (
	"context"
	"slices"
	"time"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// This file has the part of receiveBuffer that keeps a queue's jobs with their consumer when a stream is replaced; see
// "Claims and workers" in docs/protocol.md. The claims are derived from inHand and the unconfirmed answers when a
// stream opens, so they cost nothing per job.

const (
	maxClaims = 65_536          // in one StreamOpen
	leaveTime = 2 * time.Second // how long a closing worker waits for leaveRosters
)

// endedLocks holds the jobs that the application has received and that the server no longer locks for it. A job leaves
// these sets when it is received again or its answer is complete.
type endedLocks struct {
	lost    wire.Set // An acknowledgement can still count.
	invalid wire.Set // The offset has another message now. This is a subset of lost.
}

func (e *endedLocks) forget(r wire.Range) {
	if !e.lost.Empty() {
		e.lost.Remove(r)
		e.invalid.Remove(r)
	}
}

func oneOffset(offset uint64) wire.Range { return wire.Range{First: offset, Last: offset} }

// isClaimed reports whether a job is claimed while this answer to it is unconfirmed.
func (k AnswerKind) isClaimed() bool { return k.settles() || k == AnswerUnacknowledge }

// needsLock reports whether this answer would affect the job's next delivery if it were sent after a lost lock.
func (k AnswerKind) needsLock() bool { return k.retries() || k == AnswerExtend }

// claims returns the claims for a partition's next stream, and whether that stream is expected to accept claims.
func (b *receiveBuffer) claims(partition uint32) (claims []wire.Claim, expected bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	slot := &b.slots[partition]
	if !slot.takesClaims || b.kind != SubscriptionQueue {
		return nil, b.worker != nil
	}
	candidates := slot.inHand.Ranges() // These come first, in case there are too many.
	for _, group := range slot.answers.groups {
		if group.kind.isClaimed() {
			candidates = append(candidates, group.ranges...)
		}
	}
	var claimed wire.Set
	room := uint64(maxClaims)
	for _, candidate := range candidates {
		for _, r := range slot.lost.Others(candidate) {
			if count := min(r.Count(), room); count > 0 {
				claimed.Add(wire.Range{First: r.First, Last: r.First + count - 1})
				room -= count
			}
		}
	}
	for _, r := range claimed.Ranges() {
		for i := range r.Count() {
			claim := wire.Claim{Offset: r.First + i}
			if run := slot.runs[claim.Offset]; run != nil {
				claim.AppendTimeUs = run.appendTimeUs.Load()
			}
			claims = append(claims, claim)
		}
	}
	return claims, true
}

// claimsDecided applies the server's response to the claims of a new stream.
func (b *receiveBuffer) claimsDecided(partition uint32, claims []wire.Claim, reply *wire.StreamOpenReply) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	slot := &b.slots[partition]
	lost := setOf(reply.LostClaims)
	for _, claim := range claims {
		if one := oneOffset(claim.Offset); len(lost.Common(one)) == 0 { // No redelivery will follow.
			slot.doubtful.Remove(one)
			slot.settled.Remove(one)
		}
	}
	b.loseLocks(partition, reply.LostClaims)

	b.note(noticeLockLost, slot.countNeverAcknowledged(reply.FinishedClaims))
	b.endLocks(partition, reply.FinishedClaims)
	slot.eachRun(reply.FinishedClaims, func(run *jobRun) { run.cancel(finishedElsewhere()) })

	b.note(noticeLockLost, wire.CountOf(reply.InvalidClaims))
	for _, r := range b.endLocks(partition, reply.InvalidClaims) {
		slot.invalid.Add(r)
	}
	slot.eachRun(reply.InvalidClaims, slot.voidRun)
	b.withdrawAnswers(partition, reply.InvalidClaims, func(AnswerKind) bool { return true })
}

// repeat queues an answer again that was sent but not confirmed.
func (s *bufferSlot) repeat(group answerGroup) {
	s.answers.putBack(group)
	if s.takesClaims && group.kind == AnswerAcknowledge {
		for _, r := range group.ranges {
			s.sentAcks.Add(r)
		}
	}
}

// countNeverAcknowledged counts those of these jobs that are in hand, or whose acknowledgement was never sent. If such
// a job is finished, it may also have run elsewhere.
func (s *bufferSlot) countNeverAcknowledged(ranges []wire.Range) (count uint64) {
	for _, r := range ranges {
		count += wire.CountOf(s.inHand.Common(r))
	}
	jobs := setOf(ranges)
	for _, group := range s.answers.groups {
		if group.kind == AnswerAcknowledge {
			for _, r := range group.ranges {
				for _, unsent := range s.sentAcks.Others(r) {
					count += wire.CountOf(jobs.Common(unsent))
				}
			}
		}
	}
	return count
}

func setOf(ranges []wire.Range) (set wire.Set) {
	for _, r := range ranges {
		set.Add(r)
	}
	return set
}

// locksExpired applies Deliver.lost.
func (b *receiveBuffer) locksExpired(partition uint32, ranges []wire.Range) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	b.dropUnseen(partition, ranges)
	b.loseLocks(partition, ranges)
}

// loseLocks records that these jobs are redelivered, and reports those that the application is still processing.
func (b *receiveBuffer) loseLocks(partition uint32, ranges []wire.Range) {
	slot := &b.slots[partition]
	for _, r := range ranges {
		b.note(noticeLockLost, wire.CountOf(slot.inHand.Common(r)))
	}
	b.endLocks(partition, ranges)
	if b.keyOrdered {
		slot.eachRun(ranges, func(run *jobRun) { run.cancel(lockLost()) })
	}
}

// endLocks stops claiming, extending and nacking these jobs. It returns those that the application still holds.
func (b *receiveBuffer) endLocks(partition uint32, ranges []wire.Range) (held []wire.Range) {
	if len(ranges) == 0 {
		return nil
	}
	slot := &b.slots[partition]
	b.withdrawAnswers(partition, ranges, AnswerKind.needsLock)
	for _, r := range ranges {
		held = append(held, slot.inHand.Common(r)...)
	}
	for _, r := range held {
		slot.lost.Add(r)
	}
	ended := setOf(ranges)
	for _, group := range slot.answers.groups {
		for _, r := range group.ranges {
			for _, answered := range ended.Common(r) {
				slot.lost.Add(answered)
			}
		}
	}
	return held
}

// withdrawAnswers refuses the unsent answers of the selected kinds to these jobs.
func (b *receiveBuffer) withdrawAnswers(partition uint32, ranges []wire.Range, selects func(AnswerKind) bool) {
	slot, jobs := &b.slots[partition], setOf(ranges)
	var withdrawn []answerGroup
	for _, group := range slot.answers.clear() {
		gone, kept := answerGroup{answer: group.answer}, answerGroup{answer: group.answer}
		for _, r := range group.ranges {
			gone.ranges, kept.ranges = append(gone.ranges, jobs.Common(r)...), append(kept.ranges, jobs.Others(r)...)
		}
		switch {
		case !selects(group.kind) || len(gone.ranges) == 0:
			slot.answers.groups = append(slot.answers.groups, group)
		case len(kept.ranges) == 0:
			withdrawn = append(withdrawn, group)
		default:
			gone.given = min(wire.CountOf(gone.ranges), group.given)
			kept.given = group.given - gone.given
			slot.answers.groups, withdrawn = append(slot.answers.groups, kept), append(withdrawn, gone)
		}
	}
	b.refuse(partition, withdrawn...)
}

// finishedByOthers applies Deliver.finished.
func (b *receiveBuffer) finishedByOthers(partition uint32, ranges []wire.Range) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	slot := &b.slots[partition]
	finished := setOf(ranges)
	for _, r := range slot.appendReceived(nil) {
		for _, prefetched := range finished.Common(r) {
			b.giveBack(partition, prefetched)
		}
	}
	b.dropUnseen(partition, ranges)
	slot.eachRun(ranges, func(run *jobRun) { run.cancel(finishedElsewhere()) })
}

// sendable returns the parts of an answer that may be sent although some locks have ended, and refuses the others.
func (b *receiveBuffer) sendable(partition uint32, kind AnswerKind, r wire.Range) []wire.Range {
	slot := &b.slots[partition]
	barred := &slot.invalid
	if kind.needsLock() {
		barred = &slot.lost
	}
	allowed := barred.Others(r)
	for _, refused := range barred.Common(r) {
		b.countRefused(kind, refused.Count())
		if kind != AnswerExtend {
			slot.forget(refused)
		}
	}
	if kind.settles() { // The job may have returned to this consumer, and must not run again.
		for _, one := range allowed {
			if lapsed := slot.lost.Common(one); len(lapsed) > 0 {
				b.dropUnseen(partition, lapsed)
			}
		}
	}
	return allowed
}

// forgetAnswered releases the state of jobs whose answer was confirmed or refused.
func (s *bufferSlot) forgetAnswered(group answerGroup) {
	if group.kind == AnswerExtend {
		return
	}
	if !s.sentAcks.Empty() {
		for _, r := range group.ranges {
			s.sentAcks.Remove(r)
		}
	}
	if !s.lost.Empty() {
		for _, r := range group.ranges {
			for _, answered := range s.inHand.Others(r) { // The application may have received it again.
				s.forget(answered)
			}
		}
	}
	s.eachRun(group.ranges, func(run *jobRun) {
		if run.isAnswered && run.answer == group.kind {
			delete(s.runs, run.offset)
		}
	})
}

// dropGiveBacks removes the unsent give-backs of a stream that has ended. Their jobs are not claimed, so the next
// stream can receive them again before it has sent its first answer.
func (b *receiveBuffer) dropGiveBacks(partition uint32) {
	answers := &b.slots[partition].answers
	answers.groups = slices.DeleteFunc(answers.groups, func(group answerGroup) bool {
		if group.kind == AnswerGiveBack {
			b.done(partition, group)
		}
		return group.kind == AnswerGiveBack
	})
}

// allStreamsTakeClaims reports whether the streams can outlast the attachment.
func (c *consumerImpl) allStreamsTakeClaims() bool {
	for _, s := range c.streams {
		if !s.takesClaims {
			return false
		}
	}
	return len(c.streams) > 0
}

// awaitClaimStreams waits briefly until the streams with claims are open, and gives back all jobs meanwhile. A new main
// that receives no StreamClose would stall the queue while it waits for this session. It runs outside the loop.
func (c *consumerImpl) awaitClaimStreams(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	check := func(done func(bool, *Error)) {
		isMissing := c.buffer.kind == SubscriptionQueue && slices.ContainsFunc(c.assignedPartitions(), c.lacksClaimStream)
		if isMissing {
			c.closing = true
			c.buffer.returnAll()
		}
		done(isMissing, nil)
	}
	for {
		if isMissing, _ := await(ctx, c.core, check); !isMissing {
			return
		}
		pause(ctx, reopenMs*time.Millisecond)
	}
}

// leaveRosters makes the mains forget a worker's session, and returns a channel that is closed when they have. StreamClose
// can reach a main that has just been replaced, whose successor would then wait for the whole lock limit.
func (c *consumerImpl) leaveRosters() <-chan struct{} {
	left, open := make(chan struct{}), 1
	finish := func(any, *Error) {
		if open--; open == 0 {
			close(left)
		}
	}
	for partition := range uint32(min(len(c.routes), len(c.buffer.slots))) {
		if c.buffer.slots[partition].lockLimit == 0 { // It is written on the loop only.
			continue
		}
		const leave = true
		request := wire.Ask(protocol.BodyStreamOpen, c.topicID, partition, c.attachment.subscriptionID,
			nil, nil, nil, nil, nil, nil, nil, nil, nil, nil, c.attachment.session, nil, nil, nil, leave)
		open++
		c.core.cluster.call(nil, c.routes[partition].node(), request, again, 0, finish)
	}
	finish(nil, nil)
	return left
}

func (c *consumerImpl) lacksClaimStream(partition uint32) bool {
	s := c.streams[partition]
	return (s == nil || !s.isOpen) && int(partition) < len(c.buffer.slots) && c.buffer.takesClaims(partition)
}

// takesClaims reports whether the partition's last stream has accepted the consumer's session.
func (b *receiveBuffer) takesClaims(partition uint32) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.slots[partition].takesClaims
}
