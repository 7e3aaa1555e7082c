package andyx

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
)

const (
	mostPassedOver  = 32      // partitions, by one message without a key
	leastShareBytes = 4 << 10 // of the buffer, for one partition
	mostSpares      = 12      // buffers of batches that were answered, to be filled again
	// While a batch would only wait behind those in flight, it is filled further than it has to be, up to
	// so many times: so there is more in each, the slower the disks are that it has to wait for.
	mostOverfilled = 8
	// If the round trip is long, a batch grows further. Ten batches of 1 MiB nearly fill a connection.
	maxDistantBytes, maxDistantGrowth = 1 << 20, 16

	maxAutomaticLinger = 2 * time.Millisecond
)

// Of a message, by its index in the batch.
type promise struct {
	index uint32
	own   bool // nothing of the application's is called
	done  func(Delivered, error)
}

type sealedBatch struct {
	partition   uint32
	bytes       []byte
	count       uint32
	charged     int // of the producer's buffer
	firstTimeUs int64
	promises    []promise
	flight      *flight
}

// accumulator is the callers' side of a producer: routes each message to a partition and fills a batch for
// each of them. Sealed batches wait here until the client's loop takes them. Counts what is not answered,
// and makes callers wait while that is too much. Safe for concurrent use.
type accumulator struct {
	options    *ProducerOptions
	topic      string               // the full path
	automatic  bool                 // batches linger only while others are in flight
	ready      func()               // the first batch since takeReady(); called with the mutex held
	lingerOn   func()               // lingerIsOver() is to follow after linger(); likewise
	inCallback func() bool          // whether the caller is in one of the producer
	now        func() time.Duration // of a steady clock

	mutex       sync.Mutex
	slots       []accumulatorSlot // by partition; their number only grows
	sealed      []sealedBatch     // not yet taken
	turns       partitionTurns    // of messages without a key
	unsealed    []uint32          // partitions that may have an open batch
	window      sendWindow
	inFlight    int // batches of all partitions that are sealed and not answered
	waking      int // callers of SendAndWait whose message has an outcome and who have not resumed yet
	lingers     bool
	closed      *Error
	failed      *Error // for good: fenced, or its place can't be had again
	first       *Error // since the last flush
	stats       ProducerStats
	untold      int // bytes that are answered, and whose callbacks have not been called yet
	maxBytes    int // of a message of the topic; 0: not known
	partitioner batch.Partitioner
	maxBatch    int // bytes; 0: not known

	changed chan struct{} // closed when something has, while somebody waits
	waiters int
	flushes int // of these: for everything to be answered, not for room

	record        batch.Record // of the message that is added
	headers       []batch.RecordHeader
	clock         clock
	spares        [][]byte
	sparePromises [][]promise
}

type accumulatorSlot struct {
	builder     batch.Builder
	stamp       batch.Stamp // of the next batch
	firstTimeUs int64
	charged     int // of the batch that is filled
	buffered    int // of everything that is not answered
	promises    []promise
	sealed      uint64 // batches
	answered    uint64 // without a gap
	unsealed    bool   // it is in the list
	outstanding int    // batches that are sealed, and not answered
	due         bool   // the batch that is filled is sent when another one is answered
}

// ---- Callers ----

func (a *accumulator) add(ctx context.Context, m *OutMessage, done func(Delivered, error), own, wait bool) *Error {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	// Who waits for the answer anyway (`own`) gains nothing by waiting before.
	if wait && !own && !a.window.hasRoom() && !a.inCallback() {
		a.awaitWindow(ctx)
	}
	if a.closed != nil || a.failed != nil || a.full() {
		if err := a.admit(ctx, wait); err != nil {
			return err
		}
	}
	timeUs := m.TimeUs
	if timeUs == 0 {
		timeUs = a.clock.now()
	}
	if a.maxBytes > 0 {
		if size := m.sizeBytes(); size > a.maxBytes {
			return fail(ErrMessageTooLarge, "the message has %d bytes, but the topic's limit is %d", size, a.maxBytes)
		}
	}
	partition, err := a.partitionFor(m)
	if err != nil {
		return err
	}
	slot := &a.slots[partition]
	before := 0
	if slot.builder.Count() > 0 {
		before = slot.builder.SizeBytes()
	}
	simple := len(m.Headers) == 0 && m.DeliverAtUs == 0 && m.MessageID == nil
	if !simple || !slot.builder.AddSimple(m.Key, m.Payload, timeUs) {
		record := a.recordOf(m, timeUs)
		if err := slot.builder.Add(record); err != nil {
			if !errors.Is(err, batch.ErrFull) || before == 0 {
				return errorOfBatch(err)
			}
			a.seal(partition)
			before = 0
			if err := slot.builder.Add(record); err != nil {
				return errorOfBatch(err)
			}
		}
	}
	if before == 0 {
		slot.firstTimeUs = timeUs
		if !slot.unsealed {
			slot.unsealed = true
			a.unsealed = append(a.unsealed, partition)
		}
	}
	now := slot.builder.SizeBytes()
	slot.charged += now - before
	slot.buffered += now - before
	a.stats.BufferedBytes += now - before
	a.stats.MessagesSent++
	if done != nil {
		if slot.promises == nil {
			slot.promises = a.takePromises()
		}
		slot.promises = append(slot.promises, promise{uint32(slot.builder.Count() - 1), own, done})
	}
	if m.Partition.number == 0 && m.Key == nil && m.MessageID == nil {
		// The caller of a single message can resume before its batch counts as acknowledged.
		isAlone := before == 0 && len(a.unsealed) == 1 && a.inFlight <= 1 && a.window.hasRoom()
		if isAlone && len(m.Payload) <= maxSingleBytes {
			a.turns.advanceAfterSingle(a.now())
		} else {
			a.turns.advance()
		}
	}
	if now >= a.options.BatchBytes && (!a.wouldWait(slot) || now >= a.maxGrownBytes()) {
		a.seal(partition)
	} else if !own && !slot.due {
		a.beginLinger()
	}
	return nil
}

func (a *accumulator) beginLinger() {
	if !a.lingers {
		a.lingers = true
		a.lingerOn()
	}
}

// lingerForWaiter keeps the open batches open while others are in flight, so that concurrent callers of SendAndWait
// share them. If it returns false, the caller must have them sealed.
func (a *accumulator) lingerForWaiter() bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if !a.automatic || a.isIdle() {
		return false
	}
	a.beginLinger()
	return true
}

// isIdle reports whether an automatic linger has nothing to wait for. Callers that are about to resume often send
// again immediately. If the first of them did not wait for the others, they would wait a round trip for its batch.
func (a *accumulator) isIdle() bool { return a.inFlight == 0 && a.waking == 0 }

// countWaking counts the callers of SendAndWait among promises that are about to be kept. The mutex must be held.
func (a *accumulator) countWaking(promises []promise) {
	for i := range promises {
		if promises[i].own {
			a.waking++
		}
	}
}

// removed notes messages that get an outcome before the rest of their batch.
func (a *accumulator) removed(promises []promise) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.countWaking(promises)
}

// waiterResumed notes that the outcome of a SendAndWait was received. If it returns true, the caller must end the
// linger.
func (a *accumulator) waiterResumed() bool {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.waking--
	return a.automatic && a.isIdle() && a.lingers
}

// Behind others of its partition, whose next answer seals it. Larger batches cost the server less.
func (a *accumulator) wouldWait(slot *accumulatorSlot) bool {
	return slot.outstanding >= a.options.MaxInFlightBatches || (slot.outstanding > 1 && a.window.halfFull())
}

func (a *accumulator) recordOf(m *OutMessage, timeUs int64) *batch.Record {
	a.record = batch.Record{Key: m.Key, Payload: m.Payload, TimeUs: timeUs, DeliverAtUs: m.DeliverAtUs}
	if m.MessageID != nil {
		a.record.MessageIDHash = batch.HashMessageID(m.MessageID)
	}
	if len(m.Headers) > 0 {
		a.headers = a.headers[:0]
		for _, header := range m.Headers {
			a.headers = append(a.headers, batch.RecordHeader(header))
		}
		a.record.Headers = a.headers
	}
	return &a.record
}

func (a *accumulator) full() bool {
	return a.stats.BufferedBytes >= a.options.BufferBytes || a.untold >= a.options.BufferBytes
}

func (a *accumulator) admit(ctx context.Context, wait bool) *Error {
	for a.closed == nil && a.failed == nil && a.full() {
		if !wait {
			return fail(ErrOverloaded, "the producer's buffer is full: %d bytes await acknowledgement", a.stats.BufferedBytes).
				withRemedy("Use Send, which waits for space, or increase BufferBytes.")
		}
		// Every batch is answered, or fails after its delivery timeout.
		if err := a.await(ctx, a.options.DeliveryTimeout+time.Second); err != nil {
			return err
		}
	}
	if a.closed != nil {
		return a.closed
	}
	return a.failed
}

// The window delays a message and never refuses it: when the context ends, the buffer decides.
func (a *accumulator) awaitWindow(ctx context.Context) {
	for a.closed == nil && a.failed == nil && ctx.Err() == nil && !a.window.hasRoom() {
		_ = a.await(ctx, shortestAim)
		a.window.pass(a.now())
	}
	a.clock.stale()
}

// Until something has changed. With the mutex, which is free meanwhile.
func (a *accumulator) await(ctx context.Context, atMost time.Duration) *Error {
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	changed := a.changed
	a.waiters++
	a.mutex.Unlock()
	timer := time.NewTimer(atMost)
	var err *Error
	select {
	case <-changed:
	case <-ctx.Done():
		err = errorOfContext(ctx)
	case <-timer.C:
		err = fail(ErrOverloaded, "the producer's buffer has been full for %v", atMost).
			withRemedy("Check for a callback that blocks. Inside callbacks, use TrySend instead of Send.")
	}
	timer.Stop()
	a.mutex.Lock()
	a.waiters--
	return err
}

func (a *accumulator) tellWaiters() {
	if a.waiters > 0 && a.changed != nil {
		close(a.changed)
		a.changed = nil
	}
}

func (a *accumulator) setPartitioner(partitioner batch.Partitioner) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.partitioner = partitioner
}

func (a *accumulator) partitionFor(m *OutMessage) (uint32, *Error) {
	count := uint32(len(a.slots))
	if m.Partition.number != 0 {
		if index := m.Partition.number - 1; index < count {
			return index, nil
		}
		return 0, fail(ErrUnknownPartition, "%s has no partition %d; the last one is %d", a.topic, m.Partition.number-1, count-1)
	}
	if m.Key != nil {
		return a.partitioner.PartitionOf(m.Key, count), nil
	}
	if m.MessageID != nil { // only the partition that has stored an id recognizes it
		return batch.PartitionOfKey(m.MessageID, count), nil
	}
	return a.nextInTurn(), nil
}

// A batch that is open is filled. None is begun where a partition, whose main is away or slow, has its
// share of the buffer, so that something is left for the others. Where many in a row have theirs, so have
// all: it is the buffer that is full.
func (a *accumulator) nextInTurn() uint32 {
	if a.slots[a.turns.current()].builder.Count() > 0 {
		return a.turns.current()
	}
	share := max(a.options.BufferBytes/(2*len(a.slots)), min(leastShareBytes, a.options.BatchBytes))
	for i := 0; i < mostPassedOver; i++ {
		slot := &a.slots[a.turns.current()]
		if slot.builder.Count() > 0 || slot.buffered < share {
			break
		}
		a.turns.release(a.turns.current())
		a.turns.advance()
	}
	return a.turns.current()
}

func (a *accumulator) seal(partition uint32) {
	slot := &a.slots[partition]
	count := slot.builder.Count()
	if count == 0 {
		return
	}
	var into []byte
	if last := len(a.spares) - 1; last >= 0 {
		into, a.spares = a.spares[last], a.spares[:last]
	}
	a.sealed = append(a.sealed, sealedBatch{
		partition: partition, bytes: slot.builder.Build(slot.stamp, into), count: uint32(count), charged: slot.charged,
		firstTimeUs: slot.firstTimeUs, promises: slot.promises, flight: a.window.sealed(partition, slot.charged, a.now()),
	})
	slot.charged, slot.promises = 0, nil
	slot.outstanding++
	a.inFlight++
	slot.due = false
	if a.options.idempotent() {
		slot.stamp.Sequence++
	}
	slot.sealed++
	a.turns.release(partition)
	// A builder keeps its memory; over many partitions that would be more than the buffer's bound.
	if len(a.slots)*a.options.BatchBytes > a.options.BufferBytes {
		slot.builder = a.newBuilder()
	}
	if len(a.sealed) == 1 {
		a.ready()
	}
}

func (a *accumulator) sealUnsealed() {
	for _, partition := range a.unsealed {
		a.slots[partition].unsealed = false
		a.seal(partition)
	}
	a.unsealed = a.unsealed[:0]
}

func (a *accumulator) sealAll() {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.clock.stale()
	a.sealUnsealed()
}

// Seals everything and waits until it is answered. The first error since the last flush.
func (a *accumulator) flush(ctx context.Context) *Error {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.sealUnsealed()
	a.flushes++
	defer func() { a.flushes-- }()
	targets := make([]uint64, len(a.slots))
	for i := range a.slots {
		targets[i] = a.slots[i].sealed
	}
	for i, target := range targets {
		for a.slots[i].answered < target { // every batch is, or fails after its delivery timeout
			if err := a.await(ctx, time.Hour); err != nil && err.cause != nil {
				return err
			}
		}
	}
	if err := a.first; err != nil {
		a.first = nil
		return err
	}
	return a.failed
}

// ---- The client's loop ----

// Partitions that came into being, whose first batches get `first`.
func (a *accumulator) grow(partitions int, first batch.Stamp, random uint32) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	for len(a.slots) < partitions {
		a.slots = append(a.slots, accumulatorSlot{stamp: first, builder: a.newBuilder()})
	}
	a.turns.grow(uint32(len(a.slots)), random)
}

func (a *accumulator) newBuilder() batch.Builder {
	return batch.Builder{Compression: batch.Compression(a.options.Compression), MaxBytes: a.maxBatch}
}

func (a *accumulator) setMaxMessageBytes(bytes int) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.maxBytes = bytes
}

// maxGrownBytes returns the size up to which a batch grows while it could not be sent anyway.
func (a *accumulator) maxGrownBytes() int {
	normal := mostOverfilled * a.options.BatchBytes
	if !a.window.isDistant() {
		return normal
	}
	return max(normal, min(maxDistantGrowth*a.options.BatchBytes, maxDistantBytes))
}

func (a *accumulator) setMaxBatchBytes(bytes int) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.maxBatch = bytes
	for i := range a.slots {
		a.slots[i].builder.MaxBytes = bytes
	}
}

// linger returns how long a linger that begins now lasts.
func (a *accumulator) linger() time.Duration {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if a.automatic && a.isIdle() {
		return 0
	}
	return a.options.Linger
}

func (a *accumulator) lingerIsOver() {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.endLinger()
}

func (a *accumulator) endLinger() {
	a.lingers = false
	a.clock.stale()
	waiting := a.unsealed[:0]
	for _, partition := range a.unsealed {
		slot := &a.slots[partition]
		if slot.outstanding >= a.options.MaxInFlightBatches {
			slot.due = slot.builder.Count() > 0
			waiting = append(waiting, partition)
			continue
		}
		slot.unsealed = false
		a.seal(partition)
	}
	a.unsealed = waiting
}

func (a *accumulator) takeReady() []sealedBatch {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	ready := a.sealed
	a.sealed = nil
	return ready
}

// The batches of a partition that are here, and later ones, are stamped from `next` on.
func (a *accumulator) restamp(partition uint32, next batch.Stamp) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	for i := range a.sealed {
		if a.sealed[i].partition == partition {
			batch.Restamp(a.sealed[i].bytes, next)
			next.Sequence++
		}
	}
	a.slots[partition].stamp = next
}

// Nothing is accepted any more. Batches are still to be taken and answered.
func (a *accumulator) close(reason *Error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.closed = reason
	a.sealUnsealed()
	a.tellWaiters()
}

// The same, and flush() says why.
func (a *accumulator) failForGood(reason *Error) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if a.failed == nil {
		a.failed = reason
	}
	a.tellWaiters()
}

func (a *accumulator) mainIsAway() {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.window.mainIsAway(a.now())
}

// Its room in the buffer is free.
func (a *accumulator) answered(batch *sealedBatch, stored, untold bool) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	a.stats.BufferedBytes -= batch.charged
	slot := &a.slots[batch.partition]
	slot.buffered -= batch.charged
	slot.outstanding--
	a.inFlight--
	a.countWaking(batch.promises)
	a.window.answered(batch.flight, stored, a.now())
	if a.automatic && a.isIdle() && a.lingers {
		a.endLinger()
	}
	if slot.due || slot.builder.SizeBytes() >= a.options.BatchBytes {
		a.seal(batch.partition)
	}
	if untold {
		a.untold += batch.charged
	}
	a.tellOfRoom()
}

// Callers that wait for room are told when there is some, so that they don't wake for each batch.
func (a *accumulator) tellOfRoom() {
	if a.flushes > 0 || max(a.stats.BufferedBytes, a.untold) <= a.options.BufferBytes-a.options.BufferBytes/8 {
		a.tellWaiters()
	}
}

// Everybody who wanted to know the outcome does.
func (a *accumulator) told(c *completion) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if c.outcome.Err == nil {
		a.stats.MessagesAcked += uint64(c.outcome.Count)
	} else {
		a.stats.MessagesFailed += uint64(c.outcome.Count)
		if a.first == nil {
			a.first = c.outcome.Err
		}
	}
	if c.removed == nil {
		if c.outcome.Err == nil {
			a.stats.BytesAcked += uint64(c.outcome.SizeBytes)
			a.stats.BatchesAcked++
		}
		a.stats.BatchesResent += c.resent
		a.slots[c.outcome.Partition].answered += c.inOrder
		if c.untold {
			a.untold -= c.charged
		}
	}
	if c.promises != nil && len(a.sparePromises) < mostSpares {
		clear(c.promises)
		a.sparePromises = append(a.sparePromises, c.promises[:0])
	}
	a.tellOfRoom()
}

func (a *accumulator) takePromises() []promise {
	last := len(a.sparePromises) - 1
	if last < 0 {
		return make([]promise, 0, 64)
	}
	spare := a.sparePromises[last]
	a.sparePromises = a.sparePromises[:last]
	return spare
}

// Nobody holds the bytes of a batch any more.
func (a *accumulator) recycle(bytes []byte) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	if len(a.spares) < mostSpares && cap(bytes) <= (mostOverfilled+1)*a.options.BatchBytes {
		a.spares = append(a.spares, bytes)
	}
}

// clock tells the time of messages. To ask the system costs as much as the rest of a Send, so that while
// they come fast a few have the same time. None has one from before the last linger.
type clock struct {
	us    int64
	shown int // how many may still have it
}

const (
	fastUs       = 100
	mostSameTime = 16
)

func (c *clock) now() int64 {
	if c.shown > 0 {
		c.shown--
		return c.us
	}
	now := time.Now().UnixMicro()
	if since := now - c.us; since >= 0 && since < fastUs {
		c.shown = mostSameTime
	}
	c.us = now
	return now
}

func (c *clock) stale() { c.shown = 0 }
