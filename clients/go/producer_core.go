package andyx

import (
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// So often it is asked where the main is, for as long as it doesn't answer, in each Doubt.
const looksWhileDoubting = 4

// A partition forgets a producer after an idle day, and then cannot recognize a resent batch.
const renewAfterIdleMs = 20 * 3_600_000

type coreConfig struct {
	maxInFlight       int
	idempotent        bool
	deliveryTimeoutMs int64 // without progress
	doubtMs           int64 // without an answer to what is in flight
	backoff           backoff
	seed              random
}

// What the shell has to do, in this order.
type actionKind uint8

const (
	actSend     actionKind = iota
	actStored              // reply
	actAbsorbed            // all of it was stored before, by other batches
	actFailed              // err, with MaybeStored
	// Get a new identity, stamp all unresolved batches with it, from sequence 0, call reopened(). `flag`:
	// every batch before was stored or was not, so that the old identity may go on from the number of
	// those stored.
	actReopen
	// The partition's main may be another one: ask for metadata. `flag`: not the one that was asked, it
	// doesn't answer.
	actRefresh
)

type action struct {
	kind  actionKind
	flag  bool
	id    uint64
	reply wire.ProduceReply
	err   *Error
}

type entryState uint8

const (
	entryQueued entryState = iota
	entryInFlight
	entryDone
)

type coreEntry struct {
	state       entryState
	sentBefore  bool
	maybeStored bool
}

type identityState uint8

const (
	identityGood identityState = iota
	identityWanted
	identityAsked
)

// producerCore makes the decisions of a producer about one partition: what is sent when, what is sent
// again, what has failed. Pure: events in, actions out. Batches are known by number only; the shell
// (partitionSender) keeps their bytes.
//
// A batch that may be stored is only ever sent again with the same bytes, in order, and at most
// maxInFlight are unanswered, no more than the server remembers: so it finds duplicates. Where a batch is
// given up, its sequence number is missing for ever; the partition then goes on under a new identity
// (actReopen). Batches that may be stored under the old one fail instead of moving over.
type producerCore struct {
	config   coreConfig
	entries  []coreEntry
	firstID  uint64
	inFlight int
	up       bool
	epoch    uint32
	hold     bool // something is to be sent again: first let everything in flight be answered
	identity identityState
	unsure   bool // what the partition has seen of the present identity
	random   random

	notBefore    int64
	lastProgress int64
	doubtAt      int64 // while something is in flight
	failures     int   // in a row
	resent       uint64
	lastError    *Error
	dead         *Error
	actions      []action
}

func newProducerCore(config coreConfig) *producerCore {
	return &producerCore{config: config, random: config.seed, lastError: fail(ErrTimedOut, "no response")}
}

func (c *producerCore) act(a action) { c.actions = append(c.actions, a) }

func (c *producerCore) find(id uint64) *coreEntry {
	if id < c.firstID || id-c.firstID >= uint64(len(c.entries)) {
		return nil
	}
	return &c.entries[id-c.firstID]
}

// The next batch; ids count up from 0.
func (c *producerCore) add(now int64) {
	if c.dead != nil {
		c.act(action{kind: actFailed, id: c.firstID, err: c.dead})
		c.firstID++
		return
	}
	if len(c.entries) == 0 {
		if c.firstID > 0 && now >= c.lastProgress+renewAfterIdleMs {
			c.wantReopen()
		}
		c.lastProgress = now
	}
	c.entries = append(c.entries, coreEntry{})
	c.pump(now)
}

func (c *producerCore) linkUp(epoch uint32, now int64) {
	c.up = true
	c.epoch = max(c.epoch, epoch)
	c.pump(now)
}

func (c *producerCore) linkDown(reason *Error, now int64) {
	c.up = false
	c.lastError = reason
	for i := range c.entries {
		entry := &c.entries[i]
		if entry.state != entryInFlight {
			continue
		}
		if c.config.idempotent {
			entry.maybeStored = true
			c.sendAgain(entry)
		} else {
			c.fail(c.firstID+uint64(i), reason, true)
		}
	}
	c.dropResolved()
	c.pump(now)
}

// What the server said of a batch that was sent since the last linkUp; other answers are the shell's to
// drop. Exactly one of the last three is set: stored, refused, or some of its messages were removed
// because they can't be stored; `all` of them, or else it is sent again without them.
func (c *producerCore) answered(id uint64, stored *wire.ProduceReply, refused *Error, removed *removal, now int64) {
	entry := c.find(id)
	if entry == nil || entry.state != entryInFlight {
		return
	}
	c.doubtAt = now + c.config.doubtMs
	switch {
	case stored != nil:
		c.stored(id, *stored, now)
	case removed != nil:
		c.repeated(id, removed.all, now)
	default:
		c.refused(id, refused, now)
	}
	c.dropResolved()
	c.pump(now)
}

type removal struct{ all bool }

func (c *producerCore) stored(id uint64, reply wire.ProduceReply, now int64) {
	entry := c.find(id)
	if reply.MainEpoch != 0 && reply.MainEpoch < c.epoch {
		// From a main that has been replaced: what it stored may be gone.
		if c.config.idempotent {
			entry.maybeStored = true
			c.sendAgain(entry)
			c.backOff(now, 0)
		} else {
			c.fail(id, fail(ErrNotMain, "the response came from a main that has been replaced"), true)
		}
		c.act(action{kind: actRefresh})
		return
	}
	c.epoch = max(c.epoch, reply.MainEpoch)
	entry.state = entryDone
	c.inFlight--
	c.failures = 0
	c.lastProgress = now
	c.act(action{kind: actStored, id: id, reply: reply})
}

// The partition looked at the messages of this batch, so its sequence was the next one: neither it nor a
// batch after it is stored.
func (c *producerCore) repeated(id uint64, all bool, now int64) {
	if c.config.idempotent {
		for i := id - c.firstID; i < uint64(len(c.entries)); i++ {
			c.entries[i].maybeStored = false
		}
	}
	entry := c.find(id)
	c.failures = 0
	c.lastProgress = now
	if !all {
		c.sendAgain(entry)
		return
	}
	entry.state = entryDone
	c.inFlight--
	c.act(action{kind: actAbsorbed, id: id})
	c.wantReopen() // its sequence was not used
}

func (c *producerCore) refused(id uint64, refusal *Error, now int64) {
	entry := c.find(id)
	// A gap because of an earlier batch that waits to be sent again is filled by that, and no reason.
	// If that batch is the producer's first, the partition reports an unknown producer instead.
	gapOfOurs := (refusal.Code == ErrOutOfSequence || refusal.Code == ErrUnknownProducer) && id != c.firstID
	if !gapOfOurs {
		c.lastError = refusal
	}
	switch refusal.Code {
	case ErrDuplicateUnknown:
		c.stored(id, wire.ProduceReply{BaseOffset: NoOffset}, now)
		return
	case ErrProducerFenced:
		c.giveUp(refusal, true)
		return
	case ErrUnknownProducer, ErrSequenceReused, ErrOutOfSequence:
		if !c.config.idempotent {
			break
		}
		c.sendAgain(entry)
		if !gapOfOurs && c.identity == identityGood {
			c.unsure = true
			c.wantReopen()
			c.backOff(now, 0)
		}
		return
	case ErrAcknowledgedLost:
		entry.maybeStored = false // a log that lacks an earlier batch lacks this one too
	case ErrUnknownTopic, ErrUnknownPartition:
		// This node may not have heard of it yet. Metadata says whether it is gone.
		c.tryLater(entry, refusal, now)
		return
	}
	if refusal.Retriable && (c.config.idempotent || !refusal.MaybeStored) {
		entry.maybeStored = entry.maybeStored || refusal.MaybeStored
		c.tryLater(entry, refusal, now)
		return
	}
	c.fail(id, refusal, refusal.MaybeStored)
	c.lastProgress = now
	c.wantReopen()
}

// What was in flight together and is refused together is one failure. Whoever can't store may have been
// replaced, except when there is just too much to do.
func (c *producerCore) tryLater(entry *coreEntry, refusal *Error, now int64) {
	if refusal.Code != ErrOverloaded {
		c.act(action{kind: actRefresh})
	}
	counted := c.hold
	c.sendAgain(entry)
	if !counted {
		c.backOff(now, refusal.RetryAfter.Milliseconds())
	}
}

func (c *producerCore) sendAgain(entry *coreEntry) {
	entry.state = entryQueued
	c.inFlight--
	c.hold = true
}

func (c *producerCore) fail(id uint64, reason *Error, maybeStored bool) {
	entry := c.find(id)
	if entry.state == entryInFlight {
		c.inFlight--
	}
	entry.state = entryDone
	maybeStored = maybeStored || entry.maybeStored
	c.unsure = c.unsure || maybeStored
	c.act(action{kind: actFailed, id: id, err: reason.ofMessage(maybeStored)})
}

func (c *producerCore) wantReopen() {
	if c.config.idempotent {
		c.identity = identityWanted
	}
}

func (c *producerCore) askForIdentity() {
	for i := range c.entries {
		if c.entries[i].state == entryQueued && c.entries[i].maybeStored {
			c.fail(c.firstID+uint64(i), c.lastError, true)
		}
	}
	c.dropResolved()
	if len(c.entries) == 0 { // asked when there is something to send
		return
	}
	c.identity = identityAsked
	c.act(action{kind: actReopen, flag: !c.unsure})
}

// Between actReopen and reopened(). An identity that comes at another time (its batches were given up
// meanwhile, or a second one was answered first) is not stamped on anything: what is in flight would be
// sent again under another sequence, and stored twice.
func (c *producerCore) awaitsIdentity() bool { return c.identity == identityAsked }

func (c *producerCore) reopened(now int64) {
	if c.identity == identityAsked {
		c.identity = identityGood
		c.unsure = false
		c.pump(now)
	}
}

func (c *producerCore) reopenFailed(reason *Error, now int64) {
	if c.identity != identityAsked {
		return
	}
	c.identity = identityWanted
	c.lastError = reason
	if reason.Code == ErrDiskFull {
		c.giveUp(reason, false)
		return
	}
	c.backOff(now, 0)
}

// What is under way is late, and not lost.
func (c *producerCore) waitLonger(now int64) {
	c.lastProgress = now
	c.doubtAt = now + c.config.doubtMs
}

func (c *producerCore) tick(now int64) {
	if len(c.entries) > 0 && now >= c.lastProgress+c.config.deliveryTimeoutMs {
		// A server that answers all the time, and has no room, is no matter of time.
		code := ErrTimedOut
		if c.lastError.Code == ErrDiskFull {
			code = ErrDiskFull
		}
		c.giveUp(fail(code, "the message was not acknowledged within %d ms; last error: %s: %s", c.config.deliveryTimeoutMs,
			c.lastError.Code.Error(), c.lastError.Message), false)
		return
	}
	if c.inFlight > 0 && now >= c.doubtAt {
		c.doubtAt = now + max(c.config.doubtMs/looksWhileDoubting, 1)
		c.act(action{kind: actRefresh, flag: true})
	}
	c.pump(now)
}

// Everything unresolved fails; `forGood`: also what comes later.
func (c *producerCore) giveUp(reason *Error, forGood bool) {
	for i := range c.entries {
		if c.entries[i].state != entryDone {
			c.fail(c.firstID+uint64(i), reason, c.entries[i].state == entryInFlight)
		}
	}
	// Under way or not, an answer to actReopen no longer fits: the numbers start anew with the next batch.
	if len(c.entries) > 0 {
		c.wantReopen()
	}
	c.dropResolved()
	if forGood {
		c.dead = reason
	}
}

func (c *producerCore) pump(now int64) {
	if c.inFlight == 0 {
		c.hold = false
	}
	if !c.up || c.hold || len(c.entries) == 0 || now < c.notBefore {
		return
	}
	if c.identity == identityWanted && c.inFlight == 0 {
		c.askForIdentity()
	}
	if c.identity != identityGood {
		return
	}
	for i := 0; i < len(c.entries) && c.inFlight < c.config.maxInFlight; i++ {
		entry := &c.entries[i]
		if entry.state != entryQueued {
			continue
		}
		entry.state = entryInFlight
		if c.inFlight == 0 {
			c.doubtAt = now + c.config.doubtMs
		}
		if entry.sentBefore {
			c.resent++
		}
		entry.sentBefore = true
		c.inFlight++
		c.act(action{kind: actSend, id: c.firstID + uint64(i)})
	}
}

func (c *producerCore) backOff(now, atLeastMs int64) {
	c.failures++
	c.notBefore = now + max(c.config.backoff.after(c.failures, &c.random), min(atLeastMs, c.config.backoff.maxMs))
}

func (c *producerCore) dropResolved() {
	for len(c.entries) > 0 && c.entries[0].state == entryDone {
		c.entries = dropFirst(c.entries)
		c.firstID++
	}
}

func (c *producerCore) takeActions() []action {
	actions := c.actions
	c.actions = nil
	return actions
}

// When tick() has something to do; 0: not at all.
func (c *producerCore) wakeAt() int64 {
	if len(c.entries) == 0 {
		return 0
	}
	deadline := c.lastProgress + c.config.deliveryTimeoutMs
	if c.inFlight > 0 {
		return min(deadline, c.doubtAt)
	}
	if c.up && !c.hold && c.identity != identityAsked {
		return min(deadline, c.notBefore)
	}
	return deadline
}
