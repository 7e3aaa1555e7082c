package andyx

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

const (
	// Of requests, on a connection. The server reads no more than 1024, or 16 MiB, before it has answered
	// some. What is over this waits here, so that pings, credit and what else is told get through.
	maxInFlight      = 1024 - 64
	maxInFlightBytes = 12 << 20

	keepAliveMs   = 15_000
	idleMs        = 60_000
	looksPerDoubt = 4
	pingsPerDoubt = 2 // so that one may be late

	leastRenewalMs = 1000
)

// onReply gets the body of an answer, or why there is none. Exactly one of them is nil.
type onReply func(body any, err *Error)

// Who wants a link to be up. A link without users doesn't reconnect.
type linkUser interface {
	linkUp(*link)
	// It was up and is not any more, or an attempt to connect has failed.
	linkDown(*link, *Error)
	// It is up, and silent(): told again and again while it stays so.
	linkSilent(*link)
	// A quota makes us wait: what is under way there is late, not lost.
	linkSlowed(*link)
}

type attachmentID struct {
	subscription uint32
	epoch        uint64
}

type pendingCall struct {
	reply  onReply
	bytes  int
	unsent [][]byte // waits for the window
}

// link is the connection to one node, up while somebody uses it. Beside answers it hands on what the
// node pushes to streams and attachments. On the client's loop.
type link struct {
	core    *core
	address string

	users      []linkUser
	conn       *conn // nil: it is not up
	hello      *wire.HelloReply
	attempt    uint64 // what comes from an earlier one is dropped
	cancel     context.CancelFunc
	connecting bool
	ended      bool
	failures   int
	notBefore  int64
	retry      *timer
	lastError  *Error // nil: none yet

	nextID        uint64
	calls         map[uint64]*pendingCall
	waiting       []uint64
	inFlight      int
	inFlightBytes int
	builder       *flatbuffers.Builder

	streams     map[uint32]*stream
	attachments map[attachmentID]*attachment

	renewal     *timer // of the proof of who speaks
	looks       *timer
	pingID      uint64 // of the last ping
	pingSent    clockReading
	pingEveryMs int64
	lookEveryMs int64
	pingedMs    int64
	receivedMs  int64
	received    int64
	unsentBytes int
	// While something is waited for. Counted in looks, not by the clock: a program that was stopped itself
	// for a while has answers waiting in its socket.
	silentMs int64
}

func newLink(c *core, address string) *link {
	return &link{
		core: c, address: address, retry: c.loop.timer(), renewal: c.loop.timer(), looks: c.loop.timer(), pingEveryMs: keepAliveMs,
		calls: map[uint64]*pendingCall{}, streams: map[uint32]*stream{}, attachments: map[attachmentID]*attachment{},
		builder: flatbuffers.NewBuilder(256),
	}
}

func (l *link) up() bool { return l.conn != nil }

// Something is expected, and nothing has come for a while, no pong either.
func (l *link) silent() bool { return l.up() && l.silentMs >= l.core.options.Doubt.Milliseconds() }

func (l *link) node() uint32 {
	if l.hello == nil {
		return 0
	}
	return l.hello.NodeID
}

// Connects, where it is not. Idempotent.
func (l *link) addUser(user linkUser) {
	if l.ended {
		return
	}
	if !slices.Contains(l.users, user) {
		l.users = append(l.users, user)
	}
	l.connectAgain()
}

func (l *link) removeUser(user linkUser) {
	if i := slices.Index(l.users, user); i >= 0 {
		l.users = slices.Delete(l.users, i, i+1)
	}
}

// Users may come and go while they are told.
func (l *link) tellUsers(tell func(linkUser)) {
	for _, user := range slices.Clone(l.users) {
		if slices.Contains(l.users, user) {
			tell(user)
		}
	}
}

// ---- Connecting ----

func (l *link) connectAgain() {
	if l.ended || l.connecting || l.up() || l.retry.armed() {
		return
	}
	if wait := l.notBefore - l.core.loop.now(); wait > 0 {
		l.retry.start(wait, l.connect)
		return
	}
	l.connect()
}

func (l *link) connect() {
	if len(l.users) == 0 {
		return
	}
	l.connecting = true
	l.attempt++
	attempt := l.attempt
	ctx, cancel := context.WithTimeout(context.Background(), min(l.core.options.ConnectTimeout, l.core.options.PingTimeout))
	l.cancel = cancel
	clusterID := l.core.clusterID
	l.core.goroutines.Add(1)
	go func() {
		defer l.core.goroutines.Done()
		defer cancel()
		c, hello, err := l.open(ctx, clusterID)
		if err != nil {
			l.core.loop.post(func() { l.lost(attempt, err) })
			return
		}
		// This goroutine reads from here on.
		l.core.goroutines.Add(1)
		go func() {
			defer l.core.goroutines.Done()
			c.write()
		}()
		if !l.core.loop.post(func() { l.cameUp(attempt, c, hello) }) {
			c.close()
		}
		for {
			frame, err := c.readFrame()
			if err != nil {
				_ = c.net.Close()
				c.close()
				l.core.loop.post(func() { l.lost(attempt, l.errorOfRead(err)) })
				return
			}
			receive := func() { l.receive(attempt, frame) }
			switch frame.Body.(type) {
			case *wire.ProduceReply, *wire.KeyReadReply, *wire.Deliver, *wire.Done:
				l.core.loop.do(receive)
			default:
				l.core.loop.post(receive)
			}
		}
	}()
}

func (l *link) errorOfRead(err error) *Error {
	if errors.Is(err, wire.ErrBadFrame) {
		return fail(ErrBadFrame, "%s: %v", l.address, err)
	}
	if isClosed(err) {
		return fail(ErrConnectionLost, "%s has closed the connection", l.address)
	}
	return fail(ErrConnectionLost, "%s: %v", l.address, err)
}

// Connects, encrypts, says hello and who speaks: everything before the first request.
func (l *link) open(ctx context.Context, clusterID string) (*conn, *wire.HelloReply, *Error) {
	options := &l.core.options
	socket, err := dial(ctx, l.address)
	if err != nil {
		return nil, nil, fail(ErrUnreachable, "%s: %v", l.address, err)
	}
	deadline, _ := ctx.Deadline()
	_ = socket.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if l.core.tls != nil && !isPath(l.address) {
		encrypted := tls.Client(socket, l.core.tls.configFor(l.address, l.core.logger()))
		if err := encrypted.HandshakeContext(ctx); err != nil {
			_ = socket.Close()
			return nil, nil, handshakeError(l.address, err)
		}
		socket = encrypted
	}
	c := newConn(socket)
	refuse := func(err error) (*conn, *wire.HelloReply, *Error) {
		_ = socket.Close()
		var known *Error
		if errors.As(err, &known) {
			told := *known
			told.Message = l.address + ": " + told.Message
			return nil, nil, &told
		}
		if errors.Is(err, wire.ErrBadFrame) {
			return nil, nil, fail(ErrUnsupportedVersion, "%s does not respond like an Andy X server: %v", l.address, err).
				withRemedy("Check that the address is the server's client port (6540 by default) and not its HTTP port, and that both sides agree on TLS.")
		}
		if isTLSAlert(err) { // with TLS 1.3 a server says only now that it wants a certificate
			return nil, nil, fail(ErrNotEncrypted, "%s: %v", l.address, err)
		}
		return nil, nil, fail(ErrUnreachable, "%s: no response to the handshake: %v", l.address, err)
	}
	id := uint64(0)
	ask := func(request wire.Request) (any, error) {
		id++
		return c.ask(id, request)
	}
	sent := readClocks()
	reply, err := ask(wire.Ask(protocol.BodyHello, protocolVersion, protocolVersion, options.Name, Version, clusterID,
		nil, nil, nil, nil, options.FrontDoor || l.core.byPath))
	if err != nil {
		return refuse(err)
	}
	hello, ok := reply.(*wire.HelloReply)
	if !ok {
		if refused, is := reply.(*wire.ErrorReply); is {
			return refuse(errorOf(refused))
		}
		return refuse(fail(ErrUnsupportedVersion, "invalid handshake response"))
	}
	if err := checkServerVersion(hello.ServerVersion); err != nil {
		return refuse(err)
	}
	l.core.clock.learn(hello.ClusterTimeUs, sent, readClocks())
	// At the path of a socket its owner speaks.
	if !isPath(l.address) {
		if c.expiresUs, err = l.prove(ask); err != nil {
			return refuse(err)
		}
	}
	if !stop() {
		return refuse(ctx.Err())
	}
	_ = socket.SetDeadline(time.Time{})
	return c, hello, nil
}

// Says who speaks, as files and options have it now. Returns until when that holds; 0: for ever.
func (l *link) prove(ask func(wire.Request) (any, error)) (expiresUs int64, err error) {
	proof, failed := l.core.options.Credentials.read()
	if failed != nil {
		return 0, failed
	}
	if proof == nil {
		return 0, nil
	}
	if proof.bearer != "" && l.core.tls == nil && !isLoopback(l.address) {
		return 0, fail(ErrNotEncrypted, "a JWT can only be sent over TLS").withRemedy("Set TLS.Enabled in ClientOptions.")
	}
	return proof.prove(ask)
}

// Before the server ends the connection: what is read from a file may have been renewed.
func (l *link) proveBefore(expiresUs int64) {
	if expiresUs == 0 {
		return
	}
	left := time.Until(time.UnixMicro(expiresUs)).Milliseconds()
	l.renewal.start(max(left*4/5, leastRenewalMs), func() {
		attempt := l.attempt
		l.core.goroutines.Add(1)
		go func() {
			defer l.core.goroutines.Done()
			expiresUs, err := l.prove(func(request wire.Request) (any, error) {
				return await(context.Background(), l.core, func(done func(any, *Error)) {
					if l.attempt == attempt {
						l.call(request, done)
					} else {
						done(nil, fail(ErrConnectionLost, "%s: not connected", l.address))
					}
				})
			})
			if err != nil { // the next connection says why, if it is refused, too
				return
			}
			l.core.loop.post(func() {
				if l.attempt == attempt {
					l.proveBefore(expiresUs)
				}
			})
		}()
	})
}

func (l *link) cameUp(attempt uint64, c *conn, hello *wire.HelloReply) {
	if l.attempt != attempt || l.ended {
		c.close()
		return
	}
	l.connecting = false
	// The server looks at the pinned id, too; but it may have been pinned after our hello was sent.
	if pinned := l.core.clusterID; pinned != "" && hello.ClusterID != "" && hello.ClusterID != pinned {
		c.close()
		l.lost(attempt, fail(ErrWrongCluster, "%s belongs to cluster %s, but the client expects %s", l.address, hello.ClusterID, pinned))
		return
	}
	if len(l.users) == 0 { // nobody waits any more
		c.close()
		l.attempt++
		return
	}
	l.conn, l.hello, l.failures = c, hello, 0
	if most := hello.MaxFrameBytes; most > 0 && (l.core.maxFrame == 0 || most < l.core.maxFrame) {
		l.core.maxFrame = most
	}
	l.armKeepAlive()
	l.proveBefore(c.expiresUs)
	l.tellUsers(func(user linkUser) { user.linkUp(l) })
	l.sendWaiting()
}

func (l *link) lost(attempt uint64, reason *Error) {
	if l.attempt != attempt || l.ended {
		return
	}
	// A rejected JWT from a file counts as an outage, because the file may still be renewed.
	if reason.Code == ErrUnauthorized && l.core.hasJWTFile && l.core.cluster.connected {
		reason = fail(ErrConnectionLost, "waiting for a new token in the token file: %s", reason.Message).withRemedy(reason.Remedy)
	}
	l.drop()
	l.failures++
	l.notBefore = l.core.loop.now() + l.core.backoff.after(l.failures, &l.core.random)
	l.lastError = reason
	clear(l.streams)
	clear(l.attachments)
	l.answerOpen(func(sent bool) *Error {
		err := fail(ErrConnectionLost, "%s", reason.Message)
		err.MaybeStored = sent
		return err
	})
	l.tellUsers(func(user linkUser) { user.linkDown(l, reason) })
	if len(l.users) > 0 {
		l.connectAgain()
	}
}

func (l *link) drop() {
	l.attempt++
	l.connecting = false
	l.looks.stop()
	l.renewal.stop()
	if l.cancel != nil {
		l.cancel()
	}
	if l.conn != nil {
		l.conn.close()
		l.conn = nil
	}
}

func (l *link) answerOpen(reason func(sent bool) *Error) {
	calls := l.calls
	l.calls = map[uint64]*pendingCall{}
	l.waiting, l.inFlight, l.inFlightBytes = nil, 0, 0
	for _, call := range calls {
		call.reply(nil, reason(call.unsent == nil))
	}
}

// For good.
func (l *link) shutDown(reason *Error) {
	l.users = nil
	clear(l.streams)
	clear(l.attachments)
	l.retry.stop()
	l.drop()
	l.ended = true
	l.answerOpen(func(sent bool) *Error {
		err := *reason
		err.MaybeStored = sent
		return &err
	})
}

// ---- Keep-alive ----

// From now on, over reconnects: somebody has a place that the server takes from the silent.
func (l *link) pingAtLeastEvery(ms int64) {
	if ms <= 0 || ms >= l.pingEveryMs {
		return
	}
	l.pingEveryMs = ms
	if l.up() {
		l.armKeepAlive()
	}
}

func (l *link) idleTimeoutMs() int64 {
	if l.hello != nil && l.hello.IdleTimeoutMs > 0 {
		return int64(l.hello.IdleTimeoutMs)
	}
	return idleMs
}

func (l *link) untilDoubtedMs() int64 {
	return min(l.core.options.Doubt, l.core.options.PingTimeout).Milliseconds()
}

func (l *link) armKeepAlive() {
	l.pingedMs = l.core.loop.now()
	l.receivedMs = l.pingedMs
	l.received = l.conn.received.Load()
	l.unsentBytes, l.silentMs = 0, 0
	often := min(l.untilDoubtedMs()/looksPerDoubt, l.idleTimeoutMs()/4)
	l.lookEveryMs = max(min(often, l.pingEveryMs), 1)
	l.looks.startEvery(l.lookEveryMs, l.look)
}

// Is something expected of the node? Then it is asked often whether it lives.
func (l *link) isWaiting() bool {
	return len(l.calls) > 0 || len(l.streams) > 0 || len(l.attachments) > 0
}

func (l *link) look() {
	now := l.core.loop.now()
	received := l.conn.received.Load()
	unsent := l.conn.queuedBytes()
	moved := received != l.received || unsent < l.unsentBytes
	if received != l.received {
		l.receivedMs = now
	}
	l.received, l.unsentBytes = received, unsent
	// The first silent look sends the ping that the next ones wait for.
	if !moved && l.isWaiting() {
		l.silentMs += l.lookEveryMs
	} else {
		l.silentMs = 0
	}
	idle := l.idleTimeoutMs()
	if timeout := l.core.options.PingTimeout.Milliseconds(); l.silentMs > timeout {
		l.lostInSilence(timeout)
		return
	}
	if now-l.receivedMs >= idle {
		l.lostInSilence(idle)
		return
	}
	every := idle / 4
	if l.silentMs > 0 {
		every = l.untilDoubtedMs() / pingsPerDoubt
	}
	if now-l.pingedMs >= max(min(every, l.pingEveryMs), 1) {
		l.ping()
	}
	if l.silent() {
		l.tellUsers(func(user linkUser) { user.linkSilent(l) })
	}
}

func (l *link) lostInSilence(ms int64) {
	_ = l.conn.net.Close()
	l.lost(l.attempt, fail(ErrConnectionLost, "%s: nothing received for %d ms", l.address, ms))
}

// A sign of life.
func (l *link) ping() {
	l.pingedMs = l.core.loop.now()
	if l.up() {
		l.pingID, l.pingSent = l.newID(), readClocks()
		l.conn.send(wire.Ask(protocol.BodyPing).Encode(l.pingID))
	}
}

// ---- Requests ----

func (l *link) newID() uint64 {
	l.nextID++
	return l.nextID
}

// `reply` is called once, on the loop and not before this returns.
func (l *link) call(request wire.Request, reply onReply) {
	id := l.newID()
	l.submit(id, reply, request.Encode(id))
}

func (l *link) produce(topicID, partition, mainEpoch uint32, acks uint8, acked wire.Acked, batch []byte, reply onReply) {
	id := l.newID()
	head, end := wire.Produce(l.builder, id, topicID, partition, mainEpoch, acks, acked, batch)
	l.submit(id, reply, head, batch, end)
}

// Nothing comes back.
func (l *link) tell(request wire.Request) {
	if l.up() {
		l.conn.send(request.Encode(l.newID()))
	}
}

func (l *link) submit(id uint64, reply onReply, frame ...[]byte) {
	if !l.up() {
		l.core.loop.post(func() { reply(nil, fail(ErrConnectionLost, "%s: not connected", l.address)) })
		return
	}
	call := &pendingCall{reply: reply}
	for _, piece := range frame {
		call.bytes += len(piece)
	}
	l.calls[id] = call
	if len(l.waiting) == 0 && l.windowOpen(call) {
		l.sendCall(call, frame)
		return
	}
	call.unsent = frame
	l.waiting = append(l.waiting, id)
}

func (l *link) windowOpen(call *pendingCall) bool {
	return l.inFlight == 0 || (l.inFlight < maxInFlight && l.inFlightBytes+call.bytes <= maxInFlightBytes)
}

// isHalfEmpty reports whether there is room for a request that can wait long, without blocking others.
func (l *link) isHalfEmpty() bool {
	return l.inFlight < maxInFlight/2 && l.inFlightBytes < maxInFlightBytes/2
}

func (l *link) sendCall(call *pendingCall, frame [][]byte) {
	l.inFlight++
	l.inFlightBytes += call.bytes
	l.conn.send(frame...)
}

func (l *link) sendWaiting() {
	for len(l.waiting) > 0 && l.up() {
		call := l.calls[l.waiting[0]]
		if !l.windowOpen(call) {
			return
		}
		frame := call.unsent
		call.unsent = nil
		l.waiting = l.waiting[1:]
		l.sendCall(call, frame)
	}
}

// ---- What comes ----

func (l *link) receive(attempt uint64, frame wire.Frame) {
	if l.attempt != attempt || l.ended {
		return
	}
	if frame.ID == 0 {
		l.pushed(frame.Body)
		return
	}
	call, ok := l.calls[frame.ID]
	if !ok {
		if pong, is := frame.Body.(*wire.Pong); is && frame.ID == l.pingID {
			l.core.clock.learn(pong.ClusterTimeUs, l.pingSent, readClocks())
		}
		return
	}
	delete(l.calls, frame.ID)
	l.inFlight--
	l.inFlightBytes -= call.bytes
	l.sendWaiting()
	if refused, is := frame.Body.(*wire.ErrorReply); is {
		call.reply(nil, errorOf(refused))
	} else {
		call.reply(frame.Body, nil)
	}
}

func (l *link) pushed(body any) {
	switch body := body.(type) {
	case *wire.Deliver:
		if stream := l.streams[body.Stream]; stream != nil {
			stream.deliver(body)
		}
	case *wire.StreamClosed:
		stream := l.streams[body.Stream]
		if stream == nil {
			return
		}
		delete(l.streams, body.Stream)
		reason := fail(ErrUnknownStream, "the server closed the stream")
		if body.Error != nil {
			reason = errorOf(body.Error)
		}
		stream.closedByServer(reason)
	case *wire.Assigned:
		if attachment := l.attachments[attachmentID{body.SubscriptionID, body.AttachEpoch}]; attachment != nil {
			attachment.assigned(body.Partitions)
		}
	case *wire.Detached:
		id := attachmentID{body.SubscriptionID, body.AttachEpoch}
		attachment := l.attachments[id]
		if attachment == nil {
			return
		}
		delete(l.attachments, id)
		reason := fail(ErrStaleAttach, "the consumer was detached")
		if body.Error != nil {
			reason = errorOf(body.Error)
		}
		attachment.detached(reason)
	case *wire.Pong:
		if body.SlowedBy == "" {
			return
		}
		if told := l.core.options.OnSlowed; told != nil {
			told(Slowed{Node: l.address, By: body.SlowedBy, For: time.Duration(body.SlowedMs) * time.Millisecond})
		}
		l.tellUsers(func(user linkUser) { user.linkSlowed(l) })
	case *wire.ErrorReply: // it closes the connection
		reason := errorOf(body)
		reason.Message = l.address + ": " + reason.Message
		l.lost(l.attempt, reason)
	}
}
