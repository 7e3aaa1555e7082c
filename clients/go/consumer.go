package andyx

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/andyx/andyx/clients/go/internal/wire"
)

// SubscriptionType specifies how a subscription distributes messages among its consumers. The zero value leaves the
// type unspecified, and differs from all constants.
type SubscriptionType uint8

const (
	SubscriptionUnique   SubscriptionType = 4 // one consumer at a time receives all partitions
	SubscriptionFailover SubscriptionType = 1 // each partition has one active consumer, and the others stand by
	SubscriptionShared   SubscriptionType = 2 // each message goes to one of the consumers
	// SubscriptionQueue is a work queue: a shared, nonresilient subscription that by default has an ack timeout,
	// retries with back-off and a delivery limit. Its prefetch adapts to the speed of each consumer.
	SubscriptionQueue SubscriptionType = 3
)

func (t SubscriptionType) isShared() bool { return t == SubscriptionShared || t == SubscriptionQueue }

// SubscriptionMode specifies how many messages a subscription keeps in flight. The zero value leaves the mode
// unspecified, and differs from all constants.
type SubscriptionMode uint8

const (
	SubscriptionResilient    SubscriptionMode = 2 // you get a partition's next message after you answer the previous one
	SubscriptionNonresilient SubscriptionMode = 1 // as many as the prefetch limits allow
)

// Start is a position in a topic. The zero value is Latest.
type Start struct {
	kind  uint8 // as on the wire, with 0 and 1 exchanged
	value int64
}

// Latest returns the position after the newest message.
func Latest() Start { return Start{} }

// Earliest returns the position of the oldest stored message.
func Earliest() Start { return Start{kind: 1} }

// AtOffset returns the position of an offset, or the nearest position within the partition.
func AtOffset(offset uint64) Start { return Start{kind: 2, value: int64(offset)} }

// AtTime returns the position of the first message appended at or after a time.
func AtTime(at time.Time) Start { return Start{kind: 3, value: at.UnixMicro()} }

func (s Start) field() wire.Struct {
	kind := s.kind
	if kind < 2 {
		kind = 1 - kind
	}
	return wire.Start(kind, s.value)
}

// ConsumerOptions configures Client.Subscribe. Fields with a zero value use their defaults.
type ConsumerOptions struct {
	Topic        string
	Subscription string
	// Name identifies the consumer and must be unique within the subscription. Default: a random name.
	Name string
	// Type and Mode must match an existing subscription, except that a zero value adopts the subscription's
	// value; see also ExactType. A zero Type also adopts the key ordering. The default for a new subscription is
	// SubscriptionUnique and SubscriptionResilient. A queue is always nonresilient.
	Type SubscriptionType
	Mode SubscriptionMode
	// Start is where the subscription starts if this call creates it. Default: Latest.
	Start Start
	// NoCreate makes Subscribe fail with ErrUnknownSubscription instead of creating the subscription.
	NoCreate bool
	// KeyOrdered makes a shared subscription or a queue deliver the messages of each key in order.
	KeyOrdered bool
	// Priority applies to failover subscriptions: the consumers with the highest value get the partitions.
	Priority int32
	// TakeOver disconnects the current consumer of a unique subscription, or the consumer with the same name. That
	// consumer stops with ErrStaleAttach.
	TakeOver bool
	// AckTimeout is how long you have to acknowledge a message after you read it from its batch. After that, it is
	// redelivered. Default: the subscription's value.
	AckTimeout time.Duration
	// MaxDeliveries is the number of failed deliveries after which a message moves to the dead-letter topic.
	// Default: the subscription's value.
	MaxDeliveries uint32
	// CreditBytes and CreditMessages limit prefetching, across all partitions. Default: 16 MiB and 1,000,000
	// messages. In a queue, the prefetch adapts to your speed unless you set CreditMessages.
	CreditBytes    int
	CreditMessages int
	// AnswerTimeout is how long FlushAnswers waits without progress. Default: 30 s.
	AnswerTimeout time.Duration
	// Handler receives the batches one at a time on a goroutine of the consumer, in place of Poll. It can block,
	// and it can acknowledge messages immediately or later.
	Handler func(*Consumer, *MessageBatch)
	// OnError is called if a consumer with a Handler cannot continue; see Consumer.Poll for the errors. If it is
	// nil, the error is logged to ClientOptions.Logger.
	OnError func(error)
	// OnAssigned is called with the consumer's partitions, initially and after each change. It must not block.
	OnAssigned func([]uint32)
	// OnReceived is called when Poll has messages or an error to return, for programs that wait on several
	// sources. It must not block or call the consumer.
	OnReceived func()
	// MaxUnconfirmedAcks applies to resilient unique and failover subscriptions. The consumer prefetches, and
	// returns a partition's next message as soon as you have acknowledged the previous one, unless this many of
	// the partition's acknowledgements are not durable yet. A crash therefore repeats at most this many messages
	// per partition, in order. With Off, nothing is prefetched, and each message waits until the previous
	// acknowledgement is durable. Default: the subscription's DeliverySettings.MaxUnconfirmedAcks, or 4,096.
	MaxUnconfirmedAcks int
	// ExactType and ExactMode make Subscribe fail with ErrSubscriptionConflict if Type or Mode has its zero value
	// and the existing subscription is not unique or not resilient.
	ExactType, ExactMode bool
	// DeleteAfterIdle applies if Subscribe creates the subscription: it is deleted after this long without a consumer.
	DeleteAfterIdle time.Duration
	// WaitForTopic is how long Subscribe waits if the topic does not exist. After a wait, the start Latest means the
	// topic's first message.
	WaitForTopic time.Duration
}

const defaultCreditMessages, defaultMaxUnconfirmedAcks = 1_000_000, 4096

func (o *ConsumerOptions) complete() *Error {
	const maxCreditBytes, maxCreditMessages = 256 << 20, 10_000_000
	o.CreditBytes = orDefault(o.CreditBytes, 16<<20)
	o.AnswerTimeout = orDefault(o.AnswerTimeout, 30*time.Second)
	if err := checkName(o.Subscription, "the subscription"); err != nil {
		return err
	}
	switch {
	case o.CreditBytes < 1 || o.CreditBytes > maxCreditBytes:
		return fail(ErrBadArgument, "CreditBytes must be from 1 to %d", maxCreditBytes)
	case o.CreditMessages < 0 || o.CreditMessages > maxCreditMessages:
		return fail(ErrBadArgument, "CreditMessages must be from 1 to %d", maxCreditMessages)
	case o.AckTimeout < 0 || o.AckTimeout > maxAckTimeout || (o.AckTimeout > 0 && o.AckTimeout < time.Millisecond):
		return fail(ErrBadArgument, "AckTimeout must be 0, or from 1 ms to %v", maxAckTimeout)
	case o.KeyOrdered && !o.Type.isShared():
		return fail(ErrBadArgument, "KeyOrdered requires a shared subscription").withRemedy("Set Type to SubscriptionShared or SubscriptionQueue, or remove KeyOrdered.")
	case o.Type == SubscriptionQueue && o.Mode != SubscriptionNonresilient && o.ExactMode:
		return fail(ErrBadArgument, "a queue is always nonresilient").withRemedy("Remove ExactMode, or set Type to SubscriptionShared.")
	case o.Type > SubscriptionUnique || o.Mode > SubscriptionResilient:
		return fail(ErrBadArgument, "Type or Mode has an unknown value")
	}
	return nil
}

// ConsumerStats holds the counters of a consumer.
type ConsumerStats struct {
	MessagesReceived uint64
	BytesReceived    uint64
	AnswersConfirmed uint64 // messages whose answer the server has confirmed
	// AnswersRefused counts messages whose answer did not count, for example because they had moved to another
	// consumer. These messages may be redelivered.
	AnswersRefused uint64
	Reconnects     uint64 // how often the consumer has reopened all its partitions after losing one
	BufferedBytes  int
	// OutputsDropped counts acknowledgements whose outputs were not written, because the message had already been
	// answered or their topic was deleted. OutputsInDoubt counts those that were sent more than once instead: an
	// earlier attempt may have written them.
	OutputsDropped, OutputsInDoubt uint64
}

// Consumer receives the messages of one subscription. It is safe for concurrent use. The server pushes messages up
// to the prefetch limits, and they wait in the client for Poll or the Handler.
//
// A consumer can receive several messages of one key before you have answered the first, so processing them on
// several goroutines breaks their order. Use Client.Work to run the jobs of a key-ordered queue concurrently.
//
// Call Acknowledge, Skip or Unacknowledge for every message. The API calls these responses "answers". Delivery is
// at least once: a message whose acknowledgement was not confirmed may be redelivered.
type Consumer struct{ impl *consumerImpl }

// Subscribe opens a consumer, and creates the subscription at options.Start if it does not exist. The call takes
// at most ClientOptions.RequestTimeout. After it has returned, the consumer reconnects automatically, however long
// the servers are offline.
func (c *Client) Subscribe(ctx context.Context, options ConsumerOptions) (*Consumer, error) {
	return c.subscribe(ctx, options, nil)
}

// subscribe opens a plain consumer if worker is nil.
func (c *Client) subscribe(ctx context.Context, options ConsumerOptions, worker *workerState) (*Consumer, error) {
	if err := options.complete(); err != nil {
		return nil, err
	}
	topic, err := topicPath(options.Topic)
	if err != nil {
		return nil, err
	}
	if err := c.prepareSubscribe(ctx, &options); err != nil {
		return nil, err
	}
	c.warnOfSkippedJobs(ctx, &options)
	impl := &consumerImpl{
		core: c.core, options: options, topic: topic, streams: map[uint32]*stream{}, retries: map[uint32]streamRetry{}, refused: map[uint32]int{},
	}
	began, doWork := time.Now(), impl.doWork
	impl.buffer.init(&impl.options, func() time.Duration { return time.Since(began) }, func() { impl.core.loop.post(doWork) })
	impl.buffer.topic, impl.buffer.worker = &topic, worker
	impl.links.user = impl
	impl.attachment = newAttachment(impl)
	_, failed := await(ctx, c.core, func(done func(struct{}, *Error)) {
		impl.begin(func(err *Error) { done(struct{}{}, err) })
	})
	if failed != nil {
		c.core.loop.post(func() { impl.end(fail(ErrShuttingDown, "the consumer was not attached")) })
		return nil, failed
	}
	consumer := &Consumer{impl}
	if options.Handler != nil {
		h := &handling{ended: make(chan struct{})}
		h.context, h.stop = context.WithCancel(context.Background())
		impl.handling = h
		// Added on the loop, where the client's end is decided.
		if !c.core.loop.post(func() {
			c.core.goroutines.Add(1)
			go func() {
				defer c.core.goroutines.Done()
				defer close(h.ended)
				h.goroutine.Store(goroutineNumber())
				consumer.handle()
			}()
		}) {
			close(h.ended)
		}
	}
	return consumer, nil
}

// handling is the goroutine on which a Handler is called.
type handling struct {
	context   context.Context // ends with Close
	stop      context.CancelFunc
	goroutine atomic.Uint64
	ended     chan struct{}
}

func (c *Consumer) handle() {
	h := c.impl.handling
	defer h.stop()
	for {
		batch, err := c.poll(h.context)
		if err == nil {
			c.impl.options.Handler(c, batch)
			continue
		}
		if h.context.Err() != nil {
			return
		}
		switch {
		case errors.Is(err, ErrShuttingDown):
		case c.impl.options.OnError != nil:
			c.impl.options.OnError(err)
		default:
			c.impl.core.logger().Error("andyx: the consumer has stopped", "topic", c.impl.topic, "subscription", c.impl.options.Subscription, "error", err)
		}
		return
	}
}

// Poll waits for messages and returns a batch from one partition. If the context has ended, Poll returns its error
// even if messages are waiting. They remain for the next Poll, or return to the server on Close. In a
// resilient subscription and in a queue, each batch has one message. A larger batch ends early if the subscription is
// paused, and the rest follows after the pause.
//
// Any other error means that the consumer cannot continue: ErrSubscriptionBusy, ErrUnknownSubscription,
// ErrUnknownTopic, ErrStaleAttach (another consumer has taken over) or ErrShuttingDown. ErrBadBatch,
// ErrBadChecksum and ErrDecompressionFailed also report the offset that cannot be read.
//
// If you neither read nor answer a message for AckTimeout, the unread messages return to the server and the batch
// ends early. Unless the subscription is shared, this applies only to partitions with unacknowledged messages.
func (c *Consumer) Poll(ctx context.Context) (*MessageBatch, error) {
	if c.impl.options.Handler == nil || c.impl.buffer.hasFailed() {
		return c.poll(ctx)
	}
	err := fail(ErrBadArgument, "Poll cannot be used on a consumer that has a Handler")
	err.Remedy = "Process the messages in the Handler, or subscribe without one."
	return nil, err
}

func (c *Consumer) poll(ctx context.Context) (*MessageBatch, error) {
	if ctx.Err() != nil {
		return nil, errorOfContext(ctx)
	}
	buffer := &c.impl.buffer
	if buffer.unreadable.Load() != nil {
		if err := buffer.unreadable.Swap(nil); err != nil {
			return nil, c.leave(ctx, err)
		}
	}
	out, err := buffer.take(ctx)
	if err != nil {
		return nil, err
	}
	var batch *MessageBatch
	if received := out.received; out.progress == nil {
		batch, err = received.openOne(out.offset)
	} else {
		batch, err = openMessages(received.partition, received.batches, received.ranges, received.redeliveries)
	}
	if err != nil {
		return nil, c.leave(ctx, err)
	}
	batch.progress, batch.life, batch.unreadable = out.progress, out.life, &buffer.unreadable
	batch.controls, batch.origin = out.controls, out.origin
	return batch, nil
}

// Messages that nobody can answer would hold up their partition for as long as this consumer has it.
func (c *Consumer) leave(ctx context.Context, unreadable *Error) error {
	_ = c.close(ctx, unreadable)
	return unreadable
}

// Acknowledge marks a message as processed. Like all answers, it is queued and sent in a batch. FlushAnswers waits
// for the server's confirmation.
func (c *Consumer) Acknowledge(m *Message) {
	c.impl.buffer.answerMessage(answer{kind: AnswerAcknowledge}, m)
}

// Skip acknowledges a message and counts it as skipped.
func (c *Consumer) Skip(m *Message) { c.impl.buffer.answerMessage(answer{kind: AnswerSkip}, m) }

// Unacknowledge requests redelivery (a nack) after delay, which is capped at 7 days. If delay is 0, the
// subscription's back-off applies. This counts as a failed delivery.
//
// In a key-ordered subscription, later messages with the same key are not handed out before the retry, even during
// an outage. The partition's current batches end here, and their unread messages arrive in later batches.
// AnswerGiveBack has the same effect.
func (c *Consumer) Unacknowledge(m *Message, delay time.Duration) {
	c.impl.buffer.answerMessage(answerOf(AnswerUnacknowledge, delay), m)
}

// Extend restarts the ack timeout of a message that you are still processing.
func (c *Consumer) Extend(m *Message) { c.impl.buffer.answerMessage(answer{kind: AnswerExtend}, m) }

// DeadLetter moves a message to the dead-letter topic without further retries. The first 512 bytes of reason are
// stored with it.
func (c *Consumer) DeadLetter(m *Message, reason string) {
	c.impl.buffer.answerMessage(deadLetterAnswer(reason), m)
}

// DeadLetterRange applies DeadLetter to a range of offsets in one partition.
func (c *Consumer) DeadLetterRange(partition uint32, offsets OffsetRange, reason string) {
	c.answerRange(deadLetterAnswer(reason), partition, offsets)
}

const (
	maxAckTimeout  = 24 * time.Hour
	longestDelay   = 7 * 24 * time.Hour // that the server takes
	maxReasonBytes = 512
)

func delayMs(delay time.Duration) uint32 {
	return uint32(min(max(delay, 0), longestDelay).Milliseconds())
}

func answerOf(kind AnswerKind, delay time.Duration) answer {
	if kind != AnswerUnacknowledge {
		return answer{kind: kind}
	}
	return answer{kind: kind, delayMs: delayMs(delay)}
}

func deadLetterAnswer(reason string) answer {
	return answer{kind: AnswerDeadLetter, reason: truncateReason(reason)}
}

func truncateReason(reason string) string {
	return strings.ToValidUTF8(reason[:min(len(reason), maxReasonBytes)], "")
}

// Answer applies an answer to a range of offsets in one partition. If a message was already answered, the first
// answer stands. The delay applies only to AnswerUnacknowledge.
func (c *Consumer) Answer(kind AnswerKind, partition uint32, offsets OffsetRange, delay time.Duration) {
	c.answerRange(answerOf(kind, delay), partition, offsets)
}

func (c *Consumer) answerRange(given answer, partition uint32, offsets OffsetRange) {
	c.impl.buffer.answerRanges(given, partition, func() []wire.Range { return []wire.Range{wire.Range(offsets)} }, nil)
}

// AnswerBatch applies an answer to all messages of a batch, except unread ones that were withdrawn from it.
func (c *Consumer) AnswerBatch(kind AnswerKind, batch *MessageBatch, delay time.Duration) {
	if buffer := &c.impl.buffer; buffer.checkOrigin(batch.origin) != nil {
		buffer.mutex.Lock()
		defer buffer.mutex.Unlock()
		buffer.rejectsOrigin(batch.origin)
		return
	}
	c.impl.buffer.answerRanges(answerOf(kind, delay), batch.partition, batch.answerable, &batch.life)
	if late := batch.returnedButReadable(); late > 0 {
		c.impl.buffer.mutex.Lock()
		defer c.impl.buffer.mutex.Unlock()
		c.impl.buffer.countRefused(kind, late)
	}
}

// AcknowledgeBatch marks all messages of a batch as processed; see AnswerBatch.
func (c *Consumer) AcknowledgeBatch(batch *MessageBatch) { c.AnswerBatch(AnswerAcknowledge, batch, 0) }

// FlushAnswers waits until the server has durably stored all answers given so far.
//
// It returns ErrNotYours if an acknowledgement or skip since the previous flush came too late to count. The
// message may then be redelivered, and the consumer remains usable. It returns ErrTimedOut if the server confirms
// nothing for AnswerTimeout, and ErrBadArgument if it has ignored an answer to a job of another topic.
func (c *Consumer) FlushAnswers(ctx context.Context) error {
	return c.impl.buffer.flushAnswers(ctx).orNil()
}

// Close calls FlushAnswers, disconnects from the subscription and returns the error of the flush. Further calls
// have no effect. If a partition of a queue is reconnecting, Close waits up to 1 second for it.
//
// A Handler receives no more messages. Close waits for it until the context ends, unless the Handler itself is the
// caller. If other goroutines are processing messages, wait for them first: answers after Close are dropped, and
// their messages are redelivered.
func (c *Consumer) Close(ctx context.Context) error {
	impl := c.impl
	impl.buffer.mutex.Lock()
	closed := impl.buffer.failed != nil && impl.buffer.failed.Code == ErrShuttingDown
	impl.buffer.mutex.Unlock()
	if closed {
		return nil
	}
	if h := impl.handling; h != nil {
		h.stop()
		impl.buffer.returnAll()
		if h.goroutine.Load() != goroutineNumber() {
			select {
			case <-h.ended:
			case <-ctx.Done():
			}
		}
	}
	return c.close(ctx, fail(ErrShuttingDown, "the consumer is closed"))
}

func (c *Consumer) close(ctx context.Context, reason *Error) error {
	impl := c.impl
	err := impl.buffer.flushAnswers(ctx)
	if reason.Code == ErrShuttingDown {
		impl.awaitClaimStreams(ctx)
	}
	left, _ := await(ctx, impl.core, func(done func(<-chan struct{}, *Error)) {
		var left <-chan struct{}
		if !impl.ended {
			impl.dropStreams()
			left = impl.leaveRosters()
		}
		impl.attachment.detach(func() { done(left, nil) })
	})
	if left != nil {
		select {
		case <-left:
		case <-ctx.Done():
		case <-time.After(leaveTime):
		}
	}
	ended := make(chan struct{})
	if impl.core.loop.post(func() {
		impl.end(reason)
		close(ended)
	}) {
		<-ended
	}
	return err.orNil()
}

// Assigned returns the partitions that are currently assigned to the consumer.
func (c *Consumer) Assigned() []uint32 {
	partitions, _ := await(context.Background(), c.impl.core, func(done func([]uint32, *Error)) {
		done(c.impl.assignedPartitions(), nil)
	})
	return partitions
}

// AckTimeout returns the ack timeout that applies, which is the consumer's own or the subscription's. It is 0 if
// there is none. The subscription's value is known only after the consumer has been assigned a partition.
func (c *Consumer) AckTimeout() time.Duration {
	return orDefault(c.impl.options.AckTimeout, time.Duration(c.impl.ackTimeoutMs.Load())*time.Millisecond)
}

// Stats returns the counters since the consumer was opened.
func (c *Consumer) Stats() ConsumerStats {
	c.impl.buffer.mutex.Lock()
	defer c.impl.buffer.mutex.Unlock()
	return c.impl.buffer.stats
}

// ---- Behind the handle ----

const (
	looksPerAckTimeout   = 4
	reopenMs             = 20
	refusalsBeforeAttach = 3 // of one partition, in a row
	nothingToWaitFor     = int64(1) << 62
)

// A partition that is ours and could not be opened.
type streamRetry struct {
	failures  int
	notBefore int64
}

// consumerImpl has an attachment, which says which partitions it has, and a stream for each of them to where
// its main is. On the client's loop, but for what callers find in the buffer.
type consumerImpl struct {
	core       *core
	options    ConsumerOptions
	topic      string // the full path
	buffer     receiveBuffer
	links      watchedLinks
	attachment *attachment
	handling   *handling          // nil: the application polls
	streams    map[uint32]*stream // by partition

	assignment wire.Assignment
	topicID    uint32
	routes     []route                // of each partition of the topic
	retries    map[uint32]streamRetry // by partition
	refused    map[uint32]int         // how often in a row, as stale
	lastError  *Error                 // nil: none yet
	onAttached func(*Error)
	complete   bool // attached, and everything that was assigned is open
	learning   bool // partitions that are new to us
	refreshing bool
	closing    bool // see awaitClaimStreams
	ended      bool

	ackTimeoutMs atomic.Int64 // of the stream that was opened last
	lookEveryMs  int64        // the period of unseenTimer; 0: not started

	attachTimer, reopenTimer, unseenTimer, overdueTimer, staleTimer, expiryTimer *timer

	extendTimer   *timer // see job_runs.go
	extendEveryMs int64  // its period; 0: not started

	nextOutputWarningMs, nextDropWarningMs int64
	notices                                noticeLog
}

func (c *consumerImpl) begin(done func(*Error)) {
	c.onAttached = done
	c.attachTimer, c.reopenTimer, c.unseenTimer = c.core.loop.timer(), c.core.loop.timer(), c.core.loop.timer()
	c.overdueTimer, c.staleTimer, c.expiryTimer = c.core.loop.timer(), c.core.loop.timer(), c.core.loop.timer()
	c.extendTimer, c.notices.timer = c.core.loop.timer(), c.core.loop.timer()
	// Whoever has a consumer is not told that servers are away: it comes back with them.
	timeout := c.core.options.RequestTimeout.Milliseconds()
	c.attachTimer.start(timeout, func() {
		last := orDefault(c.lastError, c.core.cluster.trouble())
		c.end(fail(ErrTimedOut, "could not subscribe within %d ms; last error: %s: %s", timeout, last.Code.Error(), last.Message))
	})
	c.core.parts[c] = struct{}{}
	c.attachment.begin()
}

func (c *consumerImpl) checkComplete() {
	if c.complete || c.attachment.coordinator == nil {
		return
	}
	for partition, epoch := range c.assignment {
		if c.buffer.worker != nil { // It starts without the partitions that are unavailable.
			break
		}
		if stream := c.streams[partition]; stream == nil || !stream.isOpen || !stream.serves(epoch) {
			return
		}
	}
	c.complete = true
	if c.onAttached == nil {
		c.buffer.mutex.Lock()
		c.buffer.stats.Reconnects++
		c.buffer.mutex.Unlock()
		return
	}
	c.attachTimer.stop()
	c.attachment.takeOver = false // whoever was in the way is detached
	done := c.onAttached
	c.onAttached = nil
	done(nil)
}

// What the server and we know of the streams doesn't fit together.
func (c *consumerImpl) startOver(reason *Error, retriable bool) {
	if c.ended {
		return
	}
	if retriable && c.allStreamsTakeClaims() {
		clear(c.refused)
	} else {
		c.dropStreams()
	}
	c.attachment.startOver(reason, retriable)
}

func (c *consumerImpl) dropStreams() {
	unseen := c.buffer.takeUnseen()
	streams := c.streams
	c.streams = map[uint32]*stream{}
	for partition, stream := range streams {
		stream.close(true, unseen[partition])
	}
	c.assignment = nil
	clear(c.refused)
	clear(c.retries)
	c.reopenTimer.stop()
}

func (c *consumerImpl) stop(reason *Error) {
	if c.ended {
		return
	}
	c.ended = true
	c.attachment.stop()
	c.dropStreams()
	c.links.clear()
	c.attachTimer.stop()
	c.unseenTimer.stop()
	c.overdueTimer.stop()
	c.staleTimer.stop()
	c.expiryTimer.stop()
	c.extendTimer.stop()
	c.notices.timer.stop()
	c.logNotices(noticeCounts{})
	c.buffer.fail(reason)
	if done := c.onAttached; done != nil {
		c.onAttached = nil
		done(reason)
	}
	delete(c.core.parts, c)
}

func (c *consumerImpl) end(reason *Error) {
	if c.reopenTimer == nil { // never begun
		return
	}
	if !c.ended {
		c.dropStreams() // which tell what the application never got
		c.attachment.detach(func() {})
	}
	c.stop(reason)
	c.buffer.fail(reason)
}

// ---- Messages and answers ----

func (c *consumerImpl) doWork() {
	work := c.buffer.takeWork()
	for _, partition := range work.answers {
		if stream := c.streams[partition]; stream != nil {
			stream.sendAnswers()
			stream.retireIfAnswered()
		} else if _, ours := c.assignment[partition]; c.attachment.coordinator != nil && !ours {
			// Answered too late: the partition is somebody else's, who gets the messages again.
			c.buffer.dropAnswers(partition)
		} // else when it is open again; or when an attachment says whether it is still ours
	}
	for _, partition := range work.credit {
		if stream := c.streams[partition]; stream != nil {
			stream.grantCredit()
		}
	}
	if work.notices != (noticeCounts{}) {
		c.logNotices(work.notices)
	}
	for ; work.received > 0; work.received-- {
		c.options.OnReceived()
	}
}

// watchAckTimeout starts the timer that a new stream needs for its ack timeout.
func (c *consumerImpl) watchAckTimeout(rules streamRules) {
	if c.buffer.worker != nil {
		c.watchRuns(rules.ackTimeoutMs)
	}
	changed := c.ackTimeoutMs.Swap(rules.ackTimeoutMs) != rules.ackTimeoutMs
	every := max(rules.ackTimeoutMs/looksPerAckTimeout, 1)
	switch {
	case rules.ackTimeoutMs == 0:
	case rules.pipelined:
		if changed || !c.overdueTimer.armed() {
			c.failOverdue()
		}
	case c.lookEveryMs == 0 || every < c.lookEveryMs:
		c.lookEveryMs = every
		c.unseenTimer.startEvery(every, c.extendUnseen)
	}
}

func (c *consumerImpl) failOverdue() {
	if waitMs, some := c.buffer.failOverdue(); some {
		c.overdueTimer.start(waitMs, c.failOverdue)
	}
}

func (c *consumerImpl) giveBackStale() {
	if waitMs, some := c.buffer.giveBackStale(c.core.loop.now()); some {
		c.staleTimer.start(waitMs, c.giveBackStale)
	}
}

// Ack timeouts run from when the application got a message.
func (c *consumerImpl) extendUnseen() {
	for partition, unseen := range c.buffer.toExtend(c.core.loop.now()) {
		if stream := c.streams[uint32(partition)]; stream != nil && len(unseen) > 0 {
			stream.answerApart(AnswerExtend, unseen)
		}
	}
}

// ---- The partitions that are ours ----

func (c *consumerImpl) assignedPartitions() []uint32 {
	partitions := make([]uint32, 0, len(c.assignment))
	for partition := range c.assignment {
		partitions = append(partitions, partition)
	}
	slices.Sort(partitions)
	return partitions
}

func (c *consumerImpl) attached(topicID uint32) {
	if topicID != c.topicID { // it was made anew
		clear(c.routes)
	}
	c.topicID = topicID
	clear(c.retries)
}

func (c *consumerImpl) assigned(partitions wire.Assignment) {
	c.assignment = partitions
	c.buffer.allAnswersDue() // This drops those of partitions that are no longer assigned.
	if c.options.OnAssigned != nil {
		c.options.OnAssigned(c.assignedPartitions())
	}
	c.applyAssignment()
}

func (c *consumerImpl) applyAssignment() {
	if c.ended || c.attachment.coordinator == nil {
		return
	}
	for _, stream := range c.streamsNow() {
		epoch, ours := c.assignment[stream.partition]
		if !ours {
			stream.retire()
		} else if !stream.serves(epoch) || stream.retiring {
			delete(c.streams, stream.partition)
			stream.close(true, nil)
		}
	}
	for partition := range c.assignment {
		if int(partition) >= len(c.routes) {
			c.learnPartitions()
			return
		}
	}
	c.openMissing()
}

// They may change while one goes over them.
func (c *consumerImpl) streamsNow() []*stream {
	all := make([]*stream, 0, len(c.streams))
	for _, stream := range c.streams {
		all = append(all, stream)
	}
	slices.SortFunc(all, func(a, b *stream) int { return int(a.partition) - int(b.partition) })
	return all
}

// The topic has grown.
func (c *consumerImpl) learnPartitions() {
	if c.learning {
		return
	}
	c.learning = true
	attempt := c.attachment.attempt
	c.core.cluster.refresh(c.topic, func(topic *wire.TopicMetadata, err *Error) {
		if c.attachment.attempt != attempt || c.ended {
			return
		}
		c.learning = false
		before := len(c.routes)
		if err == nil {
			c.learned(topic)
		}
		if len(c.routes) > before {
			c.applyAssignment()
			return
		}
		c.startOver(orDefault(err, fail(ErrUnknownPartition, "the server assigned an unknown partition")), true)
	})
}

// Each partition that is ours, as soon as its main is known and connected. Called again whenever something of
// that has changed.
func (c *consumerImpl) openMissing() {
	if c.ended {
		return
	}
	c.buffer.grow(len(c.routes)) // Any refresh of the metadata can have added partitions.
	now := c.core.loop.now()
	next := nothingToWaitFor
	unknown := false
	for _, partition := range c.assignedPartitions() {
		if int(partition) >= len(c.routes) || c.streams[partition] != nil {
			continue
		}
		// Only a stream with claims cannot wait for the coordinator.
		if c.attachment.coordinator == nil && !c.buffer.takesClaims(partition) {
			continue
		}
		if notBefore := c.retries[partition].notBefore; notBefore > now {
			next = min(next, notBefore)
			continue
		}
		l := c.linkOf(partition)
		if l == nil {
			unknown = true
			continue
		}
		c.links.add(l)
		if l.up() { // else linkUp() comes here again
			c.openStream(partition, c.assignment[partition], l)
		}
	}
	if next != nothingToWaitFor {
		c.reopenTimer.start(next-now, c.openMissing)
	}
	if unknown {
		c.refresh()
	}
	c.checkComplete()
}

func (c *consumerImpl) streamOpened(partition uint32) {
	delete(c.refused, partition)
	delete(c.retries, partition)
	c.checkComplete()
}

func (c *consumerImpl) forgetStream(s *stream) {
	if c.streams[s.partition] == s {
		delete(c.streams, s.partition)
	}
}

func (c *consumerImpl) streamRetired(s *stream) { c.forgetStream(s) }

// The subscription was reset, or the partition is being taken away and Assigned says so soon: the same again,
// if it is still ours then. Who is refused again and again attaches anew.
func (c *consumerImpl) streamRefused(s *stream, reason *Error) {
	c.forgetStream(s)
	// The next attachment will say what is ours.
	isReset := s.takesClaims && reason.Code == ErrStaleAttach
	if c.attachment.coordinator == nil {
		s.end(!isReset)
		return
	}
	// What was given speaks of the past: after a reset these messages come again.
	s.end(s.takesClaims && !isReset)
	c.refused[s.partition]++
	if c.refused[s.partition] > refusalsBeforeAttach {
		c.startOver(reason, true)
		return
	}
	retry := c.retries[s.partition]
	retry.notBefore = c.core.loop.now() + reopenMs
	c.retries[s.partition] = retry
	c.openMissing()
}

// The partition is still ours: it goes on where its main is now, the others are not disturbed. A first
// redirect is followed at once, later ones with a back-off: two nodes may point at each other for a while.
func (c *consumerImpl) streamLost(s *stream, reason *Error) {
	c.forgetStream(s)
	if s.retiring {
		s.end(false)
		return
	}
	route := &c.routes[s.partition]
	switch reason.Code {
	case ErrNotMain:
		route.redirected(s.node, reason.node)
	case ErrConnectionLost:
		route.unreachable(s.node)
	}
	s.end(true)
	c.complete = false
	c.lastError = reason
	retry := c.retries[s.partition]
	first := retry.failures == 0 && reason.node != 0
	retry.failures++
	pause := int64(0)
	if !first {
		pause = c.core.backoff.after(retry.failures, &c.core.random)
	}
	if reason.Code == ErrObjectStoreUnavailable {
		// The stream opens even while the store is down, which resets the count of failures.
		pause += c.core.backoff.maxMs
	}
	retry.notBefore = c.core.loop.now() + pause
	c.retries[s.partition] = retry
	c.refresh()
	c.openMissing()
}

// ---- Where their mains are ----

func (c *consumerImpl) refresh() {
	if c.ended || c.refreshing {
		return
	}
	c.refreshing = true
	c.core.cluster.refresh(c.topic, func(topic *wire.TopicMetadata, err *Error) {
		c.refreshing = false
		if c.ended {
			return
		}
		if err != nil {
			c.reopenTimer.start(c.core.backoff.maxMs, c.openMissing)
			return
		}
		c.learned(topic)
		c.leaveReplaced()
		c.links.dropUnused(c.uses)
		c.openMissing()
	})
}

func (c *consumerImpl) uses(l *link) bool {
	if l == c.attachment.coordinator {
		return true
	}
	for partition := range c.assignment {
		if int(partition) < len(c.routes) && c.linkOf(partition) == l {
			return true
		}
	}
	for _, stream := range c.streams {
		if stream.link == l {
			return true
		}
	}
	return false
}

func (c *consumerImpl) learned(topic *wire.TopicMetadata) {
	if topic.TopicID < c.topicID { // from before it was made anew
		return
	}
	if topic.TopicID > c.topicID {
		c.routes = nil
	}
	c.topicID = topic.TopicID
	for len(c.routes) < len(topic.Partitions) {
		c.routes = append(c.routes, route{})
	}
	for i, main := range topic.Partitions {
		c.routes[i].learned(main)
	}
}

func (c *consumerImpl) linkOf(partition uint32) *link {
	return c.core.cluster.linkTo(c.routes[partition].node())
}

// What silent nodes had and others have now. Of a node that is heard, its own word is waited for: it may still
// confirm answers.
func (c *consumerImpl) leaveReplaced() {
	for _, stream := range c.streamsNow() {
		l := c.linkOf(stream.partition)
		if !stream.link.silent() || l == nil || l == stream.link || c.streams[stream.partition] != stream {
			continue
		}
		moved := fail(ErrNotMain, "the main has moved")
		moved.node = c.routes[stream.partition].node()
		c.streamLost(stream, moved)
	}
	// The coordinator is the main of one of the partitions.
	coordinator := c.attachment.coordinator
	if coordinator == nil || !coordinator.silent() {
		return
	}
	for i := range c.routes {
		if c.linkOf(uint32(i)) == coordinator {
			return
		}
	}
	c.attachment.lost(fail(ErrNotMain, "the coordinator has moved"))
}

func (c *consumerImpl) linkUp(*link) { c.openMissing() }

func (c *consumerImpl) linkSlowed(*link) {}

func (c *consumerImpl) linkSilent(l *link) {
	if !c.refreshing {
		c.core.cluster.doubt(l)
		c.refresh()
	}
}

// Only what was on this link is lost.
func (c *consumerImpl) linkDown(l *link, reason *Error) {
	if l == c.attachment.coordinator {
		told := *reason
		told.node = 0
		c.attachment.lost(&told)
	}
	for _, stream := range c.streamsNow() {
		if stream.link == l && c.streams[stream.partition] == stream {
			c.streamLost(stream, fail(ErrConnectionLost, "%s", reason.Message))
		}
	}
	// Those that waited for this link; metadata may name another main by now.
	waited := false
	for partition := range c.assignment {
		if int(partition) >= len(c.routes) || c.streams[partition] != nil || c.linkOf(partition) != l {
			continue
		}
		c.routes[partition].unreachable(c.routes[partition].node())
		waited = true
	}
	if waited {
		c.lastError = reason
		c.refresh()
	}
}

var (
	_ linkUser = (*consumerImpl)(nil)
	_ linkUser = (*producerImpl)(nil)
	_ linkUser = (*cluster)(nil)
)
