package andyx

import (
	"context"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
)

const windowBatch = 64 << 10

// A producer that always has something to send, to a server that stores a batch in `each`, and whose answers
// travel for `far`. Of the second half of `span`: how busy the server was, and the longest wait.
func keepBusy(w *sendWindow, begin, span, each, far time.Duration) (busy float64, longest time.Duration) {
	var flights []*flight
	now, stored := begin, begin
	for now < begin+span || len(flights) > 0 {
		for now < begin+span && w.hasRoom() && len(flights) < 512 {
			flights = append(flights, w.sealed(0, windowBatch, now))
		}
		first := flights[0]
		flights = flights[1:]
		stored = max(stored, first.sealedAt) + each
		now = stored + far
		w.answered(first, true, now)
		if now >= begin+span/2 && now < begin+span {
			busy += 2 * float64(each) / float64(span)
			longest = max(longest, now-first.sealedAt)
		}
	}
	return busy, longest
}

func TestWindowKeepsAChangingServerBusyAndWaitsShort(t *testing.T) {
	const ms = time.Millisecond
	w := newSendWindow(windowBatch, 0)
	for i, c := range []struct{ span, each, far, longest time.Duration }{
		{40 * ms, ms / 10, ms, 30 * ms}, // a burst
		{30_000 * ms, 3 * ms, ms, 40 * ms},
		{30_000 * ms, ms, 50 * ms, 250 * ms},
		{30_000 * ms, ms / 5, ms, 30 * ms},
	} {
		if busy, longest := keepBusy(&w, time.Duration(i)*time.Minute, c.span, c.each, c.far); busy < 0.95 || longest > c.longest {
			t.Errorf("case %d: busy %.2f, longest wait %v", i, busy, longest)
		}
	}
}

func TestWindowsThatShareAServerDoNotDriveEachOthersWaitingUp(t *testing.T) {
	type queued struct {
		window *sendWindow
		flight *flight
		opened time.Duration
	}
	var producers, queue []queued
	var longest time.Duration
	for now := time.Duration(0); now < time.Minute; {
		if len(producers) <= min(int(now/(700*time.Millisecond)), 15) {
			w := newSendWindow(windowBatch, now)
			producers = append(producers, queued{window: &w, opened: now})
		}
		for _, p := range producers {
			for p.window.hasRoom() {
				queue = append(queue, queued{p.window, p.window.sealed(0, windowBatch, now-p.opened), p.opened})
			}
		}
		synced := min(len(queue), 16)
		now += time.Duration(200+160*synced) * time.Microsecond
		for _, one := range queue[:synced] {
			one.window.answered(one.flight, true, now-one.opened)
			if now > 30*time.Second {
				longest = max(longest, now-one.opened-one.flight.sealedAt)
			}
		}
		queue = queue[synced:]
	}
	if longest > 40*time.Millisecond {
		t.Fatalf("longest wait %v", longest)
	}
}

func TestWindowIsNotTakenByAPartitionThatIsAway(t *testing.T) {
	w := newSendWindow(windowBatch, 0)
	stuck := w.sealed(0, 1<<20, 0)
	if w.pass(50 * time.Millisecond); w.hasRoom() {
		t.Fatal("it was forgotten too soon")
	}
	if w.pass(100 * time.Millisecond); w.hasRoom() {
		t.Fatal("the server may be busy")
	}
	w.answered(w.sealed(1, 1, 100*time.Millisecond), true, 101*time.Millisecond)
	if w.sealed(0, 1<<20, 101*time.Millisecond); !w.hasRoom() {
		t.Fatal("the others have no room")
	}
	if w.answered(stuck, false, time.Second); w.underWayBytes != 0 || w.aim() != shortestAim {
		t.Fatalf("after its failure: %+v", w)
	}
}

func TestWindowWaitsLongForABusyServerAndShortForALostOne(t *testing.T) {
	w := newSendWindow(windowBatch, 0)
	w.sealed(0, 1<<20, 0)
	if w.pass(time.Second); w.hasRoom() {
		t.Fatal("a busy server gets more")
	}
	w.mainIsAway(time.Second)
	if w.pass(time.Second); !w.hasRoom() {
		t.Fatal("a lost server holds the window")
	}
}

func TestWindowThatComesToALongQueueDoesNotTripleIt(t *testing.T) {
	w := newSendWindow(0, 0)
	if w.answered(w.sealed(0, 1_000_000, 0), true, time.Second); w.sizeBytes() > 1_100_000 {
		t.Fatalf("%d bytes", w.sizeBytes())
	}
}

func TestWindowHasRoomForSmallBatchesOfManyPartitions(t *testing.T) {
	w := newSendWindow(windowBatch, 0)
	for partition := range uint32(1000) {
		w.sealed(partition, 16<<10, 0)
	}
	if !w.hasRoom() {
		t.Fatal("it has none")
	}
}

func TestWindowHoldsBackOnlyASendThatMayWait(t *testing.T) {
	for name, c := range map[string]struct{ try, own, callback, lingers, cancels, held bool }{
		"Send": {held: true}, "TrySend": {try: true}, "SendAndWait": {own: true}, "in a callback": {callback: true},
		"behind a long linger": {lingers: true}, "cancelled meanwhile": {cancels: true},
	} {
		ctx, cancel := context.WithCancel(context.Background())
		options := ProducerOptions{BatchBytes: 1 << 10, BufferBytes: 1 << 20, MaxInFlightBatches: 1}
		var now time.Duration // goes on with each look at it; nothing is ever answered
		a := accumulator{
			options: &options, ready: func() {}, lingerOn: func() {}, window: newSendWindow(options.BatchBytes, 0),
			inCallback: func() bool { return c.callback },
			now: func() time.Duration {
				if c.cancels {
					cancel()
				}
				now += 4 * shortestAim
				return now
			},
		}
		a.grow(16, batch.Stamp{}, 0)
		if !c.lingers {
			a.window.sealed(0, 1<<20, 0)
		}
		for range 16 {
			if err := a.add(ctx, &OutMessage{Payload: make([]byte, 500)}, nil, c.own, !c.try); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if held := now >= a.window.patience(); held != c.held {
			t.Errorf("%s: held back: %v", name, held)
		}
		cancel()
	}
}

func TestWindowThatIsHalfFullMakesBatchesLargerUntilAnAnswer(t *testing.T) {
	options := ProducerOptions{BatchBytes: windowBatch, BufferBytes: 1 << 20, MaxInFlightBatches: 10}
	a := accumulator{
		options: &options, ready: func() {}, lingerOn: func() {}, window: newSendWindow(windowBatch, 0),
		now: func() time.Duration { return 0 },
	}
	a.grow(1, batch.Stamp{}, 0)
	for range 5 {
		if err := a.add(context.Background(), &OutMessage{Payload: make([]byte, windowBatch)}, nil, false, false); err != nil {
			t.Fatal(err)
		}
	}
	a.answered(&a.takeReady()[0], true, false)
	if next := a.takeReady(); len(next) != 1 || next[0].count != 3 {
		t.Fatalf("%d batches follow, not one with the last three messages", len(next))
	}
}

func TestANewProducerReachesTheServersRateWithinSecondsAtEveryRoundTrip(t *testing.T) {
	for _, far := range []time.Duration{time.Millisecond, 60 * time.Millisecond, 200 * time.Millisecond} {
		w := newSendWindow(windowBatch, 0)
		busy, _ := keepBusy(&w, 0, 5*time.Second, 1300*time.Microsecond, far)
		if busy < 0.8 || w.isDistant() != (far > time.Millisecond) {
			t.Errorf("round trip %v: the server was %.2f busy, and distant is %v", far, busy, w.isDistant())
		}
	}
}

func TestABatchForADistantServerGrowsToOneMiB(t *testing.T) {
	options := ProducerOptions{BatchBytes: windowBatch, BufferBytes: 8 << 20, MaxInFlightBatches: 1}
	a := accumulator{
		options: &options, ready: func() {}, lingerOn: func() {}, window: newSendWindow(windowBatch, 0),
		now: func() time.Duration { return time.Second },
	}
	a.grow(1, batch.Stamp{}, 0)
	a.window.answered(a.window.sealed(0, 1, 0), true, 60*time.Millisecond)
	for range 17 {
		if err := a.add(context.Background(), &OutMessage{Payload: make([]byte, windowBatch)}, nil, false, false); err != nil {
			t.Fatal(err)
		}
	}
	if ready := a.takeReady(); len(ready) != 2 || ready[1].count != 16 {
		t.Fatalf("got %d batches instead of one with 1 message and one with 16", len(ready))
	}
}
