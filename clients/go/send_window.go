package andyx

import (
	"slices"
	"time"
)

const (
	shortestAim     = 12 * time.Millisecond // of waiting that is no harm
	aimInSingles    = 3                     // times as long as a single batch takes
	mostUnprobed    = 50 * time.Millisecond // of waiting beyond a single batch's time
	patienceInAims  = 8
	longestPatience = 2 * time.Second
	measureEvery    = 50 * time.Millisecond // several syncs of the server
	probeEvery      = 8 * time.Second       // it costs two round trips
	distantAfter    = 20 * time.Millisecond
	probedBatches   = 4
	// More for each partition that waits for answers: over many, batches would be too small for their cost.
	worthwhileBytes = 32 << 10
)

// sendWindow says how much a producer has under way: enough to keep the server busy, and not more, since
// messages only wait for it. That is what is stored within a short time, the aim, at the highest rate of late.
// Where even a single batch takes long (nodes far away, a slow disk), the aim is a few times that.
//
// How long a single batch takes can only be seen while little is under way: for a moment every few seconds
// the window is small. All producers take the same moments of the wall clock: else each would take the queue
// of the others for the server's own time, and add to it.
//
// What is stuck does not count as under way: the main of one partition may be away, and the others go on.
// Where connections hold and later batches are not answered either, the server is more likely busy than away.
//
// Pure; times are those of a steady clock.
type sendWindow struct {
	wallAhead time.Duration // the wall clock less the steady one

	leastBytes, grownBytes int // of its size

	flights       []*flight // that may still count, the oldest first
	underWayBytes int
	waiting       map[uint32]waitingPartition
	overtaken     time.Duration // what is older and unanswered is not just in a queue

	measuredFrom                     time.Duration
	measuredBytes, mostUnderWayBytes int        // since then
	metAim                           bool       // any batch since then
	rates                            [8]float64 // bytes/s of the last measurements

	single  time.Duration // the least that a batch has taken; 0: none is stored yet
	probeAt time.Duration // when the next one begins, or from when this one counts
	toProbe int           // batches that are still to be seen
	probed  time.Duration // the least that these have taken
}

// Of a batch, from when it is sealed until it is answered.
type flight struct {
	partition uint32
	bytes     int
	sealedAt  time.Duration
	counts    bool
}

type waitingPartition struct {
	batches int
	since   time.Duration // without an answer
}

func newSendWindow(batchBytes int, wallAhead time.Duration) sendWindow {
	return sendWindow{wallAhead: wallAhead, leastBytes: 2 * batchBytes, waiting: map[uint32]waitingPartition{}}
}

func (w *sendWindow) hasRoom() bool  { return w.underWayBytes <= w.sizeBytes() }
func (w *sendWindow) halfFull() bool { return 2*w.underWayBytes > w.sizeBytes() }

// isDistant reports whether a round trip is so long that the limit on batches in flight limits the rate.
func (w *sendWindow) isDistant() bool { return w.single >= distantAfter }

func (w *sendWindow) sizeBytes() int {
	if w.toProbe > 0 {
		return w.grownBytes
	}
	return w.leastBytes + w.grownBytes + len(w.waiting)*worthwhileBytes
}

func (w *sendWindow) sealed(partition uint32, bytes int, now time.Duration) *flight {
	waits := w.waiting[partition]
	if waits.batches++; waits.batches == 1 {
		waits.since = now
	}
	w.waiting[partition] = waits
	f := &flight{partition: partition, bytes: bytes, sealedAt: now, counts: !w.isStuck(waits.since, now)}
	if f.counts {
		w.flights = append(w.flights, f)
		w.underWayBytes += bytes
		w.mostUnderWayBytes = max(w.mostUnderWayBytes, w.underWayBytes)
	}
	return f
}

// A batch that is not `stored` says nothing about the speed of the server.
func (w *sendWindow) answered(f *flight, stored bool, now time.Duration) {
	if left := w.waiting[f.partition].batches - 1; left > 0 {
		w.waiting[f.partition] = waitingPartition{left, now}
	} else {
		delete(w.waiting, f.partition)
	}
	if stored {
		w.learn(f, now)
	}
	w.forget(f)
	w.pass(now)
}

// From time to time, while it has no room.
func (w *sendWindow) pass(now time.Duration) {
	for len(w.flights) > 0 && (!w.flights[0].counts || w.isStuck(w.flights[0].sealedAt, now)) {
		w.forget(w.flights[0])
		w.flights = dropFirst(w.flights)
	}
}

// Of something that is under way.
func (w *sendWindow) mainIsAway(now time.Duration) { w.overtaken = now + shortestAim }

func (w *sendWindow) forget(f *flight) {
	if f.counts {
		f.counts = false
		w.underWayBytes -= f.bytes
	}
}

// Until the first probe, most of a single batch's time may have been the queue of other producers.
func (w *sendWindow) aim() time.Duration {
	aim := max(shortestAim, aimInSingles*w.single)
	if w.probed == 0 {
		return min(aim, w.single+mostUnprobed)
	}
	return aim
}

func (w *sendWindow) patience() time.Duration { return min(patienceInAims*w.aim(), longestPatience) }

// Of what has had no answer since then. During a probe too little is sent for anything to overtake it.
func (w *sendWindow) isStuck(since, now time.Duration) bool {
	mayBeBusy := since >= w.overtaken && w.toProbe == 0
	return now-since >= w.patience() && (!mayBeBusy || now-since >= longestPatience)
}

func (w *sendWindow) learn(f *flight, now time.Duration) {
	took := max(now-f.sealedAt, 1)
	if w.single == 0 {
		w.single, w.measuredFrom = took, f.sealedAt
		w.planProbe(now)
	}
	w.single = min(w.single, took)
	w.overtaken = max(w.overtaken, f.sealedAt)
	w.metAim = w.metAim || took <= w.aim()
	w.probe(f.sealedAt, took, now)
	hardlyQueued := 2*took < aimInSingles*w.single && took < w.aim()
	if w.toProbe == 0 && (2*took < w.aim() || hardlyQueued) { // slow start: a burst would be over before its rate is known
		w.grownBytes = max(w.grownBytes, min(w.grownBytes+f.bytes, 2*w.mostUnderWayBytes))
	}
	w.measuredBytes += f.bytes
	if elapsed := now - w.measuredFrom; elapsed >= measureEvery {
		if !w.metAim && w.toProbe == 0 { // a higher rate was only a lucky turn among other producers
			clear(w.rates[:])
		}
		w.metAim = false
		copy(w.rates[1:], w.rates[:])
		w.rates[0] = float64(w.measuredBytes) / elapsed.Seconds()
		w.measuredFrom, w.measuredBytes, w.mostUnderWayBytes = now, 0, w.underWayBytes
		w.resize()
	}
}

// What all producers had under way at its begin is gone after as long as a batch took then. What is sealed
// later has little before it.
func (w *sendWindow) probe(sealedAt, took, now time.Duration) {
	if w.toProbe == 0 {
		if now < w.probeAt {
			return
		}
		if sealedAt > w.probeAt { // it was idle, and is too late
			w.planProbe(now)
			return
		}
		w.probeAt, w.toProbe, w.probed = now+took, probedBatches, took
	}
	w.probed = min(w.probed, took)
	if sealedAt > w.probeAt {
		if w.toProbe--; w.toProbe == 0 {
			w.single = w.probed
			w.planProbe(now)
		}
	}
	w.resize()
}

func (w *sendWindow) planProbe(now time.Duration) {
	w.probeAt = now + probeEvery - (now+w.wallAhead)%probeEvery
}

func (w *sendWindow) resize() {
	within := w.aim()
	if w.toProbe > 0 {
		within = shortestAim / 4
	}
	w.grownBytes = int(slices.Max(w.rates[:]) * within.Seconds())
}
