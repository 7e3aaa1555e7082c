package andyx

import (
	"fmt"
	"math/rand"
	"strings"
	"testing"

	"github.com/andyx/andyx/clients/go/internal/testseed"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// simulatedMain keeps to the rules of docs/protocol.md for idempotent producers.
type simulatedMain struct {
	next   map[uint64]uint64 // sequence, by identity
	stored []string          // contents
	seen   map[string]bool   // identity and sequence
}

func (m *simulatedMain) produce(identity, sequence uint64, content string) (*wire.ProduceReply, *Error) {
	key := fmt.Sprint(identity, " ", sequence)
	if m.seen[key] {
		return &wire.ProduceReply{Duplicate: true}, nil
	}
	if sequence != m.next[identity] {
		return nil, fail(ErrOutOfSequence, "%d is missing", m.next[identity])
	}
	m.next[identity]++
	m.seen[key] = true
	m.stored = append(m.stored, content)
	return &wire.ProduceReply{BaseOffset: uint64(len(m.stored) - 1)}, nil
}

// Connections break at any time, requests and answers get lost, the server is overloaded: whatever happens,
// everything is stored once and in order.
func TestBatchesAreStoredOnceAndInOrder(t *testing.T) {
	first := testseed.Get(t)
	for seed := first; seed < first+300; seed++ {
		simulate(t, seed)
	}
}

func simulate(t *testing.T, seed int64) {
	random := rand.New(rand.NewSource(seed))
	core := newProducerCore(coreConfig{
		maxInFlight: 1 + random.Intn(10), idempotent: true, deliveryTimeoutMs: 1 << 40, doubtMs: 1000, backoff: backoff{1, 20}, seed: 1,
	})
	main := simulatedMain{next: map[uint64]uint64{}, seen: map[string]bool{}}
	type request struct {
		id, sequence uint64
	}
	const batches = 200
	sequences := map[uint64]uint64{} // of each batch, as it was stamped first
	var toServer []request
	var answers []func()
	told, now := 0, int64(0)
	added := uint64(0)
	core.linkUp(0, now)
	for step := 0; told < batches; step++ {
		if step > 1_000_000 {
			t.Fatalf("seed %d: %d of %d after so many steps", seed, told, batches)
		}
		now += int64(random.Intn(3))
		switch random.Intn(12) {
		case 0:
			if added < batches {
				sequences[added] = added
				added++
				core.add(now)
			}
		case 1:
			if random.Intn(5) == 0 { // what was sent may still arrive, or not; no answer does
				toServer = toServer[:random.Intn(len(toServer)+1)]
				answers = nil
				core.linkDown(fail(ErrConnectionLost, "cut"), now)
				for _, late := range toServer {
					_, _ = main.produce(0, late.sequence, fmt.Sprint(late.id))
				}
				toServer = nil
			}
		case 2, 3:
			if !core.up {
				core.linkUp(0, now)
			}
		case 4, 5, 6, 7:
			if len(toServer) > 0 {
				one := toServer[0]
				toServer = toServer[1:]
				var reply *wire.ProduceReply
				refusal := fail(ErrOverloaded, "too much to do")
				if random.Intn(10) > 0 {
					reply, refusal = main.produce(0, one.sequence, fmt.Sprint(one.id))
				}
				answers = append(answers, func() { core.answered(one.id, reply, refusal, nil, now) })
			}
		case 8, 9, 10:
			if len(answers) > 0 {
				answers[0]()
				answers = answers[1:]
			}
		default:
			core.tick(now)
		}
		for _, a := range core.takeActions() {
			switch a.kind {
			case actSend:
				toServer = append(toServer, request{a.id, sequences[a.id]})
			case actStored:
				told++
			case actFailed:
				t.Fatalf("seed %d: batch %d failed: %v", seed, a.id, a.err)
			case actReopen:
				t.Fatalf("seed %d: another identity was asked for", seed)
			}
		}
	}
	if len(main.stored) != batches {
		t.Fatalf("seed %d: %d are stored", seed, len(main.stored))
	}
	for i, content := range main.stored {
		if content != fmt.Sprint(i) {
			t.Fatalf("seed %d: %s is stored at %d", seed, content, i)
		}
	}
}

func newTestCore() *producerCore {
	core := newProducerCore(coreConfig{maxInFlight: 2, idempotent: true, deliveryTimeoutMs: 1000, doubtMs: 100, backoff: backoff{1, 1}, seed: 1})
	core.linkUp(1, 0)
	return core
}

func kinds(actions []action) (out []actionKind) {
	for _, a := range actions {
		out = append(out, a.kind)
	}
	return out
}

func TestWhatIsGivenUpMayBeStored(t *testing.T) {
	core := newTestCore()
	for i := 0; i < 3; i++ {
		core.add(0)
	}
	core.takeActions()
	core.tick(1000)
	actions := core.takeActions()
	if len(actions) != 3 {
		t.Fatal(kinds(actions))
	}
	for i, a := range actions {
		if a.kind != actFailed || a.err.Code != ErrTimedOut || a.err.MaybeStored != (i < 2) {
			t.Errorf("%d: %+v", i, a)
		}
		if strings.Contains(a.err.Remedy, "may be stored") != a.err.MaybeStored || strings.Contains(a.err.Remedy, "bytes") {
			t.Errorf("%d: %s", i, a.err.Remedy)
		}
	}
	// The sequence of what was given up is missing: the next batch needs another identity.
	core.add(1001)
	if actions := core.takeActions(); len(actions) != 1 || actions[0].kind != actReopen || actions[0].flag {
		t.Errorf("%+v", actions)
	}
	core.reopened(1002)
	if actions := core.takeActions(); len(actions) != 1 || actions[0].kind != actSend {
		t.Errorf("%+v", actions)
	}
}

func TestWhatWasSentBeforeALossMayBeStored(t *testing.T) {
	core := newTestCore()
	core.add(0)
	core.takeActions()
	core.linkDown(fail(ErrConnectionLost, "cut"), 0)
	core.add(0)
	core.giveUp(fail(ErrShuttingDown, "closed"), true)
	actions := core.takeActions()
	if len(actions) != 2 || !actions[0].err.MaybeStored || actions[1].err.MaybeStored {
		t.Errorf("%+v", actions)
	}
}

func TestAnswersOfAnEarlierMainDontCount(t *testing.T) {
	core := newTestCore()
	core.linkUp(7, 0)
	core.add(0)
	core.takeActions()
	core.answered(0, &wire.ProduceReply{MainEpoch: 6}, nil, nil, 0)
	if got := kinds(core.takeActions()); len(got) != 1 || got[0] != actRefresh {
		t.Errorf("%v", got)
	}
	core.tick(5)
	if got := kinds(core.takeActions()); len(got) != 1 || got[0] != actSend {
		t.Errorf("%v", got)
	}
}

func TestAFencedProducerStops(t *testing.T) {
	core := newTestCore()
	core.add(0)
	core.takeActions()
	core.answered(0, nil, fail(ErrProducerFenced, "another one"), nil, 0)
	core.add(0)
	actions := core.takeActions()
	if len(actions) != 2 || actions[0].kind != actFailed || actions[1].kind != actFailed || actions[1].err.Code != ErrProducerFenced {
		t.Errorf("%+v", actions)
	}
}

func TestAnIdleProducerRenewsItsIDBeforeThePartitionForgetsIt(t *testing.T) {
	const hourMs = 3_600_000
	core := newProducerCore(coreConfig{maxInFlight: 1, idempotent: true, deliveryTimeoutMs: 1000, doubtMs: 1000})
	core.linkUp(0, 0)
	for id, hour := range []int64{100, 119, 142} {
		core.add(hour * hourMs)
		if renews := core.awaitsIdentity(); renews != (hour == 142) {
			t.Fatalf("hour %d: renews is %v", hour, renews)
		}
		core.answered(uint64(id), &wire.ProduceReply{}, nil, nil, hour*hourMs)
	}
}
