package andyx

import (
	"math"
	"sort"
	"time"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

const (
	mostUnconfirmed = 4 // requests with answers, of each stream; more answers gather meanwhile
	answerRetryMs   = 50
)

// stream is what a consumer has of one partition: what the server pushes goes into the receive buffer;
// credit and answers go back. On the client's loop.
type stream struct {
	consumer  *consumerImpl
	partition uint32
	epoch     uint64 // of the partition
	link      *link
	node      uint32 // that the link leads to
	id        uint32

	isOpen bool // the server has confirmed it
	streamRules
	claims       []wire.Claim // of the StreamOpen, until its reply
	adaptive     bool         // the server adapts the prefetch
	heldCredit   credit       // granted when the answers from the previous stream have been sent
	retiring     bool
	ended        bool // responses in flight are dropped
	nextAnswer   uint64
	unconfirmed  map[uint64]answerGroup
	plainAnswers int    // those of unconfirmed without outputs
	retry        *timer // to send again what was refused for now
}

// ---- Opening and ending ----

func (c *consumerImpl) openStream(partition uint32, epoch uint64, l *link) {
	c.core.nextStream++
	s := &stream{
		consumer: c, partition: partition, epoch: epoch, link: l, node: c.routes[partition].node(), id: c.core.nextStream,
		unconfirmed: map[uint64]answerGroup{}, retry: c.core.loop.timer(),
	}
	c.streams[partition] = s
	l.streams[s.id] = s
	each := c.buffer.each // written on the loop only
	if c.buffer.mustAnswerFirst(partition) {
		s.heldCredit, each = each, credit{}
	}
	if c.buffer.isDraining() {
		each = credit{}
	}
	session := uint64(0)
	if c.buffer.kind == SubscriptionQueue {
		session = c.attachment.session
	}
	s.claims, s.takesClaims = c.buffer.claims(partition)
	const inherit = true
	ownAckLimit := uint32(min(max(c.options.MaxUnconfirmedAcks, 0), math.MaxInt32))
	s.adaptive = c.buffer.kind == SubscriptionQueue && c.options.CreditMessages == 0
	request := wire.Ask(protocol.BodyStreamOpen, c.topicID, partition, c.attachment.subscriptionID, epoch, s.id,
		each.bytes, each.messages, uint32(c.options.AckTimeout.Milliseconds()), c.options.MaxDeliveries,
		inherit, c.options.MaxUnconfirmedAcks >= 0, s.adaptive, ownAckLimit, session, c.buffer.worker != nil, wire.Claims(s.claims),
		c.buffer.worker != nil)
	leaseUntil, sentAt := c.attachment.leaseFromNow(), c.buffer.now()
	l.call(request, func(body any, err *Error) {
		if !s.ended {
			s.opened(body, err, leaseUntil, sentAt)
		}
	})
}

func (s *stream) opened(body any, err *Error, leaseUntil, sentAt time.Duration) {
	reply, err := expect[*wire.StreamOpenReply](body, err)
	if err != nil {
		s.reportIfPaused(err)
		s.endedByServer(err, err.Code == ErrUnknownPartition, err.Retriable || err.Code == ErrConnectionLost)
		return
	}
	if s.consumer.buffer.worker != nil && !reply.TakesClaims {
		s.consumer.end(fail(ErrSubscriptionConflict, "the server did not accept the worker's session").
			withRemedy("Check that the subscription is a queue, and that it has not reached its limit of consumers."))
		return
	}
	expectedClaims := s.takesClaims
	s.isOpen = true
	s.streamRules = streamRules{
		ackTimeoutMs: orDefault(int64(reply.AckTimeoutMs), s.consumer.options.AckTimeout.Milliseconds()),
		pipelined:    reply.Pipelined, maxUnconfirmed: int(reply.MaxUnconfirmedAcks),
		takesClaims: reply.TakesClaims, lockLimit: time.Duration(reply.LockLimitMs) * time.Millisecond,
	}
	s.consumer.buffer.streamOpened(s.partition, s.streamRules, leaseUntil)
	if s.takesClaims {
		s.consumer.buffer.locksConfirmed(s.partition, sentAt)
		s.consumer.buffer.claimsDecided(s.partition, s.claims, reply)
	}
	s.claims = nil
	s.consumer.watchAckTimeout(s.streamRules)
	s.consumer.streamOpened(s.partition)
	s.sendAnswers()
	s.retireIfAnswered()
	if expectedClaims && !s.takesClaims { // The epoch may have changed in the meantime.
		s.consumer.applyAssignment()
	}
}

// serves reports whether the stream can stay open if its partition has this attach epoch.
func (s *stream) serves(epoch uint64) bool { return s.epoch == epoch || s.takesClaims }

func (s *stream) reportIfPaused(err *Error) {
	pauses := err.Code == ErrNotInSync || err.Code == ErrObjectStoreUnavailable
	if c := s.consumer; pauses && c.buffer.notePause(err.Message) {
		c.core.logger().Warn("andyx: the consumer is paused and will resume automatically: "+err.Message,
			"code", codes[err.Code].name, "topic", c.topic)
	}
}

func (s *stream) closedByServer(reason *Error) {
	s.reportIfPaused(reason)
	s.endedByServer(reason, false, reason.Retriable)
}

func (s *stream) endedByServer(reason *Error, refused, retriable bool) {
	switch {
	case s.retiring:
		s.end(false)
		s.consumer.streamRetired(s)
	case refused || reason.Code == ErrStaleAttach:
		s.consumer.streamRefused(s, reason)
	case retriable:
		s.consumer.streamLost(s, reason)
	case s.takesClaims && s.consumer.attachment.coordinator == nil:
		// The next attachment shows whether the subscription still exists.
		s.consumer.streamLost(s, reason)
	default:
		s.consumer.startOver(reason, false)
	}
}

// The partition was taken away. Nothing more of it is handed out; what the application has is answered on
// this stream, which ends then.
func (s *stream) retire() {
	if !s.retiring {
		s.retiring = true
		s.consumer.buffer.giveBackReceived(s.partition)
		s.retireIfAnswered()
	}
}

func (s *stream) retireIfAnswered() {
	if s.ended || !s.retiring || len(s.unconfirmed) > 0 || !s.consumer.buffer.allAnswered(s.partition) {
		return
	}
	s.close(false, nil)
	s.consumer.streamRetired(s)
}

// Ends it and tells the server. `keep`: answers that are not confirmed are for the next stream.
func (s *stream) close(keep bool, unseen []wire.Range) {
	var inHand any // nil: not told
	if ranges := s.consumer.buffer.inHand(s.partition, unseen); len(ranges) <= maxRangesPerAnswer {
		inHand = wire.Ranges(ranges)
	}
	if s.isOpen && !s.pipelined { // there it would also take back the message in hand
		s.answerApart(AnswerGiveBack, unseen)
	}
	// Streams of other consumers on this connection stay: the server can't tell whose they are.
	s.link.tell(wire.Ask(protocol.BodyStreamClose, s.id, inHand))
	s.end(keep)
}

func (s *stream) end(keep bool) {
	s.ended = true
	s.retry.stop()
	delete(s.link.streams, s.id)
	ids := make([]uint64, 0, len(s.unconfirmed))
	for id := range s.unconfirmed {
		ids = append(ids, id)
	}
	sort.Slice(ids, func(i, j int) bool { return ids[i] < ids[j] })
	groups := make([]answerGroup, 0, len(ids))
	for _, id := range ids {
		groups = append(groups, s.unconfirmed[id])
	}
	s.unconfirmed = nil
	s.consumer.buffer.streamEnded(s.partition, groups, keep)
}

// ---- Messages and credit ----

func (s *stream) deliver(body *wire.Deliver) {
	buffer := &s.consumer.buffer
	if len(body.TakenBack) > 0 {
		buffer.takenBack(s.partition, body.TakenBack)
		return
	}
	if len(body.Lost) > 0 {
		buffer.locksExpired(s.partition, body.Lost)
	}
	if len(body.Finished) > 0 {
		buffer.finishedByOthers(s.partition, body.Finished)
	}
	if body.Paused || body.Resumed {
		buffer.setPaused(s.partition, body.Paused)
		s.consumer.watchExpiry()
	}
	if len(body.Ranges) == 0 {
		return
	}
	if s.retiring || s.consumer.closing { // it is another's soon
		buffer.giveBackRanges(s.partition, body.Ranges)
		return
	}
	received := receivedBatches{
		partition: s.partition, batches: body.Batches, ranges: body.Ranges, redeliveries: body.Redeliveries,
		credit: credit{body.ChargedBytes, wire.CountOf(body.Ranges)},
	}
	if c := s.consumer; s.adaptive {
		received.arrivedMs = c.core.loop.now()
		if !c.staleTimer.armed() {
			c.staleTimer.start(maxBufferedMs, c.giveBackStale)
		}
	}
	if len(body.Expiries) > 0 {
		received.expiries = expiriesOf(body.Expiries, buffer.now())
		s.consumer.watchExpiry()
	}
	buffer.add(received)
}

func (s *stream) grantCredit() {
	s.grant(s.consumer.buffer.takeCredit(s.partition))
	if paused := s.consumer.buffer.takePause(s.partition); paused {
		s.link.tell(wire.Ask(protocol.BodyCredit, s.id, uint64(0), uint64(0), paused))
	}
}

func (s *stream) grant(granted credit) {
	if granted != (credit{}) && !s.consumer.buffer.isDraining() {
		s.link.tell(wire.Ask(protocol.BodyCredit, s.id, granted.bytes, granted.messages))
	}
}

// ---- Answers ----

func (s *stream) answerRequest(given answer, ranges []wire.Range) wire.Request {
	var reason any // nil: omitted
	if given.reason != "" {
		reason = given.reason
	}
	request := wire.Ask(protocol.BodyAnswer, s.id, uint8(given.kind), wire.Ranges(ranges), given.delayMs, reason)
	if given.outputs != nil {
		request.Fields = append(request.Fields, wire.Outputs(given.outputs.batches))
	}
	return request
}

// Several requests are under way at a time, and more answers gather while they are.
func (s *stream) sendAnswers() {
	for s.isOpen && !s.ended {
		if !s.hasRoom() {
			s.consumer.buffer.answersWait(s.partition)
			return
		}
		group, some := s.consumer.buffer.takeAnswers(s.partition)
		if !some {
			s.grant(s.heldCredit)
			s.heldCredit = credit{}
			return
		}
		if group.hasOutputs() {
			group.outputs.attempts++
		} else {
			s.plainAnswers++
		}
		s.nextAnswer++
		id := s.nextAnswer
		s.unconfirmed[id] = group
		s.link.call(s.answerRequest(group.answer, group.ranges), func(body any, err *Error) {
			if !s.ended {
				if done, _ := body.(*wire.Done); done != nil && done.OutputsDropped && group.hasOutputs() {
					s.outputsDropped(group)
				}
				s.answered(id, err)
			}
		})
	}
}

// hasRoom reports whether the next answer may be sent. Outputs can wait long for their target, and must not delay others.
func (s *stream) hasRoom() bool {
	if len(s.unconfirmed) < mostUnconfirmed {
		return true
	}
	return s.link.isHalfEmpty() && (s.plainAnswers < mostUnconfirmed || s.consumer.buffer.nextHasOutputs(s.partition))
}

func (s *stream) answered(id uint64, err *Error) {
	if err != nil && err.Code == ErrConnectionLost { // linkDown() follows
		return
	}
	group := s.unconfirmed[id]
	delete(s.unconfirmed, id)
	if !group.hasOutputs() {
		s.plainAnswers--
	}
	buffer := &s.consumer.buffer
	if err == nil {
		buffer.answersConfirmed(s.partition, group)
	} else {
		s.reportIfPaused(err)
		if s.takesClaims && err.Code == ErrStaleAttach { // The queue was reset.
			s.unconfirmed[id] = group
			s.consumer.streamRefused(s, err)
			return
		}
		lost := err.Code == ErrUnknownStream || err.Code == ErrStaleAttach || err.Code == ErrNotMain
		if (lost || err.Retriable) && (group.hasOutputs() || s.hasOutputsInFlight()) {
			s.unconfirmed[id] = group // The next stream repeats them in their original order.
			s.restart(err)
			return
		}
		ordered := s.pipelined || (buffer.keyOrdered && buffer.worker == nil && err.Code != ErrNotYours)
		if !lost && !err.Retriable && group.kind.retries() && ordered {
			// The server took nothing back, so only a new stream restores the order.
			group.isRefused = true
			s.unconfirmed[id] = group
			s.restart(err)
			return
		}
		if group.hasOutputs() && err.Code != ErrNotYours {
			if s.outputsRejected(group, err) {
				s.restart(err)
				return
			}
		} else if !lost && !err.Retriable {
			buffer.answersRefused(s.partition, group)
		} else {
			buffer.answersAgain(s.partition, group)
			if lost {
				s.consumer.streamLost(s, err)
			} else {
				s.retry.start(answerRetryMs, s.sendAnswers)
			}
			return
		}
	}
	s.sendAnswers()
	s.retireIfAnswered()
}

func (s *stream) restart(reason *Error) {
	if !s.takesClaims { // StreamClose would release its jobs. The next stream replaces it.
		s.close(true, nil)
	}
	s.consumer.streamLost(s, reason)
}

func (s *stream) hasOutputsInFlight() bool {
	for _, group := range s.unconfirmed {
		if group.hasOutputs() {
			return true
		}
	}
	return false
}

// Beside the answers of the application. Refused, the messages come again.
func (s *stream) answerApart(kind AnswerKind, ranges []wire.Range) {
	if !s.isOpen {
		return
	}
	for ranges = wire.Join(ranges); len(ranges) > 0; {
		part := ranges[:min(len(ranges), maxRangesPerAnswer)]
		ranges = ranges[len(part):]
		s.link.call(s.answerRequest(answer{kind: kind}, part), func(any, *Error) {})
	}
}
