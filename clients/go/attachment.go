package andyx

import (
	"fmt"
	"time"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

const (
	signsOfLifePerSession = 3 // so that one may be late
	consumerSessionMs     = 10_000
)

// attachment is that of a consumer to the coordinator of its subscription, which assigns partitions to it.
// It attaches again, under the same session, when the coordinator is lost, for as long as it takes. On the
// client's loop.
type attachment struct {
	consumer   *consumerImpl
	session    uint64
	name       string
	takeOver   bool
	noRecreate bool // see SubscribeReply in the schema

	attempt         uint64 // tells callbacks of an earlier one apart
	failures        int
	stopped         bool
	coordinator     *link  // nil: not attached
	coordinatorNode uint32 // whom to ask first; 0: any
	topicID         uint32
	subscriptionID  uint32
	epoch           uint64
	sessionMs       int64
	retry, pings    *timer
}

func newAttachment(c *consumerImpl) *attachment {
	return &attachment{consumer: c, takeOver: c.options.TakeOver, name: c.options.Name}
}

func (a *attachment) begin() {
	core := a.consumer.core
	a.retry, a.pings = core.loop.timer(), core.loop.timer()
	a.session = randomNumber() | 1 // It must differ between two processes that have the same seed.
	if a.name == "" {
		a.name = fmt.Sprintf("consumer-%016x", randomNumber())
	}
	a.attach()
}

// Metadata, Subscribe to the coordinator, then what it assigns.
func (a *attachment) attach() {
	if a.stopped {
		return
	}
	a.attempt++
	attempt := a.attempt
	a.consumer.core.cluster.topic(a.wanted, a.consumer.topic, false, func(topic *wire.TopicMetadata, err *Error) {
		if a.attempt != attempt {
			return
		}
		if err != nil {
			a.failed(err, err.Retriable)
			return
		}
		a.consumer.learned(topic)
		a.subscribe()
	})
}

func (a *attachment) subscribe() {
	options := &a.consumer.options
	attempt := a.attempt
	kind, mode, queue := wireType(options.Type, options.Mode)
	adoptType := (options.Type == 0 && !options.ExactType) || a.consumer.buffer.worker != nil // A worker adopts the key ordering.
	adoptMode := options.Mode == 0 && !options.ExactMode && !queue
	request := wire.Ask(protocol.BodySubscribe, a.consumer.topic, options.Subscription, kind, mode,
		options.Start.field(), !options.NoCreate && !a.noRecreate, a.name, a.session, options.Priority, options.KeyOrdered, a.takeOver,
		queue, adoptType, adoptMode, uint32(options.DeleteAfterIdle.Milliseconds()))
	askedAt := a.consumer.buffer.now()
	a.consumer.core.cluster.callFrom(a.wanted, a.coordinatorNode, request, again, 0, func(from *link, body any, err *Error) {
		reply, err := expect[*wire.SubscribeReply](body, err)
		if a.attempt != attempt {
			a.cameLate(from, body)
			return
		}
		if err != nil {
			a.failed(err, err.Retriable)
			return
		}
		a.subscribed(from, reply, askedAt)
	}, a.cameLate)
}

// Whoever wanted it has not waited: the place is for others.
func (a *attachment) cameLate(from *link, body any) {
	if reply, ok := body.(*wire.SubscribeReply); ok && a.stopped {
		from.tell(a.unsubscribe(reply.TopicID, reply.SubscriptionID, reply.AttachEpoch))
	}
}

func (a *attachment) subscribed(coordinator *link, reply *wire.SubscribeReply, askedAt time.Duration) {
	a.topicID, a.subscriptionID, a.epoch = reply.TopicID, reply.SubscriptionID, reply.AttachEpoch
	a.coordinator = coordinator
	a.coordinatorNode = coordinator.node()
	coordinator.attachments[attachmentID{a.subscriptionID, a.epoch}] = a
	a.consumer.links.add(coordinator)
	a.failures = 0
	buffer, kind := &a.consumer.buffer, typeOf(reply.Type, reply.Queue)
	if kind != buffer.kind || reply.KeyOrdered != buffer.keyOrdered {
		a.consumer.dropStreams() // they follow the previous rules
		buffer.describe(kind, reply.KeyOrdered)
	}
	a.noRecreate = reply.NoRecreate
	buffer.setMode(SubscriptionMode(reply.Mode))
	a.sessionMs = int64(orDefault(reply.SessionTimeoutMs, consumerSessionMs))
	a.pings.startEvery(max(a.sessionMs/signsOfLifePerSession, 1), a.ping)
	buffer.setLease(askedAt + a.leaseTime())
	if buffer.now()-askedAt > a.leaseTime()/4 { // the lease could expire before the first ping
		a.ping()
	}
	a.consumer.attached(a.topicID)
	a.consumer.assigned(reply.Partitions)
}

// leaseTime returns how long after sending a request the consumer can rely on the server's response to it.
func (a *attachment) leaseTime() time.Duration {
	return time.Duration(a.sessionMs) * time.Millisecond / 2
}

func (a *attachment) leaseFromNow() time.Duration { return a.consumer.buffer.now() + a.leaseTime() }

// ping keeps the consumer's sessions alive, and renews its leases when the servers respond.
func (a *attachment) ping() {
	c, until := a.consumer, a.leaseFromNow()
	for _, l := range c.links.links {
		if !l.up() {
			continue
		}
		// The ping bypasses the window of requests, which producers may have filled.
		id := l.newID()
		l.calls[id] = &pendingCall{reply: func(_ any, err *Error) {
			if err != nil {
				return
			}
			for partition, s := range c.streams {
				if s.link == l && s.pipelined {
					c.buffer.renewStreamLease(partition, until)
				}
			}
			if l == a.coordinator {
				c.buffer.setLease(until)
			}
		}}
		l.sendCall(l.calls[id], [][]byte{wire.Ask(protocol.BodyPing).Encode(id)})
	}
}

func (a *attachment) failed(reason *Error, retriable bool) {
	if a.stopped {
		return
	}
	lost := reason.Code == ErrConnectionLost || reason.Code == ErrTimedOut
	if !retriable && !lost {
		a.consumer.stop(reason)
		return
	}
	a.consumer.lastError = reason
	a.attempt++ // what is under way for this one comes too late
	a.failures++
	a.retry.start(a.consumer.core.backoff.after(a.failures, &a.consumer.core.random), a.attach)
}

// The coordinator is gone, or is another node now.
func (a *attachment) lost(reason *Error) {
	if a.stopped || a.coordinator == nil {
		return
	}
	a.forget()
	a.coordinatorNode = reason.node
	a.failed(reason, true)
}

// Gives the attachment up, and tries again after a pause; or stops the consumer.
func (a *attachment) startOver(reason *Error, retriable bool) {
	a.forget()
	a.failed(reason, retriable)
}

func (a *attachment) forget() {
	if a.coordinator == nil {
		return
	}
	delete(a.coordinator.attachments, attachmentID{a.subscriptionID, a.epoch})
	a.coordinator = nil
	a.consumer.buffer.setLease(0)
	a.pings.stop()
	a.consumer.complete, a.consumer.learning = false, false
}

func (a *attachment) stop() {
	a.forget()
	a.stopped = true
	a.attempt++
	a.retry.stop()
	a.pings.stop()
	a.consumer.core.cluster.forgetUnwanted()
}

func (a *attachment) wanted() bool { return !a.stopped }

// And tells the coordinator.
func (a *attachment) detach(done func()) {
	if a.coordinator == nil {
		done()
		return
	}
	a.forget()
	request := a.unsubscribe(a.topicID, a.subscriptionID, a.epoch)
	a.consumer.core.cluster.call(nil, a.coordinatorNode, request, once, 0, func(any, *Error) { done() })
}

func (a *attachment) unsubscribe(topicID, subscriptionID uint32, epoch uint64) wire.Request {
	return wire.Ask(protocol.BodyUnsubscribe, topicID, subscriptionID, epoch)
}

func (a *attachment) assigned(partitions wire.Assignment) { a.consumer.assigned(partitions) }

// Another node coordinates from now on, or somebody has taken over.
func (a *attachment) detached(reason *Error) {
	if reason.Code == ErrNotMain || reason.Code == ErrShuttingDown {
		a.lost(reason)
	} else {
		a.consumer.stop(reason)
	}
}
