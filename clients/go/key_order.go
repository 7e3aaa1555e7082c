package andyx

import (
	"slices"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// This file has the part of receiveBuffer that preserves key order. After a message is unacknowledged or
// given back, only the server knows which prefetched messages must wait for it. The server takes those back
// before it confirms the answer, so the partition is paused until then.

// keepKeyOrder is called after each answer. After an unacknowledgement, it ends the batches that the
// application is reading and puts their unread messages at the front of the queue.
func (b *receiveBuffer) keepKeyOrder(kind AnswerKind, partition uint32) {
	if !kind.retries() || !b.keyOrdered {
		return
	}
	slot := &b.slots[partition]
	var rests []*receivedBatches
	for _, taken := range slot.taken {
		unread := slot.unanswered(taken.between(taken.close(), taken.count))
		if len(unread) == 0 {
			continue
		}
		for _, r := range unread {
			slot.inHand.Remove(r)
		}
		rest := *taken.source
		rest.ranges, rest.credit = unread, credit{} // the credit was granted when it was first taken
		rests = append(rests, &rest)
		b.stats.BufferedBytes += len(rest.batches)
	}
	slot.taken = nil
	slot.queue = slices.Insert(slot.queue, 0, rests...)
	b.offer(partition)
}

// unanswered returns the parts of ranges that were taken and have not been answered.
func (s *bufferSlot) unanswered(ranges []wire.Range) []wire.Range {
	var left []wire.Range
	for _, r := range ranges {
		left = append(left, s.inHand.Common(r)...)
	}
	return left
}

// isFinished reports whether a batch of a key-ordered subscription was answered without being read to its
// end. Its bytes are then no longer needed.
func (s *bufferSlot) isFinished(taken *batchProgress) bool {
	return taken.source != nil && len(s.unanswered(taken.ranges)) == 0
}

// takenBack drops messages that the server will redeliver after an earlier message.
func (b *receiveBuffer) takenBack(partition uint32, ranges []wire.Range) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	slot := &b.slots[partition]
	var unread wire.Set
	for _, taken := range slot.taken {
		for _, r := range slot.unanswered(taken.between(taken.reached(), taken.count)) {
			unread.Add(r)
		}
	}
	for _, received := range slot.queue {
		for _, r := range received.ranges {
			unread.Add(r)
		}
	}
	for _, r := range ranges {
		for _, read := range unread.Others(r) {
			slot.revoked.Add(read)
		}
		slot.inHand.Remove(r)
		slot.doubtful.Remove(r)
	}
	b.dropUnseen(partition, ranges)
}

// ignoredOf returns how many answers of a confirmed group had no effect because the server had taken their
// messages back.
func (s *bufferSlot) ignoredOf(group answerGroup) uint64 {
	if s.revoked.Empty() {
		return 0
	}
	ignored := uint64(0)
	for _, r := range group.ranges {
		ignored += wire.CountOf(s.revoked.Common(r))
		if group.kind != AnswerExtend {
			s.revoked.Remove(r)
		}
	}
	return min(ignored, group.given)
}
