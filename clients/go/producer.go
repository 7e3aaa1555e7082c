package andyx

import (
	"bytes"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// NoOffset stands for an unknown offset.
const NoOffset = ^uint64(0)

// Acks specifies when the server acknowledges a message. The topic's min-acks setting can raise the level.
type Acks uint8

const (
	// AcksDefault is the zero value. It means AcksQuorum.
	AcksDefault Acks = iota
	// AcksQuorum waits until the message is durable on every in-sync replica.
	AcksQuorum
	// AcksNone waits only until the server has received the message, which can still be lost.
	AcksNone
	// AcksMain waits until the message is durable on the partition's main (leader). A failover can discard it.
	AcksMain
)

func (a Acks) number() uint8 {
	return [...]uint8{AcksDefault: 2, AcksQuorum: 2, AcksNone: 0, AcksMain: 1}[a]
}

// Compression is the compression algorithm for a producer's batches.
type Compression uint8

const (
	CompressionNone Compression = iota
	CompressionLZ4
	CompressionZstd
)

// ProducerInstance specifies how many producers with the same name can be open at a time.
type ProducerInstance uint8

const (
	ProducerMultiple ProducerInstance = iota // any number of instances
	ProducerSingle                           // one instance, which fences the earlier ones
)

// ProducerOptions configures Client.Producer. Fields with a zero value use their defaults.
type ProducerOptions struct {
	// Topic is a topic name, or andyx://tenant/product/component/topic.
	Topic string
	// Name registers the producer with the topic. If it is empty, the producer is anonymous.
	Name string
	// Instance applies to a named producer. Default: ProducerMultiple.
	Instance ProducerInstance
	// Session is an id that lets a named producer replace its own earlier instance. Default: random.
	Session uint64
	// Acks specifies when the server acknowledges a message. Default: AcksQuorum.
	Acks        Acks
	Compression Compression
	// Linger is how long a batch waits for more messages. A negative value disables the wait. By default, a message
	// is sent immediately if no batch is in flight, and otherwise when those batches are acknowledged or after 2 ms.
	Linger time.Duration
	// BatchBytes is the size at which a batch is sent immediately, unless it would only queue behind other
	// batches. Default: 64 KiB.
	BatchBytes int
	// MaxInFlightBatches limits the batches in flight per partition, from 1 to 10. Default: 10.
	MaxInFlightBatches int
	// BufferBytes limits the unacknowledged data. At the limit, Send waits. Default: 32 MiB.
	BufferBytes int
	// DeliveryTimeout is how long a partition can make no progress before its messages fail. Default: 30 s.
	DeliveryTimeout time.Duration
	// NotIdempotent makes messages in flight on a lost connection fail with MaybeStored instead of being retried.
	NotIdempotent bool
	// OnBatch is called with the outcome of each batch. You can use it instead of, or in addition to, the
	// callbacks of Send. The same rules apply to it.
	OnBatch func(BatchOutcome)
}

func (o *ProducerOptions) idempotent() bool { return !o.NotIdempotent }

func (o *ProducerOptions) complete() *Error {
	switch {
	case o.Linger == 0:
		o.Linger = maxAutomaticLinger
	case o.Linger < 0:
		o.Linger = 0
	}
	o.BatchBytes = orDefault(o.BatchBytes, 64<<10)
	o.MaxInFlightBatches = orDefault(o.MaxInFlightBatches, 10)
	o.BufferBytes = orDefault(o.BufferBytes, 32<<20)
	o.DeliveryTimeout = orDefault(o.DeliveryTimeout, 30*time.Second)
	switch {
	case o.MaxInFlightBatches < 1 || o.MaxInFlightBatches > 10:
		return fail(ErrBadArgument, "MaxInFlightBatches must be from 1 to 10")
	case o.BatchBytes < 1 || o.BatchBytes > batch.MaxBatchBytes:
		return fail(ErrBadArgument, "BatchBytes must be from 1 to %d", batch.MaxBatchBytes)
	case o.BufferBytes < 1 || o.DeliveryTimeout < time.Millisecond:
		return fail(ErrBadArgument, "BufferBytes must be positive, and DeliveryTimeout must be at least 1 ms")
	case o.Name != "" && o.NotIdempotent:
		return fail(ErrBadArgument, "a named producer must be idempotent").withRemedy("Remove either Name or NotIdempotent.")
	case o.Acks > AcksMain || o.Compression > CompressionZstd || o.Instance > ProducerSingle:
		return fail(ErrBadArgument, "Acks, Compression or Instance has an unknown value")
	}
	return nil
}

// Header is a name and a value attached to a message. Headers keep their order, and names can repeat.
type Header struct {
	Name  string
	Value []byte // can be Null
}

// FixedPartition is an explicit choice of partition; see ToPartition. The zero value makes no choice.
type FixedPartition struct{ number uint32 } // from 1 on

// ToPartition returns a value for OutMessage.Partition. Partitions are numbered from 0.
func ToPartition(index uint32) FixedPartition { return FixedPartition{index + 1} }

// OutMessage is a message to send. Its bytes are copied before Send returns.
type OutMessage struct {
	// Key selects the partition: messages with the same key go to the same partition, in order. Nil means no key;
	// an empty slice is a key.
	Key         []byte
	Payload     []byte // nil is sent as empty; see Null
	Headers     []Header
	TimeUs      int64 // the timestamp in microseconds since the Unix epoch; 0 means now
	DeliverAtUs int64 // the earliest delivery time, at most 366 days ahead; 0 means no delay
	// MessageID makes the server store the message only once within the topic's deduplication window. If the topic
	// has no window, the id is ignored and the producer logs a warning. Nil means no id.
	MessageID []byte
	// Partition overrides the default choice, which is by Key, otherwise by MessageID, and otherwise round-robin.
	Partition FixedPartition
	// TTL makes subscriptions skip the message after this time, counted from when it is sent or due. It replaces the
	// header andyx-expires. 0 means no TTL.
	TTL time.Duration
	// Delay postpones the delivery by this long from now, by the client's clock. It cannot be combined with DeliverAtUs.
	Delay time.Duration
}

func (m *OutMessage) sizeBytes() int {
	size := len(m.Key) + len(m.Payload)
	for i := range m.Headers {
		size += len(m.Headers[i].Name) + len(m.Headers[i].Value)
	}
	return size
}

// Delivered is the location of a stored message.
type Delivered struct {
	Partition    uint32
	Offset       uint64 // NoOffset with AcksNone, or for a retried batch whose offset is no longer known
	AppendTimeUs int64
	Copies       uint32 // the replicas known to hold the message (1 with AcksMain); 0 if unknown
	Duplicate    bool   // the message id was already stored, and Offset is that of the original
}

// BatchOutcome is the outcome of one batch. Handling it is cheaper than a callback for each message.
type BatchOutcome struct {
	Partition    uint32
	Count        uint32
	SizeBytes    int
	FirstTimeUs  int64  // the timestamp of the first message
	BaseOffset   uint64 // the offset of the first message; see Delivered
	AppendTimeUs int64
	Copies       uint32 // see Delivered
	Err          *Error // nil if the batch was stored
}

// ProducerStats holds the counters of a producer.
type ProducerStats struct {
	MessagesSent   uint64 // accepted by Send
	MessagesAcked  uint64
	MessagesFailed uint64
	BytesAcked     uint64 // the total size of the acknowledged batches
	BatchesAcked   uint64
	BatchesResent  uint64
	BufferedBytes  int
}

// Producer sends messages to one topic. It is safe for concurrent use: Send appends to a batch under a short lock,
// and the client sends batches in the background. Unless NotIdempotent is set, retries never store a message
// twice, and the messages of a partition keep their order.
type Producer struct{ impl *producerImpl }

// Producer opens a producer. The server creates the topic if it does not exist and its settings allow that.
func (c *Client) Producer(ctx context.Context, options ProducerOptions) (*Producer, error) {
	automatic := options.Linger == 0
	if err := options.complete(); err != nil {
		return nil, err
	}
	topic, err := topicPath(options.Topic)
	if err != nil {
		return nil, err
	}
	p := &producerImpl{core: c.core, options: options, topic: topic}
	opened := time.Now()
	p.accumulator = accumulator{
		options: &p.options, topic: topic, automatic: automatic,
		ready: p.batchesReady, lingerOn: p.lingerBegins, inCallback: p.inCallback,
		now:    func() time.Duration { return time.Since(opened) },
		window: newSendWindow(options.BatchBytes, time.Duration(opened.UnixNano())),
	}
	p.links.user = p
	_, failed := await(ctx, c.core, func(done func(struct{}, *Error)) {
		p.begin(func(err *Error) { done(struct{}{}, err) })
	})
	if failed != nil {
		c.core.loop.post(func() { p.end(fail(ErrShuttingDown, "the producer was not opened")) })
		return nil, failed
	}
	return &Producer{p}, nil
}

// Partitions returns the number of partitions. The producer discovers new ones while it sends.
func (p *Producer) Partitions() uint32 {
	p.impl.accumulator.mutex.Lock()
	defer p.impl.accumulator.mutex.Unlock()
	return uint32(len(p.impl.accumulator.slots))
}

// Send adds a message to a batch and returns without waiting for the acknowledgement. If the buffer is full, it
// waits for space or for the end of the context. It fails if the context has already ended.
//
// An error means that the message was not accepted and that done will not be called. Typical errors are
// ErrMessageTooLarge, ErrBadArgument, ErrUnknownPartition, ErrShuttingDown and ErrProducerFenced, which is
// permanent.
//
// Outside callbacks, Send also waits while the server has enough data in flight, which keeps latency low. If the
// context ends during that wait, the message is still accepted if the buffer has space.
//
// The callback done receives the outcome and can be nil. Its error is an *Error whose MaybeStored field reports
// whether the message may have been stored. Callbacks run one at a time on a goroutine of the producer, in message
// order within each partition. Use TrySend inside a callback: SendAndWait, Flush and Close would deadlock, so they
// fail with ErrBadArgument.
func (p *Producer) Send(ctx context.Context, message OutMessage, done func(Delivered, error)) error {
	if ctx.Err() != nil {
		return errorOfContext(ctx)
	}
	return p.impl.add(ctx, &message, done, false, true).orNil()
}

// TrySend is like Send but never waits. It returns ErrOverloaded if the buffer is full.
func (p *Producer) TrySend(message OutMessage, done func(Delivered, error)) error {
	return p.impl.add(context.Background(), &message, done, false, false).orNil()
}

// SendAndWait sends a message, together with any buffered ones, and waits for its acknowledgement. If the context
// ends first, the message may still be stored.
//
// With the default Linger, concurrent calls share batches. With any other value, each call sends immediately.
func (p *Producer) SendAndWait(ctx context.Context, message OutMessage) (Delivered, error) {
	if err := p.impl.mayWait("SendAndWait"); err != nil {
		return Delivered{}, err
	}
	if ctx.Err() != nil {
		return Delivered{}, errorOfContext(ctx)
	}
	w := waiters.Get().(*waiter)
	if err := p.impl.add(ctx, &message, w.done, true, true); err != nil {
		return Delivered{}, err
	}
	if !p.impl.accumulator.lingerForWaiter() {
		p.impl.core.loop.do(p.impl.accumulator.sealAll)
	}
	select {
	case r := <-w.results:
		p.impl.resumed(w)
		return r.delivered, r.err
	case <-ctx.Done():
		go func() { // every message gets an outcome, at the latest when the producer ends
			<-w.results
			p.impl.resumed(w)
		}()
		return Delivered{}, errorOfContext(ctx).unsure()
	}
}

// resumed releases a waiter whose outcome was received.
func (p *producerImpl) resumed(w *waiter) {
	waiters.Put(w)
	if p.accumulator.waiterResumed() {
		p.core.loop.do(p.accumulator.lingerIsOver)
	}
}

// waiter passes the outcome of a message to SendAndWait. It can be reused only after the outcome was received.
type waiter struct {
	results chan sendResult
	done    func(Delivered, error)
}

type sendResult struct {
	delivered Delivered
	err       error
}

var waiters = sync.Pool{New: func() any {
	results := make(chan sendResult, 1)
	return &waiter{results, func(delivered Delivered, err error) { results <- sendResult{delivered, err} }}
}}

// Flush sends all buffered messages and waits until each is acknowledged or has failed and its callback has
// returned. It returns the first error since the previous Flush.
func (p *Producer) Flush(ctx context.Context) error {
	if err := p.impl.mayWait("Flush"); err != nil {
		return err
	}
	return p.impl.accumulator.flush(ctx).orNil()
}

// Close flushes and closes the producer. If the context ends first, Close stops waiting for the remaining
// acknowledgements. Further calls have no effect.
func (p *Producer) Close(ctx context.Context) error {
	a := &p.impl.accumulator
	a.mutex.Lock()
	closed := a.closed != nil
	a.mutex.Unlock()
	if closed {
		return nil
	}
	if err := p.impl.mayWait("Close"); err != nil {
		return err
	}
	err := a.flush(ctx)
	// Whoever opens the name after this finds the place free.
	_, _ = await(ctx, p.impl.core, func(done func(struct{}, *Error)) {
		p.impl.leavePlace(func() { done(struct{}{}, nil) })
	})
	ended := make(chan struct{})
	if p.impl.core.loop.post(func() {
		p.impl.end(fail(ErrShuttingDown, "the producer is closed"))
		close(ended)
	}) {
		<-ended
	}
	return err.orNil()
}

// Stats returns the counters since the producer was opened.
func (p *Producer) Stats() ProducerStats {
	p.impl.accumulator.mutex.Lock()
	defer p.impl.accumulator.mutex.Unlock()
	return p.impl.accumulator.stats
}

// ---- Behind the handle ----

const refreshMs = 1000

// What callers are told, of a batch or of messages that were removed from one.
type completion struct {
	outcome   BatchOutcome
	delivered Delivered
	promises  []promise
	removed   map[uint32]outcome // set: of these messages only
	charged   int
	inOrder   uint64 // how many batches of the partition are answered now without a gap and were not before
	resent    uint64
	untold    bool
}

// producerImpl has a sender for each partition, and knows where their mains are. On the client's loop, but
// for what callers find in the accumulator.
type producerImpl struct {
	core        *core
	options     ProducerOptions
	topic       string // the full path
	accumulator accumulator
	senders     []*partitionSender // by partition
	place       *producerPlace     // of a producer with a name
	links       watchedLinks

	identity      batch.Stamp // of partitions that begin; sequence 0
	topicID       uint32
	refreshedAt   int64
	refreshing    bool
	retakingPlace bool
	opened        bool
	ended         bool

	lingerTimer, timer, refreshTimer, placeTimer *timer
	timerAt                                      int64 // 0: not armed

	ignoresIDs  atomic.Bool // the topic has no deduplication window
	warnedOfIDs atomic.Bool

	warnedOfTimeUnit atomic.Bool

	tellingMutex sync.Mutex
	toTell       []completion
	telling      bool
	teller       atomic.Uint64 // the goroutine that calls what the application gave; 0: none does
}

func (p *producerImpl) begin(done func(*Error)) {
	p.lingerTimer, p.timer, p.refreshTimer, p.placeTimer = p.core.loop.timer(), p.core.loop.timer(), p.core.loop.timer(), p.core.loop.timer()
	p.core.cluster.topic(p.wanted, p.topic, true, func(topic *wire.TopicMetadata, err *Error) {
		if err != nil || p.ended {
			done(orDefault(err, fail(ErrShuttingDown, "the producer is closed")))
			return
		}
		goOn := func(identity batch.Stamp, err *Error) {
			if err == nil && p.ended {
				err = fail(ErrShuttingDown, "the producer is closed")
			}
			if err == nil {
				p.identity = identity
				p.opened = true
				p.core.parts[p] = struct{}{}
				if p.place != nil {
					p.links.add(p.place.link)
				}
				p.refreshed(topic)
			} else {
				p.end(err)
			}
			done(err)
		}
		switch {
		case p.options.NotIdempotent:
			goOn(batch.Stamp{}, nil)
		case p.options.Name == "":
			p.openAnonymous(goOn)
		default:
			p.place = newProducerPlace(p)
			p.place.take(topic.Partitions[0].Main, goOn)
		}
	})
}

func (p *producerImpl) openAnonymous(done func(batch.Stamp, *Error)) {
	p.core.cluster.call(p.wanted, 0, wire.Ask(protocol.BodyProducerOpen), again, 0, func(body any, err *Error) {
		opened, err := expect[*wire.ProducerOpenReply](body, err)
		if err != nil {
			done(batch.Stamp{}, err)
			return
		}
		done(batch.Stamp{ProducerID: opened.ProducerID, ProducerEpoch: opened.ProducerEpoch}, nil)
	})
}

// The answer, if it is what the question asks for.
func expect[T any](body any, err *Error) (T, *Error) {
	expected, ok := body.(T)
	if err == nil && !ok {
		err = fail(ErrInternal, "unexpected response type %T", body)
	}
	return expected, err
}

// Partitions that came into being. Callers may choose them once their senders are there.
func (p *producerImpl) grow(partitions int) {
	for len(p.senders) < partitions {
		p.senders = append(p.senders, newPartitionSender(p, uint32(len(p.senders))))
	}
	p.accumulator.grow(len(p.senders), p.identity, uint32(p.core.random.next()))
}

func (p *producerImpl) end(reason *Error) {
	if p.ended {
		return
	}
	p.ended = true
	p.accumulator.close(reason)
	p.takeReady()
	p.giveUp(reason, true)
	for _, sender := range p.senders {
		sender.stopped = true
	}
	p.leavePlace(func() {})
	p.links.clear()
	for _, t := range []*timer{p.lingerTimer, p.timer, p.refreshTimer, p.placeTimer} {
		if t != nil {
			t.stop()
		}
	}
	delete(p.core.parts, p)
	p.core.cluster.forgetUnwanted()
}

func (p *producerImpl) wanted() bool { return !p.ended }

func (p *producerImpl) leavePlace(done func()) {
	if p.place == nil {
		done()
		return
	}
	p.place.leave(done)
}

func (p *producerImpl) giveUp(reason *Error, forGood bool) {
	for _, sender := range p.senders {
		sender.giveUp(reason, forGood)
	}
}

// Fenced, or deleted: everything fails, and what comes later is refused.
func (p *producerImpl) failForGood(reason *Error) {
	p.accumulator.failForGood(reason)
	p.giveUp(reason, true)
}

// ---- Batches ----

// add passes a message to the accumulator, on the caller's goroutine.
func (p *producerImpl) add(ctx context.Context, m *OutMessage, done func(Delivered, error), own, wait bool) *Error {
	if m.MessageID != nil && p.ignoresIDs.Load() && p.warnedOfIDs.CompareAndSwap(false, true) {
		p.core.warnOfIgnoredIDs(p.topic)
	}
	if m.Delay != 0 || m.DeliverAtUs != 0 {
		if err := m.applyDelay(&p.core.clock); err != nil {
			return err
		}
		p.warnOfTimeUnit(m.DeliverAtUs)
	}
	if m.TTL != 0 {
		if err := m.applyTTL(&p.core.clock); err != nil {
			return err
		}
	}
	return p.accumulator.add(ctx, m, done, own, wait)
}

func (c *core) warnOfIgnoredIDs(topic string) {
	c.logger().Warn(
		"andyx: message ids have no effect because the topic has no deduplication window, so repeated messages are stored again. "+
			"To enable deduplication, set the topic's dedup-window-ms setting.", "code", "message_id_ignored", "topic", topic)
}

func (p *producerImpl) batchesReady() { p.core.loop.post(p.takeReady) }

func (p *producerImpl) lingerBegins() {
	p.core.loop.post(func() {
		if p.ended {
			return
		}
		linger := p.accumulator.linger()
		if linger == 0 {
			p.accumulator.lingerIsOver()
			return
		}
		p.lingerTimer.start(linger.Milliseconds(), p.accumulator.lingerIsOver)
	})
}

func (p *producerImpl) takeReady() {
	ready := p.accumulator.takeReady()
	for _, one := range ready {
		p.senders[one.partition].take(one)
	}
	for i := range ready {
		p.senders[ready[i].partition].beginTaken()
	}
	// Partitions may have been added: a look about once a second, while there is traffic.
	if len(ready) > 0 && p.core.loop.now()-p.refreshedAt >= refreshMs {
		p.refresh(nil)
	}
}

func (p *producerImpl) wakeAt(ms int64) {
	if p.ended || (p.timerAt != 0 && ms >= p.timerAt) {
		return
	}
	p.timerAt = ms
	p.timer.start(max(ms-p.core.loop.now(), 1), func() {
		p.timerAt = 0
		now := p.core.loop.now()
		for _, sender := range p.senders {
			sender.tick(now)
		}
	})
}

func (p *producerImpl) renewIdentity(sender *partitionSender, sequenceKnown bool) {
	if p.place != nil {
		next, err := p.place.renumber(sender.stamp, sequenceKnown)
		if err != nil {
			p.failForGood(err)
			return
		}
		sender.renewed(next, nil)
		return
	}
	p.openAnonymous(func(next batch.Stamp, err *Error) {
		if !p.ended {
			sender.renewed(next, err)
		}
	})
}

// ---- Telling callers ----

// Callbacks have a goroutine while there are some, so that they can't hold up the loop.
func (p *producerImpl) complete(c completion) {
	quiet := p.options.OnBatch == nil && !slices.ContainsFunc(c.promises, func(one promise) bool { return !one.own })
	p.tellingMutex.Lock()
	if quiet && !p.telling {
		p.tellingMutex.Unlock()
		p.tell(&c)
		p.accumulator.told(&c)
		return
	}
	p.toTell = append(p.toTell, c)
	begin := !p.telling
	p.telling = true
	p.tellingMutex.Unlock()
	if begin {
		p.core.goroutines.Add(1)
		go p.tellAll()
	}
}

func (p *producerImpl) batchAnswered(b *sealedBatch, c completion) {
	c.untold = len(c.promises) > 0 || p.options.OnBatch != nil
	p.accumulator.answered(b, c.outcome.Err == nil, c.untold)
	p.complete(c)
}

func (p *producerImpl) tellAll() {
	defer p.core.goroutines.Done()
	for {
		p.tellingMutex.Lock()
		all := p.toTell
		p.toTell = nil
		p.telling = len(all) > 0
		if !p.telling {
			p.teller.Store(0) // before another one begins
		}
		p.tellingMutex.Unlock()
		if len(all) == 0 {
			return
		}
		for i := range all {
			p.tell(&all[i])
			p.accumulator.told(&all[i])
		}
	}
}

func (p *producerImpl) tell(c *completion) {
	if p.options.OnBatch != nil && c.outcome.Count > 0 {
		p.beginCallback()
		p.options.OnBatch(c.outcome)
	}
	for _, one := range c.promises {
		if !one.own {
			p.beginCallback()
		}
		delivered, err := c.delivered, c.outcome.Err
		if c.removed != nil {
			delivered, err = c.removed[one.index].delivered, c.removed[one.index].err
		}
		if err != nil {
			one.done(Delivered{Offset: NoOffset}, err)
			continue
		}
		if c.removed == nil && delivered.Offset != NoOffset {
			delivered.Offset += uint64(one.index)
		}
		one.done(delivered, nil)
	}
}

func (p *producerImpl) beginCallback() {
	if p.teller.Load() == 0 {
		p.teller.Store(goroutineNumber())
	}
}

func (p *producerImpl) inCallback() bool {
	teller := p.teller.Load()
	return teller != 0 && teller == goroutineNumber()
}

// What waits for callbacks would wait for itself in one.
func (p *producerImpl) mayWait(call string) *Error {
	if !p.inCallback() {
		return nil
	}
	err := fail(ErrBadArgument, "%s was called in a callback of the same producer and would deadlock", call)
	err.Remedy = "Use TrySend in callbacks, or make the call on another goroutine."
	return err
}

// Costs some microseconds. 0: not known.
func goroutineNumber() uint64 {
	var room [32]byte
	text := room[:runtime.Stack(room[:], false)] // "goroutine 18 [running]:…"
	number := uint64(0)
	for _, digit := range bytes.TrimPrefix(text, []byte("goroutine ")) {
		if digit < '0' || digit > '9' {
			break
		}
		number = number*10 + uint64(digit-'0')
	}
	return number
}

// ---- The mains ----

func (p *producerImpl) maySend() bool { return p.place == nil || p.place.held }

func (p *producerImpl) refresh(doubted *link) {
	if p.ended || p.refreshing {
		return
	}
	p.refreshing = true
	if doubted != nil {
		p.core.cluster.doubt(doubted)
	}
	p.refreshedAt = p.core.loop.now()
	p.core.cluster.refresh(p.topic, func(topic *wire.TopicMetadata, err *Error) {
		p.refreshing = false
		switch {
		case p.ended:
		case err == nil:
			p.refreshed(topic)
		case err.Code == ErrUnauthorized, err.Code == ErrUnknownTopic && p.place != nil:
			p.failForGood(err)
		default:
			if err.Code == ErrUnknownTopic {
				p.giveUp(err, false)
			}
			p.refreshLater()
		}
	})
}

func (p *producerImpl) refreshLater() {
	if !p.ended {
		p.refreshTimer.start(p.core.backoff.maxMs, func() { p.refresh(nil) })
	}
}

func (p *producerImpl) refreshed(topic *wire.TopicMetadata) {
	if topic.TopicID < p.topicID { // from before it was made anew
		p.refreshLater()
		return
	}
	if topic.TopicID > p.topicID {
		p.topicID = topic.TopicID
		for _, sender := range p.senders {
			sender.beginTopic(p.topicID)
		}
	}
	p.accumulator.setMaxMessageBytes(int(topic.MaxMessageBytes))
	p.accumulator.setPartitioner(batch.Partitioner(topic.Partitioner))
	p.ignoresIDs.Store(topic.DedupWindowMs == 0)
	p.obeyFrames()
	p.grow(len(topic.Partitions))
	for i, main := range topic.Partitions {
		p.senders[i].route.learned(main)
	}
	for _, sender := range p.senders {
		sender.followRoute()
	}
	p.links.dropUnused(func(l *link) bool { return (p.place != nil && l == p.place.link) || usesLink(p.senders, l) })
	if p.place != nil && p.senders[0].route.node() != p.place.node {
		p.retakePlace()
	}
	// Some main is away: soon again where something waits for it, with the back-off of refreshes.
	away, urgent := false, false
	for _, sender := range p.senders {
		away = away || !sender.isUp()
		urgent = urgent || (!sender.isUp() && sender.hasUnanswered())
	}
	if urgent && p.maySend() {
		p.refresh(nil)
	} else if away {
		p.refreshLater()
	}
}

// Its connection was lost, or the first partition has another main: no link that comes up is used before
// the same session has its place again.
func (p *producerImpl) retakePlace() {
	if p.ended || p.place.left || p.retakingPlace {
		return
	}
	p.retakingPlace = true
	p.place.take(p.senders[0].route.node(), func(_ batch.Stamp, err *Error) {
		p.retakingPlace = false
		switch {
		case p.ended || p.place.left:
		case err == nil:
			p.links.add(p.place.link)
			for _, sender := range p.senders {
				sender.followRoute()
			}
			p.refresh(nil)
		case err.Retriable:
			p.placeTimer.start(p.core.backoff.maxMs, p.retakePlace)
		default:
			p.failForGood(err)
		}
	})
}

func (p *producerImpl) obeyFrames() {
	if most := p.core.maxFrame; most > 0 {
		p.accumulator.setMaxBatchBytes(max(int(most)-wire.ProduceBytes, 1))
	}
}

func (p *producerImpl) linkUp(l *link) {
	p.obeyFrames()
	if p.place != nil && l == p.place.link && !p.place.held {
		p.retakePlace()
		return
	}
	for _, sender := range p.senders {
		if sender.link == l {
			sender.followRoute()
		}
	}
}

func (p *producerImpl) linkDown(l *link, reason *Error) {
	used := false
	for _, sender := range p.senders {
		if sender.link == l {
			used = true
			sender.linkDown(reason)
		}
	}
	if p.place != nil && l == p.place.link {
		p.place.held = false
		p.retakePlace()
	}
	if used {
		p.refresh(nil)
	}
}

func (p *producerImpl) linkSilent(l *link) { p.refresh(l) }

func (p *producerImpl) linkSlowed(l *link) {
	for _, sender := range p.senders {
		if sender.link == l {
			sender.core.waitLonger(p.core.loop.now())
		}
	}
}

// ---- The place of a producer with a name ----

const epochsPerOpen = 256

// producerPlace is what a single producer has alone: taken on the connection to the main of the topic's
// first partition, and lost with it.
type producerPlace struct {
	producer *producerImpl
	session  uint64
	identity batch.Stamp
	node     uint32 // that was asked last
	link     *link  // where it was had last; nil: nowhere yet
	held     bool
	left     bool
}

func newProducerPlace(p *producerImpl) *producerPlace {
	place := &producerPlace{producer: p, session: p.options.Session}
	for place.session == 0 {
		place.session = randomNumber() // even if the client has a seed
	}
	return place
}

// Asks `node` for it, under the same session each time.
func (p *producerPlace) take(node uint32, done func(batch.Stamp, *Error)) {
	p.node = node
	options := &p.producer.options
	request := wire.Ask(protocol.BodyProducerOpen, options.Name, p.producer.topic, uint8(options.Instance), p.session,
		p.identity.ProducerID, p.identity.ProducerEpoch)
	p.producer.core.cluster.callFrom(p.producer.wanted, node, request, again, 0, func(from *link, body any, err *Error) {
		opened, err := expect[*wire.ProducerOpenReply](body, err)
		if err != nil {
			done(batch.Stamp{}, err)
			return
		}
		p.link = from
		p.held = from.up()
		if p.left { // meanwhile
			p.giveUp(opened.ProducerID, opened.ProducerEpoch, func() {})
			done(batch.Stamp{}, fail(ErrShuttingDown, "the producer is closed"))
			return
		}
		if options.Instance == ProducerSingle {
			from.pingAtLeastEvery(int64(opened.SessionTimeoutMs) / 3)
		}
		identity := batch.Stamp{ProducerID: opened.ProducerID, ProducerEpoch: opened.ProducerEpoch}
		if p.identity.ProducerID == 0 {
			p.identity = identity
		}
		if identity != p.identity {
			done(identity, fail(ErrProducerFenced, "producer %s was deleted and created again", options.Name))
			return
		}
		done(identity, nil)
	}, p.cameLate)
}

// Whoever wanted it has not waited: the name is for others.
func (p *producerPlace) cameLate(from *link, body any) {
	if opened, ok := body.(*wire.ProducerOpenReply); ok && p.left {
		from.tell(wire.Ask(protocol.BodyProducerClose, opened.ProducerID, opened.ProducerEpoch))
	}
}

// For good. `done` once the place is free for others, or that could not be told.
func (p *producerPlace) leave(done func()) {
	left := p.left
	p.left = true
	if left || !p.held || !p.link.up() {
		done()
		return
	}
	p.giveUp(p.identity.ProducerID, p.identity.ProducerEpoch, done)
}

func (p *producerPlace) giveUp(id uint64, epoch uint32, done func()) {
	p.link.call(wire.Ask(protocol.BodyProducerClose, id, epoch), func(any, *Error) { done() })
}

// Another run of sequences under the same id, so that a later open fences it, too. `stamp`: of the first
// batch that is not stored; without `sequenceKnown` the next epoch begins.
func (p *producerPlace) renumber(stamp batch.Stamp, sequenceKnown bool) (batch.Stamp, *Error) {
	if !sequenceKnown {
		stamp.Sequence = 0
		stamp.ProducerEpoch++
	}
	if p.producer.options.Instance == ProducerSingle && stamp.ProducerEpoch-p.identity.ProducerEpoch >= epochsPerOpen {
		return stamp, fail(ErrLimitReached, "producer %s has restarted its sequence numbers too often since it was opened", p.producer.options.Name).
			withRemedy("Close the producer and open it again.")
	}
	return stamp, nil
}
