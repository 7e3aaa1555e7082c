package andyx

import (
	"context"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Admin manages the cluster and its resources, and reads messages without a subscription. It is safe for
// concurrent use. Each request takes at most ClientOptions.RequestTimeout, and fails with the server's error or
// with ErrTimedOut.
type Admin struct{ core *core }

// Admin returns the administration API.
func (c *Client) Admin() *Admin { return &Admin{c.core} }

// PartitionInfo describes a partition. Only DescribeTopic fills in StartOffset and the later fields.
type PartitionInfo struct {
	Partition       uint32 // the index within the topic
	PartitionID     uint32
	Main            uint32 // the node id of the main (leader); 0 if there is none
	MainEpoch       uint32
	Version         uint32 // the version of the partition's metadata
	Replicas        []uint32
	InSync          []uint32
	Observers       []uint32 // replicas that never join the in-sync set
	Eligible        []uint32 // replicas that left the in-sync set but can be elected without data loss
	MinInSync       uint32
	StartOffset     uint64
	CommittedOffset uint64 // the high watermark
	Bytes           uint64
	ReplicaOffsets  []uint64      // the durable end offset of each node in Replicas; NoOffset if unknown
	Note            string        // why the offsets and size are missing; empty if they are present
	Lost            uint64        // messages that are corrupt on every replica
	LostRanges      []OffsetRange // their offsets; only the lowest ranges if there are many
	Damaged         []uint32      // replicas with known corruption that has not been repaired

	Discarded          uint64 // an upper bound on the acknowledged messages that failovers discarded
	ExpiredDeadLetters uint64 // in a dead-letter topic: unhandled dead letters that hard or size retention deleted
	HeldBackBy         string // the subscription or Kafka group for which soft retention keeps expired messages
	IndexedOffset      uint64 // the end of the key index; NoOffset if the topic has none

	// Holds says what holds back retention, compaction, tiering, erasure or delivery. The wording can change.
	Holds []string
}

// TopicSpec describes a topic to create.
type TopicSpec struct {
	Partitions        uint32 // default: 1
	ReplicationFactor uint32 // replicas per partition; default: 3, or one per broker if there are fewer
	MainOnly          bool   // replicate asynchronously: only the main acknowledges, and the others are observers
	Compacted         bool   // keep only the last message of each key, and require keys
}

// TopicChange describes a change to a topic. A zero field keeps the current value.
type TopicChange struct {
	Partitions        uint32 // the new total, which cannot be lower than the current one
	ReplicationFactor uint32 // replicas per partition
}

// TopicInfo describes a topic.
type TopicInfo struct {
	Topic      string // tenant/product/component/topic
	TopicID    uint32
	CreatedUs  int64
	Partitions []PartitionInfo
	Compacted  bool
}

// SubscriptionPartitionInfo describes the progress of a subscription in one partition.
type SubscriptionPartitionInfo struct {
	Partition          uint32
	StartOffset        uint64
	CommittedOffset    uint64
	Floor              uint64 // the ack floor: all messages below it are acknowledged
	AnsweredAboveFloor uint64
	InFlight           uint64
	WaitingRedelivery  uint64
	Skipped            uint64
	LagMessages        uint64
	AttachedConsumer   string // the active consumer; in a shared subscription, all of them, separated by commas
	CreditMessages     uint64
	CreditBytes        uint64
	Blocked            string // why nothing is being delivered, or empty; programs should use BlockedCode
	Delayed            uint64 // messages that are waiting for their delivery time
	DeadLettered       uint64 // messages moved to the dead-letter topic since the subscription was created
	LagBytes           uint64 // an estimate
	LagMs              uint64 // the age of the oldest unacknowledged message; 0 if there is none
	Lost               uint64 // the total of messages lost to corruption before they were acknowledged
	Expired            uint64 // the total of messages that retention deleted before they were acknowledged

	// BlockedCode is a stable code for Blocked, such as "delivering" or "no_consumer". It is "unavailable" if
	// the partition's main could not be queried.
	BlockedCode string
	Filtered    uint64 // the total of messages that did not match the filter

	// PausedAtUnconfirmedAcks is the limit of unconfirmed acknowledgements if it is holding back the consumer, and
	// otherwise 0.
	PausedAtUnconfirmedAcks uint32
	PausedByOwnLimit        bool // the consumer has set that limit, and not the subscription

	TTLExpired uint64 // the total of messages that passed their TTL or the subscription's MaxAge
	Cancelled  uint64 // the total of delayed messages that were cancelled
}

// ConsumerInfo describes a connected consumer.
type ConsumerInfo struct {
	Name       string
	Address    string
	Priority   int32
	AttachedUs int64
	Active     []uint32 // the partitions that are being delivered to it
}

// SubscriptionInfo describes a subscription. Only DescribeSubscription fills in Partitions and Consumers.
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
	Note           string           // why the consumers are missing; empty if they are present
	Delivery       DeliverySettings // a zero field means that the setting is off
	Where, Key     string           // the filter, as in SubscriptionSpec

	DeadLetterExpired bool // as in SubscriptionSpec
	Paused            bool
	PausedUntilUs     int64 // when the pause ends; 0 if only ResumeSubscription ends it
}

// LagMessages returns the total lag of all partitions. The lag is known only in the result of
// DescribeSubscription, not in that of ListSubscriptions.
func (s *SubscriptionInfo) LagMessages() (lag uint64, known bool) {
	for i := range s.Partitions {
		lag += s.Partitions[i].LagMessages
	}
	return lag, len(s.Partitions) > 0
}

// SubscriptionSpec describes a subscription to create.
type SubscriptionSpec struct {
	Type       SubscriptionType
	Mode       SubscriptionMode // ignored for a queue
	Start      Start            // default: Latest
	KeyOrdered bool             // requires SubscriptionShared or SubscriptionQueue
	Delivery   DeliverySettings
	// Only messages that meet the conditions in Where, such as "total > 100", and have this Key are delivered.
	// The server acknowledges the others. An empty string selects all messages.
	Where, Key string
	// DeadLetterExpired makes an expired message a dead letter. Otherwise, it is only counted.
	DeadLetterExpired bool
}

// ProducerInfo describes a named producer.
type ProducerInfo struct {
	Name          string
	Instance      ProducerInstance
	ProducerID    uint64 // set only for ProducerSingle
	ProducerEpoch uint32 // for ProducerSingle, increases with each open; 0 if it was never opened
	CreatedUs     int64
	Connected     uint32 // the number of instances that are currently open
	Note          string // why Connected is unknown; empty if it is known
}

// OffsetInfo is the result of LookupOffset: the offset, and the current bounds of its partition.
type OffsetInfo struct{ Offset, StartOffset, CommittedOffset uint64 }

// ReadResult is the result of Read.
type ReadResult struct {
	Messages        *MessageBatch // the messages from the requested offset; empty if there are none yet
	NextOffset      uint64        // the offset for the next Read
	StartOffset     uint64
	CommittedOffset uint64
}

// ---- Topics ----

// CreateTopic creates a topic. It returns ErrTopicExists if the name is in use.
func (a *Admin) CreateTopic(ctx context.Context, topic string, spec TopicSpec) (*TopicInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, once, readTopics, protocol.BodyTopicCreate, path, orDefault(spec.Partitions, 1), spec.ReplicationFactor, spec.MainOnly, spec.Compacted)
}

// AlterTopic adds partitions or changes the replication factor. Existing subscriptions consume new partitions from
// the beginning.
func (a *Admin) AlterTopic(ctx context.Context, topic string, change TopicChange) (*TopicInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readTopics, protocol.BodyTopicAlter, path, change.Partitions, change.ReplicationFactor)
}

// DeleteTopic deletes a topic with its messages and subscriptions. It returns ErrNotEmpty while outputs from or to the
// topic are pending.
func (a *Admin) DeleteTopic(ctx context.Context, topic string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyTopicDelete)
}

// DeleteTopicAndOutputs deletes a topic even if that drops pending outputs.
func (a *Admin) DeleteTopicAndOutputs(ctx context.Context, topic string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyTopicDelete, true)
}

// PurgeTopic deletes the messages before a position, whether or not they were acknowledged. Partition -1 selects
// all partitions. A confirmed purge survives a failover. After a lost connection or a timeout, the request is not
// repeated, and may still take effect.
func (a *Admin) PurgeTopic(ctx context.Context, topic string, before Start, partition int32) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyTopicPurge, before.field(), partition)
}

// ListTopics returns the topics whose full path starts with prefix.
func (a *Admin) ListTopics(ctx context.Context, prefix string) ([]TopicInfo, error) {
	return askPages(ctx, a.core, readTopics, func(t *TopicInfo) string { return t.Topic }, protocol.BodyTopicList, prefix)
}

// DescribeTopic returns a topic, including the offsets and size of each partition.
func (a *Admin) DescribeTopic(ctx context.Context, topic string) (*TopicInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readTopics, protocol.BodyTopicDescribe, path)
}

// ---- Subscriptions ----

// CreateSubscription creates a subscription. It returns ErrSubscriptionExists if the name is in use.
func (a *Admin) CreateSubscription(ctx context.Context, topic, name string, spec SubscriptionSpec) (*SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	delivery, err := spec.Delivery.field(nilIfZero(spec.Where), nilIfZero(spec.Key), nilIfZero(spec.DeadLetterExpired))
	if err != nil {
		return nil, err
	}
	kind, mode, queue := wireType(spec.Type, spec.Mode)
	return askOne(ctx, a.core, once, readSubscriptions, protocol.BodySubscriptionCreate, path, name, kind, mode, spec.Start.field(), spec.KeyOrdered, queue, delivery)
}

// AlterSubscription changes a subscription without losing its position. If the type, mode or key ordering changes,
// its consumers reconnect, and those that specify the previous values stop with ErrSubscriptionConflict.
func (a *Admin) AlterSubscription(ctx context.Context, topic, name string, change SubscriptionChange) (*SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	delivery, err := change.Delivery.field(change.Where, change.Key, change.DeadLetterExpired)
	if err != nil {
		return nil, err
	}
	kind, _, queue := wireType(valueOf(change.Type), SubscriptionResilient)
	return askOne(ctx, a.core, again, readSubscriptions, protocol.BodySubscriptionAlter, path, name,
		change.Type != nil, kind, queue, change.Mode != nil, valueOf(change.Mode).number(),
		change.KeyOrdered != nil, valueOf(change.KeyOrdered), delivery)
}

// DeleteSubscription deletes a subscription and disconnects its consumers.
func (a *Admin) DeleteSubscription(ctx context.Context, topic, name string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodySubscriptionDelete, name)
}

// ListSubscriptions returns the subscriptions of a topic.
func (a *Admin) ListSubscriptions(ctx context.Context, topic string) ([]SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	page, failed := ask(ctx, a.core, again, readSubscriptions, protocol.BodySubscriptionList, path)
	return page.entries, failed
}

// DescribeSubscription returns a subscription, including its consumers and the state of each partition.
func (a *Admin) DescribeSubscription(ctx context.Context, topic, name string) (*SubscriptionInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readSubscriptions, protocol.BodySubscriptionDescribe, path, name)
}

// ResetSubscription moves a subscription to a position. Partition -1 selects all partitions.
func (a *Admin) ResetSubscription(ctx context.Context, topic, name string, to Start, partition int32) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodySubscriptionReset, name, to.field(), partition)
}

// ---- Producers ----

// CreateProducer registers a named producer. It is idempotent, but returns ErrProducerConflict if the name is
// registered with another instance type.
func (a *Admin) CreateProducer(ctx context.Context, topic, name string, instance ProducerInstance) (*ProducerInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askOne(ctx, a.core, again, readProducers, protocol.BodyProducerCreate, path, name, uint8(instance))
}

// DeleteProducer deletes a named producer and fences its open instances.
func (a *Admin) DeleteProducer(ctx context.Context, topic, name string) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyProducerDelete, name)
}

// ListProducers returns the named producers of a topic.
func (a *Admin) ListProducers(ctx context.Context, topic string) ([]ProducerInfo, error) {
	path, err := topicPath(topic)
	if err != nil {
		return nil, err
	}
	return askPages(ctx, a.core, readProducers, func(p *ProducerInfo) string { return p.Name }, protocol.BodyProducerList, path)
}

// ---- Data ----

// Read reads messages from offset without a subscription, and waits up to maxWaitMs if there are none yet. If
// maxBytes is 0, the limit is 1 MiB.
//
// It returns ErrOffsetOutOfRange if the offset is outside the partition. It returns ErrCorrupt if the stored
// messages are corrupt; the error's GoOnAt is then the next readable offset.
func (a *Admin) Read(ctx context.Context, topic string, partition uint32, offset uint64, maxBytes, maxWaitMs uint32) (*ReadResult, error) {
	result, _, err := a.read(ctx, topic, partition, offset, maxBytes, maxWaitMs)
	return result, err
}

func (a *Admin) read(ctx context.Context, topic string, partition uint32, offset uint64, maxBytes, maxWaitMs uint32) (*ReadResult, *wire.ReadReply, error) {
	fields := []any{nil, partition, uint32(0), offset, orDefault(maxBytes, 1<<20), maxWaitMs}
	body, failed := a.askMain(ctx, topic, partition, int64(maxWaitMs), protocol.BodyRead, fields)
	if failed != nil {
		return nil, nil, failed
	}
	reply, err := expect[*wire.ReadReply](body, nil)
	if err != nil {
		return nil, nil, err
	}
	var ranges []wire.Range
	for rest := reply.Batches; len(rest) > 0; {
		size, broken := batch.SizeOf(rest)
		if broken != nil {
			return nil, nil, errorOfBatch(broken)
		}
		first, last := batch.OffsetsOf(rest)
		if last >= offset {
			ranges = append(ranges, wire.Range{First: max(first, offset), Last: last})
		}
		rest = rest[size:]
	}
	messages, err := openMessages(partition, reply.Batches, ranges, nil)
	if err != nil {
		return nil, nil, err
	}
	messages.cancelled = reply.Cancelled
	result := &ReadResult{Messages: messages, NextOffset: offset, StartOffset: reply.StartOffset, CommittedOffset: reply.CommittedOffset}
	if len(ranges) > 0 {
		result.NextOffset = ranges[len(ranges)-1].Last + 1
	}
	return result, reply, nil
}

// LookupOffset returns the offset that a position currently refers to.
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
				err = fail(ErrUnknownPartition, "%s has no partition %d; the last one is %d", path, partition, len(found.Partitions)-1)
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
	return readReply(body, read)
}

func readReply[T any](body any, read readBody[T]) (value T, err error) {
	table, failed := expect[*wire.Other](body, nil)
	if failed != nil {
		return value, failed
	}
	known := false
	if broken := wire.Guard(func() { value, known = read(table) }); broken != nil {
		return value, fail(ErrBadFrame, "%v", broken)
	}
	if !known {
		return value, fail(ErrInternal, "unexpected response type %v", table.Type)
	}
	return value, nil
}

func askOne[T any](ctx context.Context, c *core, repeat repeat, read readBody[page[T]], kind protocol.Body, fields ...any) (*T, error) {
	return onlyEntry(ask(ctx, c, repeat, read, kind, fields...))
}

func onlyEntry[T any](all page[T], err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	if len(all.entries) != 1 {
		return nil, fail(ErrInternal, "the response has %d entries instead of one", len(all.entries))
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
			return nil, fail(ErrInternal, "the response announces more entries but makes no progress")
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
		Partitions: entries(in.PartitionsLength(), in.Partitions, partitionInfo), Compacted: in.Compacted(),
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
		Discarded: in.Discarded(), ExpiredDeadLetters: in.ExpiredDeadLetters(), HeldBackBy: string(in.HeldBackBy()),
		IndexedOffset: uint64(in.IndexedOffset()),
		Holds:         numbers(in.HoldsLength(), func(i int) string { return string(in.Holds(i)) }),
	}
}

func readSubscriptions(t *wire.Other) (page[SubscriptionInfo], bool) {
	var in protocol.SubscriptionReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	return page[SubscriptionInfo]{entries: entries(in.SubscriptionsLength(), in.Subscriptions, subscriptionInfo)}, t.Type == protocol.BodySubscriptionReply
}

func subscriptionInfo(in *protocol.SubscriptionInfo) SubscriptionInfo {
	info := SubscriptionInfo{
		Topic: string(in.Topic()), Name: string(in.Name()), SubscriptionID: in.SubscriptionId(),
		Type: typeOf(uint8(in.Type()), in.Queue()), Mode: modeOf(uint8(in.Mode())), CreatedUs: in.CreatedUs(), KeyOrdered: in.KeyOrdered(),
		Partitions: entries(in.PartitionsLength(), in.Partitions, subscriptionPartitionInfo),
		Consumers:  entries(in.ConsumersLength(), in.Consumers, consumerInfo), Note: string(in.Note()),
		Delivery: deliverySettings(in.Delivery(nil)), Paused: in.Paused(), PausedUntilUs: in.PausedUntilUs(),
	}
	if delivery := in.Delivery(nil); delivery != nil {
		info.Where, info.Key = string(delivery.FilterWhere()), string(delivery.FilterKey())
		info.DeadLetterExpired = delivery.DeadLetterExpired() > 0
	}
	return info
}

func subscriptionPartitionInfo(in *protocol.SubscriptionPartitionInfo) SubscriptionPartitionInfo {
	return SubscriptionPartitionInfo{
		Partition: in.Partition(), StartOffset: in.StartOffset(), CommittedOffset: in.CommittedOffset(), Floor: in.Floor(),
		AnsweredAboveFloor: in.AnsweredAboveFloor(), InFlight: in.InFlight(), WaitingRedelivery: in.WaitingRedelivery(),
		Skipped: in.Skipped(), LagMessages: in.LagMessages(), AttachedConsumer: string(in.AttachedConsumer()),
		CreditMessages: in.CreditMessages(), CreditBytes: in.CreditBytes(), Blocked: string(in.Blocked()), Delayed: in.Delayed(),
		DeadLettered: in.DeadLettered(), LagBytes: in.LagBytes(), LagMs: in.LagMs(), Lost: in.Lost(), Expired: in.Expired(),
		BlockedCode: blockedCode(string(in.Blocked())), Filtered: in.Filtered(),
		PausedAtUnconfirmedAcks: in.PausedAtUnconfirmedAcks(), PausedByOwnLimit: in.PausedByOwnLimit(),
		TTLExpired: in.TtlExpired(), Cancelled: in.Cancelled(),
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
