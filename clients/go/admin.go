package andyx

import (
	"context"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Admin is administration, and reading without a subscription. Safe for concurrent use. Each call takes at
// most ClientOptions.RequestTimeout. Errors are the server's, with their remedy, or ErrTimedOut.
type Admin struct{ core *core }

// Admin gives access to topics, subscriptions, producers and the cluster.
func (c *Client) Admin() *Admin { return &Admin{c.core} }

// PartitionInfo describes a partition. Offsets and bytes are of DescribeTopic only.
type PartitionInfo struct {
	Partition       uint32 // index in the topic
	PartitionID     uint32
	Main            uint32 // node id; 0: none
	MainEpoch       uint32
	Version         uint32 // of the partition's record
	Replicas        []uint32
	InSync          []uint32
	Observers       []uint32 // copies that never join the in-sync set
	Eligible        []uint32 // left the set, and may still be elected without loss
	MinInSync       uint32
	StartOffset     uint64
	CommittedOffset uint64
	Bytes           uint64
	ReplicaOffsets  []uint64      // durable end of each of Replicas, as the main knows it; NoOffset: it doesn't
	Note            string        // why offsets and bytes are missing; empty: they are not
	Lost            uint64        // messages that are gone from every copy, damaged on the disk
	LostRanges      []OffsetRange // where they were; of many, the lowest ones
	Damaged         []uint32      // copies with damage that is not repaired, as far as the main knows

	Discarded          uint64 // an upper bound on the acknowledged messages that failovers discarded
	ExpiredDeadLetters uint64 // in a dead-letter topic: unhandled dead letters that hard or size retention deleted
}

// TopicSpec is what a new topic is to be.
type TopicSpec struct {
	Partitions        uint32 // 0: 1
	ReplicationFactor uint32 // copies of each partition; 0: 3, or one on each broker
	MainOnly          bool   // acknowledged by one copy; the others follow behind, as observers
}

// TopicChange is what a topic is to be from now on.
type TopicChange struct {
	Partitions        uint32 // in all, never fewer than before; 0: as many as now
	ReplicationFactor uint32 // 0: as it is
}

// TopicInfo describes a topic.
type TopicInfo struct {
	Topic      string // tenant/product/component/topic
	TopicID    uint32
	CreatedUs  int64
	Partitions []PartitionInfo
}

// SubscriptionPartitionInfo describes what a subscription has of a partition.
type SubscriptionPartitionInfo struct {
	Partition          uint32
	StartOffset        uint64
	CommittedOffset    uint64
	Floor              uint64 // everything below is answered
	AnsweredAboveFloor uint64
	InFlight           uint64
	WaitingRedelivery  uint64
	Skipped            uint64
	LagMessages        uint64
	AttachedConsumer   string // who is active here; shared: all, separated by commas
	CreditMessages     uint64
	CreditBytes        uint64
	Blocked            string // empty, or why nothing is delivered
	Delayed            uint64 // wait for their deliver-at time
	DeadLettered       uint64 // since creation
	LagBytes           uint64 // estimate
	LagMs              uint64 // age of the oldest unanswered message; 0: there is none
	Lost               uint64 // damaged on the disk before they were answered; since creation
	Expired            uint64 // removed by retention before they were answered; since creation

	// BlockedCode is a stable code for Blocked, such as "delivering" or "no_consumer". It is "unavailable" if
	// the partition's main could not be queried.
	BlockedCode string
}

// ConsumerInfo describes a consumer that is attached.
type ConsumerInfo struct {
	Name       string
	Address    string
	Priority   int32
	AttachedUs int64
	Active     []uint32 // partitions that are delivered to it
}

// SubscriptionInfo describes a subscription. Partitions and Consumers are of DescribeSubscription only.
type SubscriptionInfo struct {
	Topic          string
	Name           string
	SubscriptionID uint32
	Type           SubscriptionType
	Mode           SubscriptionMode
	CreatedUs      int64
	KeyOrdered     bool
	Partitions     []SubscriptionPartitionInfo
	Consumers      []ConsumerInfo
	Note           string // why consumers are missing; empty: they are not
}

// LagMessages sums up what is unanswered, over all partitions. Only DescribeSubscription asks these: of
// subscriptions that were listed it is not known.
func (s *SubscriptionInfo) LagMessages() (lag uint64, known bool) {
	for i := range s.Partitions {
		lag += s.Partitions[i].LagMessages
	}
	return lag, len(s.Partitions) > 0
}

// SubscriptionSpec is what a new subscription is to be.
type SubscriptionSpec struct {
	Type       SubscriptionType
	Mode       SubscriptionMode
	Start      Start // default: Latest
	KeyOrdered bool  // shared only
}

// ProducerInfo describes a producer with a name.
type ProducerInfo struct {
	Name          string
	Instance      ProducerInstance
	ProducerID    uint64 // single only
	ProducerEpoch uint32 // single only: raised by each open; 0: never opened
	CreatedUs     int64
	Connected     uint32 // how many are open now
	Note          string // why Connected is not known; empty: it is
}

// OffsetInfo is what LookupOffset finds.
type OffsetInfo struct{ Offset, StartOffset, CommittedOffset uint64 }

// ReadResult is what Read finds.
type ReadResult struct {
	Messages        *MessageBatch // from the offset asked for; empty when there is none yet
	NextOffset      uint64        // where to read on
	StartOffset     uint64
	CommittedOffset uint64
}

// ---- Topics ----

// CreateTopic fails with ErrTopicExists where there is one of this name.
func (a *Admin) CreateTopic(ctx context.Context, topic string, spec TopicSpec) (*TopicInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, once, readTopics, protocol.BodyTopicCreate, path, orDefault(spec.Partitions, 1), spec.ReplicationFactor, spec.MainOnly)
}

// AlterTopic adds partitions, or changes the number of copies. Subscriptions that are there take new
// partitions from their beginning.
func (a *Admin) AlterTopic(ctx context.Context, topic string, change TopicChange) (*TopicInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readTopics, protocol.BodyTopicAlter, path, change.Partitions, change.ReplicationFactor)
}

// DeleteTopic deletes a topic with its messages and subscriptions.
func (a *Admin) DeleteTopic(ctx context.Context, topic string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyTopicDelete)
}

// PurgeTopic deletes the messages before a position, answered or not; `partition` -1: of all partitions.
// Readers see it at once. On the disks, and in the copies, it is done within seconds: a crash or a failover
// right after this may bring some of them back.
func (a *Admin) PurgeTopic(ctx context.Context, topic string, before Start, partition int32) error {
	return a.askOfTopic(ctx, topic, again, protocol.BodyTopicPurge, before.field(), partition)
}

// ListTopics lists the topics whose path begins with `prefix`; empty: all.
func (a *Admin) ListTopics(ctx context.Context, prefix string) ([]TopicInfo, error) {
	return askPages(ctx, a.core, readTopics, func(t *TopicInfo) string { return t.Topic }, protocol.BodyTopicList, prefix)
}

// DescribeTopic tells offsets and bytes of each partition, too.
func (a *Admin) DescribeTopic(ctx context.Context, topic string) (*TopicInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readTopics, protocol.BodyTopicDescribe, path)
}

// ---- Subscriptions ----

// CreateSubscription fails with ErrSubscriptionExists where there is one of this name.
func (a *Admin) CreateSubscription(ctx context.Context, topic, name string, spec SubscriptionSpec) (*SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, once, readSubscriptions, protocol.BodySubscriptionCreate, path, name, uint8(spec.Type), spec.Mode.number(),
		spec.Start.field(), spec.KeyOrdered)
}

// DeleteSubscription ends its consumers.
func (a *Admin) DeleteSubscription(ctx context.Context, topic, name string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodySubscriptionDelete, name)
}

// ListSubscriptions lists those of a topic.
func (a *Admin) ListSubscriptions(ctx context.Context, topic string) ([]SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	page, failed := ask(ctx, a.core, again, readSubscriptions, protocol.BodySubscriptionList, path)
	return page.entries, failed
}

// DescribeSubscription tells the state of each partition, and who consumes.
func (a *Admin) DescribeSubscription(ctx context.Context, topic, name string) (*SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readSubscriptions, protocol.BodySubscriptionDescribe, path, name)
}

// ResetSubscription moves the cursor of a partition; -1: of all of them.
func (a *Admin) ResetSubscription(ctx context.Context, topic, name string, to Start, partition int32) error {
	return a.askOfTopic(ctx, topic, again, protocol.BodySubscriptionReset, name, to.field(), partition)
}

// ---- Producers ----

// CreateProducer is idempotent; ErrProducerConflict where it has another instance type.
func (a *Admin) CreateProducer(ctx context.Context, topic, name string, instance ProducerInstance) (*ProducerInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readProducers, protocol.BodyProducerCreate, path, name, uint8(instance))
}

// DeleteProducer fences it.
func (a *Admin) DeleteProducer(ctx context.Context, topic, name string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyProducerDelete, name)
}

// ListProducers lists those with a name.
func (a *Admin) ListProducers(ctx context.Context, topic string) ([]ProducerInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askPages(ctx, a.core, readProducers, func(p *ProducerInfo) string { return p.Name }, protocol.BodyProducerList, path)
}

// ---- Data ----

// Read reads from `offset` on (ErrOffsetOutOfRange below the start or over the end), without a subscription.
// It waits up to maxWaitMs when nothing is there yet. maxBytes 0: 1 MiB. ErrCorrupt: messages there are
// damaged on the disk; the error's GoOnAt is the next offset that can be read.
func (a *Admin) Read(ctx context.Context, topic string, partition uint32, offset uint64, maxBytes, maxWaitMs uint32) (*ReadResult, error) {
	fields := []any{nil, partition, uint32(0), offset, orDefault(maxBytes, 1<<20), maxWaitMs}
	body, failed := a.askMain(ctx, topic, partition, int64(maxWaitMs), protocol.BodyRead, fields)
	if failed != nil {
		return nil, failed
	}
	reply, err := expect[*wire.ReadReply](body, nil)
	if err != nil {
		return nil, err
	}
	var ranges []wire.Range
	for rest := reply.Batches; len(rest) > 0; {
		size, broken := batch.SizeOf(rest)
		if broken != nil {
			return nil, errorOfBatch(broken)
		}
		first, last := batch.OffsetsOf(rest)
		if last >= offset {
			ranges = append(ranges, wire.Range{First: max(first, offset), Last: last})
		}
		rest = rest[size:]
	}
	messages, err := openMessages(partition, reply.Batches, ranges, nil)
	if err != nil {
		return nil, err
	}
	result := &ReadResult{Messages: messages, NextOffset: offset, StartOffset: reply.StartOffset, CommittedOffset: reply.CommittedOffset}
	if len(ranges) > 0 {
		result.NextOffset = ranges[len(ranges)-1].Last + 1
	}
	return result, nil
}

// LookupOffset tells the offset that a position means now.
func (a *Admin) LookupOffset(ctx context.Context, topic string, partition uint32, at Start) (OffsetInfo, error) {
	body, failed := a.askMain(ctx, topic, partition, 0, protocol.BodyLookupOffset, []any{nil, partition, at.field()})
	if failed != nil {
		return OffsetInfo{}, failed
	}
	reply, err := expect[*wire.LookupOffsetReply](body, nil)
	if err != nil {
		return OffsetInfo{}, err
	}
	return OffsetInfo{reply.Offset, reply.StartOffset, reply.CommittedOffset}, nil
}

// ---- Asking ----

// The answer of a partition's main. The first field becomes the topic's id.
func (a *Admin) askMain(ctx context.Context, topic string, partition uint32, extraMs int64, kind protocol.Body, fields []any) (any, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return await(ctx, a.core, func(done func(any, *Error)) {
		a.core.cluster.topic(wantedBy(ctx), path, false, func(found *wire.TopicMetadata, err *Error) {
			if err == nil && int(partition) >= len(found.Partitions) {
				err = fail(ErrUnknownPartition, "%s has the partitions 0 to %d, not %d", path, len(found.Partitions)-1, partition)
			}
			if err != nil {
				done(nil, err)
				return
			}
			fields[0] = found.TopicID
			a.core.cluster.call(wantedBy(ctx), found.Partitions[partition].Main, wire.Ask(kind, fields...), again, extraMs, done)
		})
	})
}

func (a *Admin) askOfTopic(ctx context.Context, topic string, repeat repeat, kind protocol.Body, fields ...any) error {
	path, err := topicPath(topic)
	if err != nil {
		return err
	}
	return askDone(ctx, a.core, repeat, kind, append([]any{path}, fields...)...)
}

func askAny(ctx context.Context, c *core, repeat repeat, kind protocol.Body, fields ...any) (any, error) {
	return await(ctx, c, func(done func(any, *Error)) {
		c.cluster.call(wantedBy(ctx), 0, wire.Ask(kind, fields...), repeat, 0, done)
	})
}

func askDone(ctx context.Context, c *core, repeat repeat, kind protocol.Body, fields ...any) error {
	body, failed := askAny(ctx, c, repeat, kind, fields...)
	if failed != nil {
		return failed
	}
	_, err := expect[*wire.Done](body, nil)
	return err.orNil()
}

// Entries of a list that may come in several answers.
type page[T any] struct {
	entries []T
	more    bool
}

// How the table of an answer is read; false: it has another type.
type readBody[T any] func(*wire.Other) (T, bool)

func ask[T any](ctx context.Context, c *core, repeat repeat, read readBody[T], kind protocol.Body, fields ...any) (value T, err error) {
	body, err := askAny(ctx, c, repeat, kind, fields...)
	if err != nil {
		return value, err
	}
	table, failed := expect[*wire.Other](body, nil)
	if failed != nil {
		return value, failed
	}
	known := false
	if broken := wire.Guard(func() { value, known = read(table) }); broken != nil {
		return value, fail(ErrBadFrame, "%v", broken)
	}
	if !known {
		return value, fail(ErrInternal, "the answer has another type: %v", table.Type)
	}
	return value, nil
}

func askOne[T any](ctx context.Context, c *core, repeat repeat, read readBody[page[T]], kind protocol.Body, fields ...any) (*T, error) {
	all, err := ask(ctx, c, repeat, read, kind, fields...)
	if err != nil {
		return nil, err
	}
	if len(all.entries) != 1 {
		return nil, fail(ErrInternal, "the answer has %d entries, and should have one", len(all.entries))
	}
	return &all.entries[0], nil
}

// The last field of the request is the name behind which to go on.
func askPages[T any](ctx context.Context, c *core, read readBody[page[T]], name func(*T) string, kind protocol.Body, fields ...any) ([]T, error) {
	var all []T
	after := ""
	for {
		next, err := ask(ctx, c, again, read, kind, append(fields[:len(fields):len(fields)], after)...)
		if err != nil {
			return nil, err
		}
		all = append(all, next.entries...)
		if !next.more {
			return all, nil
		}
		if len(next.entries) == 0 || name(&all[len(all)-1]) == after {
			return nil, fail(ErrInternal, "the answer has no entries and says that there are more")
		}
		after = name(&all[len(all)-1])
	}
}

// ---- Reading answers ----

// The entries of a vector.
func entries[T, E any](length int, get func(*E, int) bool, read func(*E) T) []T {
	if length == 0 {
		return nil
	}
	var out []T
	var entry E
	for i := 0; i < length && get(&entry, i); i++ {
		out = append(out, read(&entry))
	}
	return out
}

func numbers[T any](length int, get func(int) T) []T {
	var out []T
	for i := 0; i < length; i++ {
		out = append(out, get(i))
	}
	return out
}

func readTopics(t *wire.Other) (page[TopicInfo], bool) {
	var in protocol.TopicReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	return page[TopicInfo]{entries(in.TopicsLength(), in.Topics, topicInfo), in.More()}, t.Type == protocol.BodyTopicReply
}

func topicInfo(in *protocol.TopicInfo) TopicInfo {
	return TopicInfo{
		Topic: string(in.Topic()), TopicID: in.TopicId(), CreatedUs: in.CreatedUs(),
		Partitions: entries(in.PartitionsLength(), in.Partitions, partitionInfo),
	}
}

func offsetRange(in *protocol.OffsetRange) OffsetRange { return OffsetRange{in.First(), in.Last()} }

func partitionInfo(in *protocol.PartitionInfo) PartitionInfo {
	return PartitionInfo{
		Partition: in.Partition(), PartitionID: in.PartitionId(), Main: in.Main(), MainEpoch: in.MainEpoch(), Version: in.Version(),
		Replicas: numbers(in.ReplicasLength(), in.Replicas), InSync: numbers(in.InSyncLength(), in.InSync),
		Observers: numbers(in.ObserversLength(), in.Observers), Eligible: numbers(in.EligibleLength(), in.Eligible),
		MinInSync: in.MinInSync(), StartOffset: in.StartOffset(), CommittedOffset: in.CommittedOffset(), Bytes: in.Bytes(),
		ReplicaOffsets: numbers(in.ReplicaOffsetsLength(), in.ReplicaOffsets), Note: string(in.Note()), Lost: in.Lost(),
		LostRanges: entries(in.LostRangesLength(), in.LostRanges, offsetRange), Damaged: numbers(in.DamagedLength(), in.Damaged),
		Discarded: in.Discarded(), ExpiredDeadLetters: in.ExpiredDeadLetters(),
	}
}

func readSubscriptions(t *wire.Other) (page[SubscriptionInfo], bool) {
	var in protocol.SubscriptionReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	return page[SubscriptionInfo]{entries: entries(in.SubscriptionsLength(), in.Subscriptions, subscriptionInfo)}, t.Type == protocol.BodySubscriptionReply
}

func subscriptionInfo(in *protocol.SubscriptionInfo) SubscriptionInfo {
	return SubscriptionInfo{
		Topic: string(in.Topic()), Name: string(in.Name()), SubscriptionID: in.SubscriptionId(),
		Type: SubscriptionType(in.Type()), Mode: SubscriptionMode(in.Mode()), CreatedUs: in.CreatedUs(), KeyOrdered: in.KeyOrdered(),
		Partitions: entries(in.PartitionsLength(), in.Partitions, subscriptionPartitionInfo),
		Consumers:  entries(in.ConsumersLength(), in.Consumers, consumerInfo), Note: string(in.Note()),
	}
}

func subscriptionPartitionInfo(in *protocol.SubscriptionPartitionInfo) SubscriptionPartitionInfo {
	return SubscriptionPartitionInfo{
		Partition: in.Partition(), StartOffset: in.StartOffset(), CommittedOffset: in.CommittedOffset(), Floor: in.Floor(),
		AnsweredAboveFloor: in.AnsweredAboveFloor(), InFlight: in.InFlight(), WaitingRedelivery: in.WaitingRedelivery(),
		Skipped: in.Skipped(), LagMessages: in.LagMessages(), AttachedConsumer: string(in.AttachedConsumer()),
		CreditMessages: in.CreditMessages(), CreditBytes: in.CreditBytes(), Blocked: string(in.Blocked()), Delayed: in.Delayed(),
		DeadLettered: in.DeadLettered(), LagBytes: in.LagBytes(), LagMs: in.LagMs(), Lost: in.Lost(), Expired: in.Expired(),
		BlockedCode: blockedCode(string(in.Blocked())),
	}
}

func consumerInfo(in *protocol.ConsumerInfo) ConsumerInfo {
	return ConsumerInfo{string(in.Name()), string(in.Address()), in.Priority(), in.AttachedUs(), numbers(in.ActiveLength(), in.Active)}
}

func readProducers(t *wire.Other) (page[ProducerInfo], bool) {
	var in protocol.ProducerReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	note := string(in.Note())
	all := entries(in.ProducersLength(), in.Producers, func(p *protocol.ProducerInfo) ProducerInfo {
		return ProducerInfo{string(p.Name()), ProducerInstance(p.Instance()), p.ProducerId(), p.ProducerEpoch(), p.CreatedUs(), p.Connected(), note}
	})
	return page[ProducerInfo]{all, in.More()}, t.Type == protocol.BodyProducerReply
}
