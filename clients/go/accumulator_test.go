package andyx

import (
	"context"
	"testing"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
)

// newTestAccumulator returns an accumulator with two partitions and one batch in flight, and that batch.
func newTestAccumulator(t *testing.T, automatic bool) (*accumulator, *sealedBatch) {
	options := ProducerOptions{}
	if err := options.complete(); err != nil {
		t.Fatal(err)
	}
	a := &accumulator{
		options: &options, automatic: automatic, ready: func() {}, lingerOn: func() {},
		window: newSendWindow(options.BatchBytes, 0), now: func() time.Duration { return 0 },
	}
	a.grow(2, batch.Stamp{}, 0)
	addTo(t, a, 0, true)
	if a.lingerForWaiter() {
		t.Fatal("a waiting caller lingers although nothing is in flight")
	}
	a.sealAll()
	return a, &a.takeReady()[0]
}

func addTo(t *testing.T, a *accumulator, partition uint32, waits bool) {
	if err := a.add(context.Background(), &OutMessage{Partition: ToPartition(partition)}, nil, waits, false); err != nil {
		t.Fatal(err)
	}
}

func TestByDefaultMessagesWaitOnlyWhileBatchesAreInFlight(t *testing.T) {
	for _, endedBy := range []string{"acknowledgement", "timer"} {
		a, first := newTestAccumulator(t, true)
		for range 3 {
			if addTo(t, a, 1, true); !a.lingerForWaiter() {
				t.Fatal("a waiting caller does not share its batch")
			}
		}
		if linger := a.linger(); linger != 2*time.Millisecond {
			t.Errorf("the linger behind a batch is %v", linger)
		}
		if endedBy == "timer" {
			a.lingerIsOver()
		}
		a.answered(first, true, false)
		shared := a.takeReady()
		if len(shared) != 1 || shared[0].count != 3 {
			t.Fatalf("%s: got %+v, want one batch of 3 messages", endedBy, shared)
		}
		if a.answered(&shared[0], true, false); a.linger() != 0 {
			t.Errorf("%s: an idle producer lingers for %v", endedBy, a.linger())
		}
	}
}

func TestExplicitLingerOutlastsAnAcknowledgement(t *testing.T) {
	a, first := newTestAccumulator(t, false)
	if a.lingerForWaiter() {
		t.Error("a waiting caller lingers")
	}
	addTo(t, a, 1, false)
	a.answered(first, true, false)
	if sent := a.takeReady(); len(sent) != 0 || a.linger() == 0 {
		t.Errorf("%d batches were sent, and the linger is %v", len(sent), a.linger())
	}
}

func TestCallersThatAreAcknowledgedTogetherShareTheirNextBatch(t *testing.T) {
	const callers = 3
	a, first := newTestAccumulator(t, true)
	sendAndWait := func() {
		if err := a.add(context.Background(), &OutMessage{Partition: ToPartition(1)}, func(Delivered, error) {}, true, false); err != nil {
			t.Fatal(err)
		}
		if !a.lingerForWaiter() {
			t.Fatal("a caller does not wait for the others")
		}
	}
	for range callers {
		sendAndWait()
	}
	a.answered(first, true, false)
	a.answered(&a.takeReady()[0], true, false)

	for range callers - 1 {
		if a.waiterResumed() {
			t.Fatal("the linger ends before all callers have resumed")
		}
		sendAndWait()
	}
	if !a.waiterResumed() {
		t.Fatal("the last caller does not end the linger")
	}
	a.lingerIsOver()
	if shared := a.takeReady(); len(shared) != 1 || shared[0].count != callers-1 {
		t.Fatalf("got %+v, want one batch of %d messages", shared, callers-1)
	}
}
