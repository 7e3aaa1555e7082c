package andyx

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

const (
	minCreditBytes  = 1024 // of a partition
	fewTakenBatches = 64
)

type credit struct{ bytes, messages uint64 }

func (c *credit) add(other credit) {
	c.bytes += other.bytes
	c.messages += other.messages
}

// What came in one frame.
type receivedBatches struct {
	partition    uint32
	batches      []byte
	ranges       []wire.Range
	redeliveries []wire.Redelivery
	credit       credit      // not yet counted as taken
	arrivedMs    int64       // set only on adaptive streams
	split        *splitFrame // nil until the first message is handed out singly
	expiries     expiries
}

// handedOut describes the messages that one Poll returns.
type handedOut struct {
	received *receivedBatches
	life     uint32
	progress *batchProgress // for a whole frame; nil for a single message
	offset   uint64         // of the single message
	controls *batchControls
	origin   *string // set only in a queue
	run      *jobRun // set only for a worker
}

// streamRules holds what was negotiated for the most recent stream of a partition.
type streamRules struct {
	ackTimeoutMs   int64         // 0: none
	pipelined      bool          // see pipelining.go
	maxUnconfirmed int           // 0: not specified
	takesClaims    bool          // see claims.go
	lockLimit      time.Duration // of a worker; 0: not specified
}

// Of one partition.
type bufferSlot struct {
	// Changes when the partition may have gone to others, or was reset: answers to what was taken before
	// speak of the past.
	life uint32
	streamRules
	pipeline
	endedLocks
	sentAcks wire.Set           // claimed jobs whose acknowledgement is repeated, and may have reached the server already
	queue    []*receivedBatches // received, not yet taken
	answers  answerQueue
	// The newest answers, which are most often about one message after the other. They are looked at
	// together, when something else happens.
	newest      wire.Range
	newestKind  AnswerKind
	newestGiven bool

	inHand   wire.Set         // taken, and neither answered nor given back
	doubtful wire.Set         // of these, when a stream was lost: they may come once more
	copies   wire.Set         // of these, once they have come again: the application has them twice
	settled  wire.Set         // acknowledged or skipped, and may come once more
	taken    []*batchProgress // not read to the end yet, or not looked at since
	recent   wire.Set         // read to the end since the last look
	sweepAt  int

	paused     *atomic.Bool // The subscription is paused. This outlasts the stream, as the application's batches can.
	generation uint64       // the number of streams that have ended

	postponed wire.Set // removed from a batch by a pause, and not handed out since

	dropsRedeliveries bool // settled has had an offset during this stream

	revoked wire.Set // the application got these, and the server took them back: answers do not count
	pending uint64   // unconfirmed answers
	retries uint64   // unconfirmed answers that ask for a redelivery; see key_order.go

	runs             map[uint64]*jobRun // of a worker, by offset
	locksConfirmedAt time.Duration      // when the last confirmed claim or extension was sent

	credit   credit // taken, not yet granted back
	withheld credit // granted when the application takes messages again
	buffered uint64 // the message credit of the frames in the queue

	answersDue, creditDue bool // in the lists of work
	answersWait           bool // the stream takes the next answers when it gets a confirmation
	isReady               bool // in receiveBuffer.ready
}

// Partitions that have answers to send, or credit to grant.
type bufferWork struct {
	answers, credit []uint32
	received        int // how often OnReceived must be called
	notices         noticeCounts
}

// receiveBuffer is the callers' side of a consumer: received messages wait here until the application takes
// them, its answers until the client's loop sends them. Knows what the application has and has not answered,
// or has not looked at. Safe for concurrent use.
type receiveBuffer struct {
	options *ConsumerOptions
	now     func() time.Duration // a monotonic clock
	workDue func()               // takeWork() is to follow, on the loop; called with the mutex held
	topic   *string              // the full path; it identifies the consumer's jobs without keeping the consumer in memory
	worker  *workerState         // nil for a plain consumer

	mutex       sync.Mutex
	slots       []bufferSlot     // by partition; their number only grows
	ready       partitionList    // partitions that may have messages to hand out, in turn
	kind        SubscriptionType // as the server has reported it
	mode        SubscriptionMode
	keyOrdered  bool
	leaseUntil  time.Duration // of the attachment; see pipelining.go
	work        bufferWork
	workTold    bool
	unconfirmed uint64 // answers, by message
	confirmed   uint64 // or refused
	late        uint64 // acknowledgements that did not count, and have not been reported yet
	unreported  *Error // of an answer whose outputs the server has rejected
	outputBytes int    // of unconfirmed answers; callers wait at maxPendingOutputBytes
	keyChanges  int    // unconfirmed outputs to topics with a key index
	failed      *Error
	stats       ConsumerStats
	each        credit // of each partition
	active      bool   // the application has taken something, or answered, since the last look
	activeAt    int64
	isStarved   bool          // the latest Poll found no message
	starvedAt   time.Duration // when that Poll was last waiting
	withholds   bool          // some slot does

	pauseReason      string // why the server confirms nothing; empty after a confirmation
	nextPauseWarning time.Duration

	unreadable atomic.Pointer[Error] // what the application came upon in a batch

	changed chan struct{} // closed when something has, while somebody waits
	waiters int
}

func (b *receiveBuffer) init(options *ConsumerOptions, now func() time.Duration, workDue func()) {
	b.options, b.now, b.workDue = options, now, workDue
	b.kind, b.mode, b.keyOrdered = options.Type, options.Mode, options.KeyOrdered
}

func (b *receiveBuffer) setMode(mode SubscriptionMode) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.mode = mode
}

// isLockstep reports whether each message waits until the previous acknowledgement is confirmed.
func (b *receiveBuffer) isLockstep() bool {
	return b.options.MaxUnconfirmedAcks < 0 && b.mode != SubscriptionNonresilient &&
		(b.kind == SubscriptionUnique || b.kind == SubscriptionFailover)
}

// describe records the subscription's type and key ordering, which can change each time the consumer attaches.
func (b *receiveBuffer) describe(kind SubscriptionType, keyOrdered bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.kind, b.keyOrdered = kind, keyOrdered
}

func (b *receiveBuffer) tellWaiters() {
	if b.waiters > 0 && b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// Until something has changed; false: not in time. With the mutex, which is free meanwhile.
func (b *receiveBuffer) await(ctx context.Context, atMost time.Duration) (bool, *Error) {
	if b.changed == nil {
		b.changed = make(chan struct{})
	}
	changed := b.changed
	b.waiters++
	b.mutex.Unlock()
	defer func() {
		b.mutex.Lock()
		b.waiters--
	}()
	var late <-chan time.Time
	if atMost > 0 {
		timer := time.NewTimer(atMost)
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-changed:
		return true, nil
	case <-late:
		return false, nil
	case <-ctx.Done():
		return false, errorOfContext(ctx)
	}
}

// ---- Messages to the application ----

func (b *receiveBuffer) grow(partitions int) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for len(b.slots) < partitions {
		b.slots = append(b.slots, bufferSlot{sweepAt: fewTakenBatches, paused: new(atomic.Bool),
			streamRules: streamRules{ackTimeoutMs: b.options.AckTimeout.Milliseconds()}})
	}
	share := max(partitions, 1)
	b.each.bytes = uint64(max(b.options.CreditBytes/share, minCreditBytes))
	b.each.messages = uint64(max(orDefault(b.options.CreditMessages, defaultCreditMessages)/share, 1))
}

func (b *receiveBuffer) add(received receivedBatches) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.stats.MessagesReceived += received.credit.messages
	b.stats.BytesReceived += uint64(len(received.batches))
	b.stats.BufferedBytes += len(received.batches)
	slot := &b.slots[received.partition]
	slot.paused.Store(false)
	slot.queue = append(slot.queue, &received)
	slot.buffered += received.credit.messages
	if b.worker != nil {
		b.admitJobs(received.partition, received.ranges)
	}
	if b.offer(received.partition) && b.options.OnReceived != nil && !b.awaitsOutputs() {
		b.options.OnReceived()
	}
}

// canHandOut reports whether a partition has a message for the application, without checking the lease.
func (b *receiveBuffer) canHandOut(slot *bufferSlot) bool {
	switch {
	case len(slot.queue) == 0, slot.paused.Load():
		return false
	case slot.pipelined:
		return !slot.hasCurrent && slot.retries == 0 && !b.isAtAckLimit(slot)
	case b.isLockstep():
		return slot.pending == 0
	default:
		return !b.keyOrdered || slot.retries == 0 || b.worker != nil
	}
}

// offer wakes waiting callers if a partition has a message for them, and reports whether it has.
func (b *receiveBuffer) offer(partition uint32) bool {
	slot := &b.slots[partition]
	if !b.canHandOut(slot) {
		b.reportPause(partition)
		return false
	}
	if !slot.isReady {
		slot.isReady = true
		b.ready.push(partition)
	}
	b.tellWaiters()
	return true
}

// offerAgain offers messages that had to wait. OnReceived is called on the loop, because the caller may be the
// application, which may hold a lock.
func (b *receiveBuffer) offerAgain(partition uint32) {
	if !b.slots[partition].isReady && b.offer(partition) && b.options.OnReceived != nil && !b.awaitsOutputs() {
		b.work.received++
		b.tellWork()
	}
}

// The next messages, with how far the application comes in them. Waits for some while the context lasts.
func (b *receiveBuffer) take(ctx context.Context) (handedOut, *Error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for {
		b.resume()
		for !b.awaitsOutputs() {
			partition, some := b.ready.pop()
			if !some {
				break
			}
			slot := &b.slots[partition]
			slot.isReady = false
			if !b.canHandOut(slot) || (slot.pipelined && !b.hasLease(slot)) {
				continue
			}
			out := handedOut{received: slot.queue[0], life: slot.life}
			found := false
			if b.expire(out.received) {
				b.takeFrame(slot)
				b.creditDue(partition)
			} else if slot.pipelined || b.kind == SubscriptionQueue {
				out.offset, found = b.handOutOne(partition)
				if b.kind == SubscriptionQueue {
					out.origin = b.topic
				}
				if found && b.worker != nil {
					out.run = b.startRun(partition, out.offset)
				}
			} else {
				out.progress = b.handOut(out.received)
				found = out.progress != nil
				if found && out.progress.count > 1 { // A single message has now been passed on, so its batch is never empty.
					out.controls = &batchControls{buffer: b, source: out.received, paused: slot.paused, expiries: out.received.expiries, generation: slot.generation}
				}
			}
			b.offerAgain(partition)
			if found {
				b.isStarved = false
				return out, nil
			}
		}
		b.isStarved = true
		if b.failed != nil {
			return handedOut{}, b.failed
		}
		b.starvedAt = b.now()
		if _, err := b.await(ctx, 0); err != nil {
			b.starvedAt = b.now()
			return handedOut{}, err
		}
	}
}

// takeFrame removes the first frame of a partition's queue, and counts the rest of its credit as taken.
func (b *receiveBuffer) takeFrame(slot *bufferSlot) {
	b.countTaken(slot, slot.queue[0])
	slot.queue[0] = nil
	if len(slot.queue) == 1 {
		slot.queue = slot.queue[:0] // keeps the memory for the next frame
	} else {
		slot.queue = slot.queue[1:]
	}
}

func (b *receiveBuffer) countTaken(slot *bufferSlot, received *receivedBatches) {
	b.stats.BufferedBytes -= len(received.batches)
	slot.buffered -= received.credit.messages
	slot.credit.add(received.credit)
}

// Nil: the application has answered all of it already.
func (b *receiveBuffer) handOut(received *receivedBatches) *batchProgress {
	slot := &b.slots[received.partition]
	b.settleNewest(received.partition)
	b.takeFrame(slot)
	if !b.canWaitForCredit(slot) {
		b.creditDue(received.partition)
	}
	if !slot.settled.Empty() {
		var left []wire.Range
		for _, r := range received.ranges {
			left = append(left, slot.settled.Others(r)...)
			slot.settled.Remove(r)
		}
		received.ranges = left
	}
	if len(received.ranges) == 0 {
		return nil
	}
	if len(slot.taken) >= slot.sweepAt || b.keyOrdered { // with key order, each one keeps its bytes
		slot.sweep()
	}
	progress := &batchProgress{
		ranges: received.ranges, count: wire.CountOf(received.ranges),
		closes: slot.ackTimeoutMs > 0 || b.options.Handler != nil || b.keyOrdered,
		timed:  slot.ackTimeoutMs > 0,
	}
	if b.keyOrdered {
		progress.source = received
	}
	slot.taken = append(slot.taken, progress)
	for _, r := range received.ranges {
		slot.hold(r)
	}
	return progress
}

// dropRedelivery records that these messages are answered, in case they are delivered once more.
func (s *bufferSlot) dropRedelivery(r wire.Range) {
	s.settled.Add(r)
	s.dropsRedeliveries = true
}

// hold records that the application has received these messages.
func (s *bufferSlot) hold(r wire.Range) {
	s.inHand.Add(r)
	s.forget(r)
	if !s.postponed.Empty() {
		s.postponed.Remove(r)
	}
	if !s.revoked.Empty() {
		s.revoked.Remove(r)
	}
	if !s.doubtful.Empty() {
		for _, one := range s.doubtful.Common(r) {
			s.copies.Add(one)
		}
		s.doubtful.Remove(r)
	}
}

// Small grants wait for more, as long as the server can't run out of credit meanwhile.
func (b *receiveBuffer) canWaitForCredit(slot *bufferSlot) bool {
	if slot.credit.bytes >= b.each.bytes/4 || slot.credit.messages >= b.each.messages/4 {
		return false
	}
	if b.kind == SubscriptionQueue { // the server derives the prefetch from the credit that is returned
		return slot.credit.messages < slot.buffered
	}
	return slot.pipelined || len(slot.queue) > 0
}

// The application takes messages.
func (b *receiveBuffer) resume() {
	b.active = true
	if !b.withholds {
		return
	}
	b.withholds = false
	for i := range b.slots {
		b.slots[i].credit.add(b.slots[i].withheld)
		b.slots[i].withheld = credit{}
		b.creditDue(uint32(i))
	}
}

// The application doesn't get these, if it hasn't yet.
func (b *receiveBuffer) dropUnseen(partition uint32, gone []wire.Range) {
	slot := &b.slots[partition]
	for _, r := range gone {
		slot.recent.Remove(r)
		for _, taken := range slot.taken {
			for _, has := range taken.ranges {
				if has.First <= r.Last && r.First <= has.Last {
					taken.skip(wire.Range{First: max(has.First, r.First), Last: min(has.Last, r.Last)})
				}
			}
		}
	}
	if len(slot.queue) == 0 {
		return
	}
	var set wire.Set
	for _, r := range gone {
		set.Add(r)
	}
	slot.queue = slices.DeleteFunc(slot.queue, func(received *receivedBatches) bool {
		var left []wire.Range
		for _, r := range received.ranges {
			left = append(left, set.Others(r)...)
		}
		if received.ranges = left; len(left) > 0 {
			return false
		}
		b.countTaken(slot, received)
		b.creditDue(partition)
		return true
	})
}

func (b *receiveBuffer) dropReceived(partition uint32) {
	slot := &b.slots[partition]
	for _, received := range slot.queue {
		b.stats.BufferedBytes -= len(received.batches)
	}
	slot.queue, slot.buffered = nil, 0
}

// ---- What the application has taken ----

// Forgets batches that were read to the end.
func (s *bufferSlot) sweep() {
	kept := s.taken[:0]
	for _, taken := range s.taken {
		reached := taken.reached()
		if reached < taken.count && !s.isFinished(taken) {
			kept = append(kept, taken)
			continue
		}
		if taken.timed { // or else nobody asks
			for _, r := range taken.between(taken.looked, reached) {
				s.recent.Add(r)
			}
		}
	}
	clear(s.taken[len(kept):])
	s.taken = kept
	s.sweepAt = max(fewTakenBatches, 2*len(kept))
}

// What the application got since the last look, and what it hasn't got yet. `moved`: it got some.
func (s *bufferSlot) recentAndUnseen() (ranges []wire.Range, moved bool) {
	s.sweep()
	ranges = s.recent.Ranges()
	moved = len(ranges) > 0
	s.recent.Clear()
	for _, taken := range s.taken {
		ranges = append(ranges, taken.between(taken.looked, taken.count)...)
		reached := taken.reached()
		moved = moved || reached > taken.looked
		taken.looked = reached
	}
	return ranges, moved
}

// Nothing more of it is handed out. Returns what was not.
func (s *bufferSlot) takeBack() []wire.Range {
	var unseen []wire.Range
	for _, taken := range s.taken {
		unseen = append(unseen, taken.between(taken.close(), taken.count)...)
	}
	s.taken = nil
	s.recent.Clear()
	return unseen
}

// ---- Back to the server, unseen ----

// What was sent ahead and the application has not got yet, by partition. Its ack timeouts are to begin anew
// while the application works, and once more behind it; when that stands still, it is given back here
// instead. A partition's only consumer keeps it unless it owes an answer: what is on its way would pass it.
func (b *receiveBuffer) toExtend(now int64) [][]wire.Range {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	active := b.active
	b.active = false
	unseen := make([][]wire.Range, len(b.slots))
	some := false
	for i := range b.slots {
		slot := &b.slots[i]
		if slot.pipelined || slot.ackTimeoutMs == 0 { // the server runs no timeout
			continue
		}
		recent, moved := slot.recentAndUnseen()
		unseen[i] = slot.appendReceived(recent)
		active = active || moved || (slot.paused.Load() && len(slot.queue) > 0)
		some = some || len(unseen[i]) > 0
	}
	if active || !some {
		b.activeAt = now
	}
	for i := range b.slots {
		if len(unseen[i]) == 0 || now-b.activeAt < b.slots[i].ackTimeoutMs {
			continue
		}
		b.settleNewest(uint32(i))
		if b.kind.isShared() || !b.slots[i].inHand.Empty() {
			b.returnUnseen(uint32(i))
			unseen[i] = nil
		}
	}
	return unseen
}

// The application gets nothing more; what it has not seen is for others.
func (b *receiveBuffer) returnAll() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for i := range b.slots {
		if !b.slots[i].pipelined { // dropping its messages would let later ones overtake them
			b.returnUnseen(uint32(i))
		}
	}
}

func (b *receiveBuffer) returnUnseen(partition uint32) {
	slot := &b.slots[partition]
	for _, r := range slot.takeBack() {
		slot.inHand.Remove(r)
		b.giveBack(partition, r)
	}
	b.returnReceived(partition)
}

// appendReceived appends the offsets of the messages in the queue.
func (s *bufferSlot) appendReceived(ranges []wire.Range) []wire.Range {
	for _, received := range s.queue {
		ranges = append(ranges, received.ranges...)
	}
	return ranges
}

// What the application got and has not answered; `unseen` is that of takeUnseen.
func (b *receiveBuffer) inHand(partition uint32, unseen []wire.Range) []wire.Range {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	var seen wire.Set
	for _, r := range b.slots[partition].inHand.Ranges() {
		seen.Add(r)
	}
	for _, r := range unseen {
		seen.Remove(r)
	}
	return seen.Ranges()
}

// Nothing of it is handed out any more.
func (b *receiveBuffer) takeUnseen() [][]wire.Range {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	unseen := make([][]wire.Range, len(b.slots))
	for i := range b.slots {
		unseen[i] = b.slots[i].appendReceived(b.slots[i].takeBack())
		b.dropReceived(uint32(i))
	}
	return unseen
}

// Its credit is held back until the application takes messages again.
func (b *receiveBuffer) returnReceived(partition uint32) {
	slot := &b.slots[partition]
	for _, received := range slot.queue {
		for _, r := range received.ranges {
			b.giveBack(partition, r)
		}
		slot.withheld.add(received.credit)
		b.withholds = true
	}
	b.dropReceived(partition)
}

// giveBack returns prefetched messages. On a pipelined stream, that would also take back the current message, so
// they are only dropped. This happens only if the stream is about to end, and the server then redelivers them.
func (b *receiveBuffer) giveBack(partition uint32, r wire.Range) {
	if !b.slots[partition].pipelined {
		b.queueAnswer(partition, answer{kind: AnswerGiveBack}, r)
		b.answersDue(partition)
	}
}

// The partition goes to another consumer, and these came nevertheless.
func (b *receiveBuffer) giveBackRanges(partition uint32, ranges []wire.Range) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for _, r := range ranges {
		b.giveBack(partition, r)
	}
}

func (b *receiveBuffer) giveBackReceived(partition uint32) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.returnReceived(partition)
}

// ---- The stream of a partition ----

// streamOpened applies the rules of a new stream.
func (b *receiveBuffer) streamOpened(partition uint32, rules streamRules, leaseUntil time.Duration) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	b.slots[partition].streamRules, b.slots[partition].pipeline = rules, pipeline{leaseUntil: leaseUntil}
	if !b.slots[partition].answers.empty() {
		b.answersDue(partition)
	}
}

func (b *receiveBuffer) allAnswered(partition uint32) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	return b.slots[partition].inHand.Empty() && b.slots[partition].answers.empty()
}

// What was received and not taken comes again, here or elsewhere. `keep`: answers that are not confirmed are
// given again on the next stream.
func (b *receiveBuffer) streamEnded(partition uint32, unconfirmed []answerGroup, keep bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.settleNewest(partition)
	slot := &b.slots[partition]
	b.dropReceived(partition)
	slot.generation++
	for _, group := range slot.answers.clear() {
		if group.kind == answerExpired {
			b.done(partition, group)
		} else {
			slot.answers.groups = append(slot.answers.groups, group)
		}
	}
	for i := len(unconfirmed) - 1; i >= 0; i-- {
		isClaimed := slot.takesClaims && unconfirmed[i].kind.isClaimed() && !unconfirmed[i].isRefused
		if keep && (unconfirmed[i].kind.settles() || isClaimed) {
			slot.repeat(unconfirmed[i])
		} else {
			b.refuse(partition, unconfirmed[i]) // the message is delivered again by itself
		}
	}
	if slot.takesClaims {
		b.dropGiveBacks(partition)
	}
	slot.answersWait, slot.hasCurrent, slot.dropsRedeliveries = false, false, !slot.settled.Empty()
	if b.keyOrdered {
		// No stream is left that could take unread messages back after an unacknowledgement.
		for _, r := range slot.takeBack() {
			slot.inHand.Remove(r)
		}
	}
	switch {
	case keep && slot.pipelined: // the next stream gets its credit only after these answers
	case keep && b.worker != nil: // admitJobs recognizes the redeliveries.
	case keep:
		for _, r := range slot.inHand.Ranges() {
			slot.doubtful.Add(r)
		}
		for _, group := range slot.answers.groups {
			for _, r := range group.ranges {
				if group.kind.settles() {
					slot.dropRedelivery(r)
				}
			}
		}
	default:
		b.refuse(partition, slot.answers.clear()...)
		b.voidRuns(slot)
		slot.endedLocks = endedLocks{}
		slot.life++
		slot.postponed.Clear()
		slot.inHand.Clear()
		slot.doubtful.Clear()
		slot.settled.Clear()
	}
	slot.copies.Clear()
	slot.revoked.Clear()
	slot.taken = nil
	slot.recent.Clear()
	slot.credit, slot.withheld = credit{}, credit{}
}

// ---- The consumer ----

func (b *receiveBuffer) hasFailed() bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.failed != nil
}

func (b *receiveBuffer) fail(reason *Error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.failed = reason
	if b.worker != nil {
		b.worker.onFailed(reason)
	}
	b.tellWaiters()
	if b.options.OnReceived != nil {
		b.options.OnReceived()
	}
}

// partitionList is a first-in, first-out list that reuses its memory.
type partitionList struct {
	items []uint32
	head  int
}

func (l *partitionList) push(partition uint32) {
	if l.head > len(l.items)/2 {
		l.items, l.head = l.items[:copy(l.items, l.items[l.head:])], 0
	}
	l.items = append(l.items, partition)
}

func (l *partitionList) pop() (uint32, bool) {
	if l.head == len(l.items) {
		return 0, false
	}
	l.head++
	return l.items[l.head-1], true
}
