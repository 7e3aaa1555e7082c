package andyx

import (
	"bytes"
	"slices"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

type unansweredBatch struct {
	sealedBatch
	resent   bool
	answered bool // and waits for an earlier one to be
}

// partitionSender sends the batches of one partition to its main until each of them is stored or has
// failed: the shell of a producerCore. On the client's loop.
type partitionSender struct {
	producer  *producerImpl
	partition uint32

	core    *producerCore
	batches []unansweredBatch // the first one has number firstID
	firstID uint64
	taken   int         // the last ones, which the core doesn't know yet
	stamp   batch.Stamp // of the first batch that is not stored
	resent  uint64      // as the core counts, already in the statistics

	topicID    uint32
	acked      wire.Acked // the main checks that its log still holds this
	route      route
	node       uint32 // that link leads to
	link       *link
	generation uint64 // of link: answers from an earlier one are dropped
	stopped    bool
}

func newPartitionSender(p *producerImpl, partition uint32) *partitionSender {
	return &partitionSender{
		producer: p, partition: partition, stamp: p.identity, topicID: p.topicID,
		core: newProducerCore(coreConfig{
			maxInFlight: p.options.MaxInFlightBatches, idempotent: p.options.idempotent(),
			deliveryTimeoutMs: p.options.DeliveryTimeout.Milliseconds(), doubtMs: p.core.options.Doubt.Milliseconds(),
			backoff: p.core.backoff, seed: random(p.core.random.next()),
		}),
	}
}

// Batches that were sealed together are all taken before any is begun with: the first one may bring a new
// identity, which is for the others as well.
func (s *partitionSender) take(b sealedBatch) {
	s.batches = append(s.batches, unansweredBatch{sealedBatch: b})
	s.taken++
}

func (s *partitionSender) beginTaken() {
	for s.taken > 0 {
		s.taken--
		s.core.add(s.now())
		s.run()
	}
}

func (s *partitionSender) now() int64 { return s.producer.core.loop.now() }

func (s *partitionSender) tick(now int64) {
	if wake := s.core.wakeAt(); wake != 0 && wake <= now {
		s.core.tick(now)
	}
	s.run()
}

// Everything unanswered fails; `forGood`: also what comes later.
func (s *partitionSender) giveUp(reason *Error, forGood bool) {
	s.core.giveUp(reason, forGood)
	s.run()
}

func (s *partitionSender) run() {
	for actions := s.core.takeActions(); len(actions) > 0; actions = s.core.takeActions() {
		for i := range actions {
			s.act(&actions[i])
		}
	}
	if !s.isUp() && s.hasUnanswered() {
		s.producer.accumulator.mainIsAway()
	}
	if wake := s.core.wakeAt(); wake != 0 && !s.stopped {
		s.producer.wakeAt(wake)
	}
}

func (s *partitionSender) act(a *action) {
	switch a.kind {
	case actSend:
		s.send(a.id)
	case actStored:
		s.stamp.Sequence++
		delivered := Delivered{Partition: s.partition, Offset: a.reply.BaseOffset, AppendTimeUs: a.reply.AppendTimeUs, Copies: uint32(a.reply.Copies)}
		if s.producer.options.Acks == AcksNone {
			delivered.Offset = NoOffset
		}
		s.answered(a.id, delivered, nil)
	case actAbsorbed: // remove() has told of its messages
		s.answered(a.id, Delivered{Partition: s.partition}, nil)
	case actFailed:
		s.answered(a.id, Delivered{}, a.err)
	case actReopen:
		s.producer.renewIdentity(s, a.flag)
	case actRefresh:
		if a.flag {
			s.producer.refresh(s.link)
		} else {
			s.producer.refresh(nil)
		}
	}
}

// ---- Batches and their answers ----

func (s *partitionSender) send(id uint64) {
	if s.stopped || s.link == nil {
		return
	}
	unanswered := &s.batches[id-s.firstID]
	// It was filled before a node said that it takes less.
	if most := s.link.hello.MaxFrameBytes; most > 0 && len(unanswered.bytes)+wire.ProduceBytes > int(most) {
		refused := fail(ErrFrameTooLarge, "the batch has %d bytes, but the frame limit of %s is %d", len(unanswered.bytes), s.link.address, most)
		s.core.answered(id, nil, refused, nil, s.now())
		return
	}
	generation, topicID, count := s.generation, s.topicID, unanswered.count
	s.link.produce(s.topicID, s.partition, s.route.epoch(), s.producer.options.Acks.number(), s.acked, unanswered.bytes,
		func(body any, err *Error) {
			if !s.stopped && s.generation == generation {
				if s.topicID == topicID {
					s.trackAcknowledgement(count, body, err)
				}
				s.replied(id, body, err)
			}
		})
}

// trackAcknowledgement updates the newest acknowledgement from the response to a batch of count messages.
// A loss is reported once: later batches continue without the acknowledgement.
func (s *partitionSender) trackAcknowledgement(count uint32, body any, err *Error) {
	if err != nil && err.Code == ErrAcknowledgedLost {
		s.acked = wire.Acked{}
	}
	stored, ok := body.(*wire.ProduceReply)
	if !ok || stored.BaseOffset == NoOffset || stored.MainEpoch < max(s.core.epoch, 1) {
		return
	}
	if end := stored.BaseOffset + uint64(count); end > s.acked.End {
		first := stored.BaseOffset
		if s.acked.Epoch == stored.MainEpoch && s.acked.Span != 0 {
			first = s.acked.End - s.acked.Span
		} else if stored.Duplicate {
			first = end
		}
		s.acked = wire.Acked{Epoch: stored.MainEpoch, End: end, Span: end - first}
	}
}

func (s *partitionSender) replied(id uint64, body any, err *Error) {
	switch {
	case err == nil:
		if stored, ok := body.(*wire.ProduceReply); ok {
			s.route.served(s.node, stored.MainEpoch)
			s.core.answered(id, stored, nil, nil, s.now())
		} else {
			s.core.answered(id, nil, fail(ErrInternal, "unexpected response to a produce request").unsure(), nil, s.now())
		}
	case err.Code == ErrProducerFenced:
		s.producer.failForGood(err)
	case err.Code == ErrConnectionLost: // linkDown() follows
	default:
		s.refused(id, err)
	}
	s.run()
	if !s.stopped {
		s.followRoute()
	}
}

func (s *partitionSender) refused(id uint64, err *Error) {
	// One that was given up meanwhile has no messages to tell of any more.
	if id >= s.firstID && !s.batches[id-s.firstID].answered {
		b := &s.batches[id-s.firstID]
		if err.Code == ErrDuplicateMessage && len(err.duplicates) > 0 {
			outcomes := map[uint32]outcome{}
			for _, one := range err.duplicates {
				outcomes[one.Index] = outcome{delivered: Delivered{Partition: s.partition, Offset: one.Offset, Duplicate: true}}
			}
			s.core.answered(id, nil, nil, s.remove(b, outcomes), s.now())
			return
		}
		if err.Code == ErrMessageTooLarge && err.limitBytes > 0 {
			s.core.answered(id, nil, nil, s.remove(b, tooLarge(b.bytes, err)), s.now())
			return
		}
		if err.Code == ErrBadArgument && len(err.duplicates) > 0 { // The list has the invalid messages.
			outcomes := map[uint32]outcome{}
			for _, one := range err.duplicates {
				outcomes[one.Index] = outcome{err: err}
			}
			s.core.answered(id, nil, nil, s.remove(b, outcomes), s.now())
			return
		}
	}
	if err.Code == ErrNotMain {
		s.route.redirected(s.node, err.node)
	}
	s.core.answered(id, nil, err, nil, s.now())
}

type outcome struct {
	delivered Delivered
	err       *Error
}

func readBuilt(bytes []byte) batch.Reader {
	reader, err := batch.Open(bytes)
	if err != nil {
		panic("andyx: cannot decode a batch that this client encoded: " + err.Error())
	}
	return reader
}

// The limit of the topic was lowered since the batch was sealed.
func tooLarge(bytes []byte, refusal *Error) map[uint32]outcome {
	reader := readBuilt(bytes)
	outcomes := map[uint32]outcome{}
	var decoded batch.Decoded
	for i := uint32(0); i < reader.Count; i++ {
		if err := reader.Read(i, &decoded); err != nil {
			panic(err) // likewise
		}
		record := recordOf(&decoded)
		if size := record.SizeBytes(); uint64(size) > refusal.limitBytes {
			outcomes[i] = outcome{err: fail(ErrMessageTooLarge, "the message has %d bytes, but the topic's limit is %d", size, refusal.limitBytes)}
		}
	}
	if len(outcomes) == 0 { // its limit is another than it says
		for i := uint32(0); i < reader.Count; i++ {
			outcomes[i] = outcome{err: refusal}
		}
	}
	return outcomes
}

func recordOf(d *batch.Decoded) batch.Record {
	return batch.Record{Key: d.Key, Payload: d.Payload, Headers: d.Headers, TimeUs: d.TimeUs, DeliverAtUs: d.DeliverAtUs, MessageIDHash: d.MessageIDHash}
}

// The callbacks of these messages are called, and the batch goes on without them, under the same stamp.
func (s *partitionSender) remove(b *unansweredBatch, outcomes map[uint32]outcome) *removal {
	const gone = ^uint32(0)
	reader := readBuilt(b.bytes)
	builder := batch.Builder{Compression: batch.Compression(s.producer.options.Compression)}
	after := make([]uint32, reader.Count) // where the messages are in the new batch
	ids := map[uint64]uint32{}
	var decoded batch.Decoded
	for i := range after {
		if err := reader.Read(uint32(i), &decoded); err != nil {
			panic(err) // it was built here
		}
		if _, removed := outcomes[uint32(i)]; removed {
			after[i] = gone
			// A message that repeats one of its own batch is where that one is.
			if first, ok := ids[decoded.MessageIDHash]; ok {
				after[i] = first
			}
			continue
		}
		after[i] = uint32(builder.Count())
		if decoded.MessageIDHash != 0 {
			ids[decoded.MessageIDHash] = after[i]
		}
		record := recordOf(&decoded)
		if err := builder.Add(&record); err != nil {
			panic(err) // there is less than before
		}
	}
	told := BatchOutcome{Partition: s.partition, Count: reader.Count - uint32(builder.Count()), FirstTimeUs: b.firstTimeUs, BaseOffset: NoOffset}
	for i := range after {
		if one, removed := outcomes[uint32(i)]; removed {
			told.Err = one.err
			break
		}
	}
	b.count = uint32(builder.Count())
	b.bytes = nil
	b.resent = true // the old bytes may still be written
	if b.count > 0 {
		b.bytes = builder.Build(reader.Stamp, nil)
	}
	var kept, removed []promise
	for _, one := range b.promises {
		if after[one.index] == gone {
			removed = append(removed, one)
		} else {
			kept = append(kept, promise{after[one.index], one.own, one.done})
		}
	}
	b.promises = kept
	s.producer.accumulator.removed(removed)
	s.producer.complete(completion{outcome: told, promises: removed, removed: outcomes})
	return &removal{all: b.count == 0}
}

func (s *partitionSender) answered(id uint64, delivered Delivered, err *Error) {
	unanswered := &s.batches[id-s.firstID]
	b := unanswered.sealedBatch
	reusable := err == nil && !unanswered.resent
	unanswered.sealedBatch = sealedBatch{}
	unanswered.answered = true
	inOrder := uint64(0)
	for len(s.batches) > 0 && s.batches[0].answered {
		s.batches = dropFirst(s.batches)
		s.firstID++
		inOrder++
	}
	told := BatchOutcome{Partition: s.partition, Count: b.count, SizeBytes: len(b.bytes), FirstTimeUs: b.firstTimeUs, BaseOffset: NoOffset, Err: err}
	if err == nil {
		told.BaseOffset, told.AppendTimeUs, told.Copies = delivered.Offset, delivered.AppendTimeUs, delivered.Copies
	}
	if reusable {
		s.producer.accumulator.recycle(b.bytes)
	}
	resent := s.core.resent - s.resent
	s.resent = s.core.resent
	s.producer.batchAnswered(&b, completion{outcome: told, promises: b.promises, delivered: delivered, charged: b.charged, inOrder: inOrder, resent: resent})
}

// ---- The identity ----

func (s *partitionSender) renewed(identity batch.Stamp, err *Error) {
	if !s.core.awaitsIdentity() {
		return
	}
	if err != nil {
		s.core.reopenFailed(err, s.now())
		s.run()
		return
	}
	s.stamp = identity
	next := identity
	for i := range s.batches {
		one := &s.batches[i]
		if one.answered {
			continue
		}
		if one.bytes != nil {
			one.bytes = bytes.Clone(one.bytes) // a link may still write the others
			batch.Restamp(one.bytes, next)
		}
		next.Sequence++
	}
	s.producer.accumulator.restamp(s.partition, next)
	s.core.reopened(s.now())
	s.run()
}

// ---- The main ----

// The topic was made anew: what is known of its mains is outdated.
func (s *partitionSender) beginTopic(id uint32) {
	s.topicID = id
	s.route = route{}
	s.core.epoch = 0
	s.acked = wire.Acked{}
}

// Sends to where the main is now, if that is connected.
func (s *partitionSender) followRoute() {
	now := s.now()
	node := s.route.node()
	l := s.producer.core.cluster.linkTo(node)
	// Behind a front door another main has the same link.
	if l != s.link || node != s.node {
		// What is in flight counts as maybe stored from here on; who may not repeat it waits for the answers.
		answersCome := s.link != nil && s.core.up && s.core.inFlight > 0
		if answersCome && !s.producer.options.idempotent() {
			return
		}
		s.leaveLink(fail(ErrNotMain, "the main has moved"), now)
		s.link = l
		if l != nil {
			s.producer.links.add(l)
		}
	}
	s.node = node
	if l != nil && l.up() && s.producer.maySend() {
		s.core.linkUp(s.route.epoch(), now)
	}
	s.run()
}

func (s *partitionSender) leaveLink(reason *Error, now int64) {
	s.generation++
	for i := range s.batches {
		s.batches[i].resent = true // what was given to the link may still be written
	}
	s.core.linkDown(reason, now)
}

func (s *partitionSender) linkDown(reason *Error) {
	s.leaveLink(reason, s.now())
	s.route.unreachable(s.node)
	s.followRoute()
}

func (s *partitionSender) isUp() bool          { return s.core.up }
func (s *partitionSender) hasUnanswered() bool { return len(s.core.entries) > 0 }

func usesLink(senders []*partitionSender, l *link) bool {
	return slices.ContainsFunc(senders, func(s *partitionSender) bool { return s.link == l })
}

// dropFirst removes the first element of a queue. A queue that becomes empty keeps its capacity, so that sending
// one message at a time does not allocate a new one for each.
func dropFirst[T any](queue []T) []T {
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}
