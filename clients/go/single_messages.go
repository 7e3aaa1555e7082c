package andyx

import (
	"sync"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// This file hands out the messages of a frame one at a time, for pipelined streams and queues.

// maxBufferedMs is how long a prefetched message of a queue can wait before it is returned for another consumer.
const maxBufferedMs = 200

// maxPollPause is how long a consumer that holds a job counts as waiting for more after a Poll that found none.
const maxPollPause = 10 * time.Second

// handOutOne takes the first message of a partition's queue. It returns false if the application has already
// answered that message.
func (b *receiveBuffer) handOutOne(partition uint32) (uint64, bool) {
	slot := &b.slots[partition]
	b.settleNewest(partition)
	received := slot.queue[0]
	if received.split == nil {
		received.split = &splitFrame{}
	}
	first := &received.ranges[0]
	one := wire.Range{First: first.First, Last: first.First}
	if first.First < first.Last {
		first.First++
	} else {
		received.ranges = received.ranges[1:]
	}
	if len(received.ranges) == 0 {
		b.takeFrame(slot)
	} else if received.credit.messages > 0 {
		received.credit.messages--
		slot.buffered--
		slot.credit.messages++
	}
	if !b.canWaitForCredit(slot) {
		b.creditDue(partition)
	}
	if !slot.settled.Empty() && len(slot.settled.Common(one)) > 0 {
		slot.settled.Remove(one)
		return 0, false
	}
	slot.hold(one)
	if slot.pipelined {
		slot.hasCurrent, slot.current = true, one.First
		b.restartAckTimeout(slot)
	} else if slot.ackTimeoutMs > 0 && b.worker == nil {
		slot.recent.Add(one)
	}
	return one.First, true
}

// giveBackStale returns the prefetched messages of partitions in which one has waited for maxBufferedMs. It returns
// when to call it again, or false if no message is waiting.
func (b *receiveBuffer) giveBackStale(nowMs int64) (waitMs int64, some bool) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	waitMs = nothingToWaitFor
	for i := range b.slots {
		queue := b.slots[i].queue
		if len(queue) == 0 || b.kind != SubscriptionQueue {
			continue
		}
		if left := queue[0].arrivedMs + maxBufferedMs - nowMs; left > 0 {
			waitMs = min(waitMs, left)
		} else if b.wantsJobs() { // a worker that polls briefly and then sleeps would never get a message
			waitMs = min(waitMs, maxBufferedMs)
		} else {
			b.settleNewest(uint32(i))
			b.returnReceived(uint32(i))
		}
	}
	return waitMs, waitMs != nothingToWaitFor
}

// wantsJobs reports whether the application is expected to poll soon. One that holds a job and has stopped polling is
// probably shutting down.
func (b *receiveBuffer) wantsJobs() bool {
	if !b.isStarved || b.now()-b.starvedAt < maxPollPause {
		return b.isStarved
	}
	for i := range b.slots {
		if b.settleNewest(uint32(i)); !b.slots[i].inHand.Empty() {
			return false
		}
	}
	return true
}

// splitFrame remembers the record batch of a frame that was opened last, so that it is verified and decompressed
// once for all its messages. It is safe for concurrent use.
type splitFrame struct {
	mutex  sync.Mutex
	reader []batch.Reader // empty, or one unpacked reader that is never modified
	end    int            // the position after that record batch
}

func (f *splitFrame) readerOf(batches []byte, offset uint64) ([]batch.Reader, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	at := 0
	if len(f.reader) > 0 && offset >= f.reader[0].BaseOffset {
		if offset <= f.reader[0].LastOffset() {
			return f.reader, nil
		}
		at = f.end
	}
	for {
		size, err := batch.SizeOf(batches[at:])
		if err != nil {
			return nil, err
		}
		bytes := batches[at : at+size : at+size]
		at += size
		if first, last := batch.OffsetsOf(bytes); first <= offset && offset <= last {
			reader, err := batch.Open(bytes)
			if err != nil {
				return nil, err
			}
			f.reader, f.end = []batch.Reader{reader}, at
			return f.reader, nil
		}
	}
}

// openOne returns a batch that has one message of the frame. It needs no lock.
func (r *receivedBatches) openOne(offset uint64) (*MessageBatch, *Error) {
	reader, err := r.split.readerOf(r.batches, offset)
	if err != nil {
		return nil, errorAt(r.partition, offset, err)
	}
	one := new(struct { // one allocation
		MessageBatch
		offsets [1]wire.Range
		only    [1]batchPiece
	})
	one.offsets[0], one.only[0] = wire.Range{First: offset, Last: offset}, batchPiece{first: offset, last: offset}
	b := &one.MessageBatch
	b.partition, b.count, b.next = r.partition, 1, offset
	b.sizeBytes = reader[0].SizeBytes / int(reader[0].Count)
	b.ranges, b.pieces, b.readers, b.redeliveries = one.offsets[:], one.only[:], reader, r.redeliveries
	return b, nil
}
