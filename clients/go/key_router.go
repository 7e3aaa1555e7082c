package andyx

// This file sends single attempts of key requests to the mains of a topic.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

const keySweepMs = 50 // One timer checks all deadlines, because a timer for each request would cost too much.

// keyRequest is a write if it has a batch, and a read otherwise.
type keyRequest struct {
	topic      *wire.TopicMetadata
	partition  uint32
	read       wire.KeyRead
	batch      []byte
	conditions wire.Conditions
}

// keyAttempt is one transmission of a request. It belongs to the loop from start until done is signalled.
type keyAttempt struct {
	keyRequest
	router     *keyRouter
	deadlineMs int64
	doubtAtMs  int64 // Once it is sent: when to ask another node for the main.
	isOverdue  bool  // That time has passed at least once.
	index      int   // in keyRouter.pending; -1: it is not pending
	node       uint32
	link       *link
	isSent     bool
	isAnswered bool // The link no longer refers to the attempt.
	body       any
	err        *Error

	done    chan struct{}
	start   func()
	onReply onReply
}

var keyAttempts = sync.Pool{New: func() any {
	a := &keyAttempt{done: make(chan struct{}, 1)}
	a.start = func() { a.router.start(a) }
	a.onReply = func(body any, err *Error) { a.router.replied(a, body, err) }
	return a
}}

// keyRouter tracks the mains of one topic. Callers use metadata, load and exchange; the rest runs on the loop.
type keyRouter struct {
	core     *core
	path     string
	metadata atomic.Pointer[wire.TopicMetadata] // nil: unknown, or the topic was deleted

	topicID      uint32
	routes       []route
	pending      []*keyAttempt // at most one for each calling goroutine
	sweeper      *timer        // While it is armed, the client and the links refer to the router.
	links        []*link       // that may have the router as a user
	refreshedMs  int64
	isRefreshing bool
}

// load requests the topic's metadata.
func (r *keyRouter) load(ctx context.Context, forProduce bool) (*wire.TopicMetadata, error) {
	return await(ctx, r.core, func(done func(*wire.TopicMetadata, *Error)) {
		r.core.cluster.topic(wantedBy(ctx), r.path, forProduce, func(topic *wire.TopicMetadata, err *Error) {
			r.learn(topic, err)
			done(topic, err)
		})
	})
}

// exchange sends the request once, and waits for the response, the deadline or the end of the context.
func (r *keyRouter) exchange(ctx context.Context, request *keyRequest, deadlineMs int64) (any, *Error) {
	a := keyAttempts.Get().(*keyAttempt)
	a.keyRequest, a.router, a.deadlineMs, a.index = *request, r, deadlineMs, -1
	if !r.core.loop.do(a.start) {
		return nil, fail(ErrShuttingDown, "the client is closed")
	}
	select {
	case <-a.done:
	case <-ctx.Done():
		r.core.loop.post(func() { r.abandon(a, errorOfContext(ctx)) })
		<-a.done
		return a.body, a.err
	}
	body, err := a.body, a.err
	if a.isAnswered {
		*a = keyAttempt{done: a.done, start: a.start, onReply: a.onReply}
		keyAttempts.Put(a)
	}
	return body, err
}

func (r *keyRouter) start(a *keyAttempt) {
	a.index = len(r.pending)
	r.pending = append(r.pending, a)
	if r.core.closing != nil {
		r.abandon(a, r.core.closing)
		return
	}
	if !r.sweeper.armed() {
		r.core.parts[r] = struct{}{}
		r.sweeper.startEvery(keySweepMs, r.sweep)
	}
	if a.topic.TopicID != r.topicID {
		r.abandon(a, fail(ErrUnknownTopic, "topic %s was deleted", r.path))
		return
	}
	if a.read.Kind == protocol.KeyReadKindchanged { // Otherwise, a watch would keep a value that a restore has lost.
		if err := r.core.cluster.checkNotReplaced(); err != nil {
			r.abandon(a, err)
			r.refresh()
			return
		}
	}
	a.node = r.routes[a.partition].node()
	if a.link = r.core.cluster.linkTo(a.node); a.link == nil {
		r.abandon(a, fail(ErrNotMain, "partition %d has no known main", a.partition))
		r.routes[a.partition].unreachable(a.node)
		r.refresh()
		return
	}
	if !slices.Contains(r.links, a.link) {
		r.links = append(r.links, a.link)
	}
	a.link.addUser(r)
	if a.link.up() {
		r.send(a)
	}
}

func (r *keyRouter) send(a *keyAttempt) {
	l := a.link
	id := l.newID()
	var head, end []byte
	if a.batch != nil {
		head, end = wire.ProduceIf(l.builder, id, r.topicID, a.partition, 0, AcksQuorum.number(), wire.Acked{}, a.batch, a.conditions)
	} else {
		if !l.isHalfEmpty() { // Watches must not fill the connection's window.
			a.read.WaitMs = 0
		}
		head = a.read.Encode(l.builder, id, r.topicID, a.partition)
	}
	if size, limit := len(head)+len(a.batch), int(l.hello.MaxFrameBytes); limit > 0 && size > limit {
		r.abandon(a, fail(ErrFrameTooLarge, "the request has %d bytes, but the frame limit of %s is %d", size, l.address, limit))
		return
	}
	a.isSent = true
	a.doubtAtMs = r.core.loop.now() + int64(a.read.WaitMs) + r.core.options.Doubt.Milliseconds()
	l.conn.expectsMore.Store(l.inFlight > 0)
	l.submit(id, a.onReply, head, a.batch, end)
}

func (r *keyRouter) replied(a *keyAttempt, body any, err *Error) {
	if a.index < 0 {
		return
	}
	if err != nil && err.Retriable && err.Code != ErrOverloaded && err.Code != ErrTransactionBusy && a.topic.TopicID == r.topicID {
		if route := &r.routes[a.partition]; err.Code == ErrNotMain {
			route.redirected(a.node, err.node)
		} else {
			route.unreachable(a.node)
		}
		// A main that is cut off from the cluster still names itself in its metadata.
		if err.Code == ErrNotInSync || (err.Code == ErrNotMain && err.node == 0) {
			r.askOtherThan(a.link)
		}
		r.refresh()
	}
	a.isAnswered = true
	r.finish(a, body, err)
}

// abandon ends an attempt without a response, unless it has already ended.
func (r *keyRouter) abandon(a *keyAttempt, reason *Error) {
	if a.index >= 0 {
		err := *reason
		err.MaybeStored = a.isSent
		r.finish(a, nil, &err)
	}
}

func (r *keyRouter) finish(a *keyAttempt, body any, err *Error) {
	last := len(r.pending) - 1
	r.pending[last].index = a.index
	r.pending[a.index], r.pending[last] = r.pending[last], nil
	r.pending = r.pending[:last]
	a.index, a.body, a.err = -1, body, err
	a.done <- struct{}{}
}

// eachPending calls visit, which can end the attempt that it is given.
func (r *keyRouter) eachPending(visit func(*keyAttempt)) {
	for _, a := range slices.Clone(r.pending) {
		visit(a)
	}
}

func (r *keyRouter) sweep() {
	now := r.core.loop.now()
	if len(r.pending) == 0 {
		r.rest()
	}
	r.eachPending(func(a *keyAttempt) {
		if now >= a.deadlineMs {
			r.abandon(a, fail(ErrTimedOut, "%s did not respond in time", a.link.address))
		} else if a.isSent && now >= a.doubtAtMs {
			// A former main can respond to pings, but commit nothing. Only another node knows its successor.
			a.isOverdue, a.doubtAtMs = true, now+r.core.options.Doubt.Milliseconds()
			r.askOtherThan(a.link)
		}
	})
	r.refreshIfOld()
}

// rest removes the references to an idle router, so that it is freed together with its Keys.
func (r *keyRouter) rest() {
	r.sweeper.stop()
	delete(r.core.parts, r)
	for _, l := range r.links {
		l.removeUser(r)
	}
	r.links = nil
}

func (r *keyRouter) askOtherThan(l *link) {
	if !r.isRefreshing {
		r.core.cluster.doubt(l)
		r.refresh()
	}
}

// refreshIfOld discovers new partitions while the topic is in use.
func (r *keyRouter) refreshIfOld() {
	if r.core.loop.now()-r.refreshedMs >= refreshMs {
		r.refresh()
	}
}

func (r *keyRouter) refresh() {
	if r.isRefreshing {
		return
	}
	r.isRefreshing = true
	r.core.cluster.refresh(r.path, func(topic *wire.TopicMetadata, err *Error) {
		r.isRefreshing = false
		r.learn(topic, err)
	})
}

func (r *keyRouter) learn(topic *wire.TopicMetadata, err *Error) {
	r.refreshedMs = r.core.loop.now()
	if err != nil && err.Code == ErrUnknownTopic {
		r.metadata.Store(nil)
	}
	if err != nil || topic.TopicID < r.topicID {
		return
	}
	if topic.TopicID > r.topicID {
		r.topicID, r.routes = topic.TopicID, nil
	}
	for i, main := range topic.Partitions {
		if i == len(r.routes) {
			r.routes = append(r.routes, route{})
		}
		r.routes[i].learned(main)
	}
	r.metadata.Store(topic)
	r.eachPending(func(a *keyAttempt) {
		isStuck := a.link != nil && (!a.isSent || a.isOverdue || a.link.silent())
		if isStuck && (a.topic.TopicID != r.topicID || r.routes[a.partition].node() != a.node) {
			r.abandon(a, fail(ErrNotMain, "the main has moved"))
		}
	})
}

func (r *keyRouter) end(reason *Error) {
	r.sweeper.stop()
	r.eachPending(func(a *keyAttempt) { r.abandon(a, reason) })
}

func (r *keyRouter) linkUp(l *link) {
	r.eachPending(func(a *keyAttempt) {
		if a.link == l && !a.isSent {
			r.send(a)
		}
	})
}

// linkDown releases the link, so that it reconnects only for another attempt.
func (r *keyRouter) linkDown(l *link, reason *Error) {
	l.removeUser(r)
	err := *reason
	err.MaybeStored = false
	err.Retriable = err.Code != ErrUnauthorized
	r.eachPending(func(a *keyAttempt) {
		if a.link == l && !a.isSent {
			r.replied(a, nil, &err)
		}
	})
}

func (r *keyRouter) linkSilent(l *link) {
	if len(r.pending) > 0 {
		r.askOtherThan(l)
	}
}

func (r *keyRouter) linkSlowed(*link) {}
