package andyx

// This file writes keys, with or without conditions.

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// KeyCondition is the state that a key must have before a write. The zero value allows any state.
type KeyCondition struct {
	offset uint64
	isSet  bool
}

// IfOffset requires the key's latest message to have this offset. NoOffset means that the key is absent.
func IfOffset(offset uint64) KeyCondition { return KeyCondition{offset, true} }

// IfAbsent requires the key to have no message, or a tombstone as its latest one.
func IfAbsent() KeyCondition { return IfOffset(NoOffset) }

// IfPresent requires the key not to be absent.
func IfPresent() KeyCondition { return IfOffset(NoOffset - 1) }

// FailedCondition is the cause of an ErrConditionFailed. If the error has MaybeStored, an earlier attempt of the
// write may have succeeded.
type FailedCondition struct {
	Index  int    // of the message; -1 for IfEnd and IfTopicID
	Offset uint64 // the key's offset (NoOffset if it is absent), or the partition's end

	isFinal bool // No earlier attempt can still succeed.
}

// KeyWrite is a message and its condition.
type KeyWrite struct {
	Message OutMessage // A Null payload deletes the key. Partition is ignored.
	If      KeyCondition
}

// KeyWriteOptions configures Keys.Write.
type KeyWriteOptions struct {
	Partition FixedPartition // If it is set, messages need no key.
	IfEnd     *uint64        // the offset that the first message must get; needs Partition
	IfTopicID uint32         // If it is not 0, another topic of the same name fails the conditions.
	IfHistory uint64         // If it is not 0, the key of the first condition must also have this KeyEntry.History.
}

// KeyWritten is the location of the first message of a write.
type KeyWritten struct {
	Delivered
	TopicID uint32
	History uint64 // as in KeyEntry
}

// Put stores a value for the key.
func (k *Keys) Put(ctx context.Context, key string, value []byte) (KeyWritten, error) {
	return k.PutIf(ctx, key, value, KeyCondition{})
}

// PutIf stores a value if the condition holds, and returns ErrConditionFailed otherwise.
func (k *Keys) PutIf(ctx context.Context, key string, value []byte, condition KeyCondition) (KeyWritten, error) {
	return k.Write(ctx, []KeyWrite{{OutMessage{Key: []byte(key), Payload: value}, condition}}, KeyWriteOptions{})
}

// Delete stores a tombstone for the key.
func (k *Keys) Delete(ctx context.Context, key string) (KeyWritten, error) {
	return k.Put(ctx, key, Null())
}

// DeleteIf stores a tombstone if the condition holds, and returns ErrConditionFailed otherwise.
func (k *Keys) DeleteIf(ctx context.Context, key string, condition KeyCondition) (KeyWritten, error) {
	return k.PutIf(ctx, key, Null(), condition)
}

// Write stores all messages or none. Their keys must belong to one partition.
func (k *Keys) Write(ctx context.Context, messages []KeyWrite, options KeyWriteOptions) (KeyWritten, error) {
	written, err := k.write(ctx, messages, options)
	return written, err.orNil()
}

// Update reads the key, and stores what change returns if the key has not changed meanwhile. Otherwise it starts
// again, until the context ends. The function also receives an absent key, deletes the key by
// returning Null, and ends the update by returning an error, which Update returns. A write that may have been stored
// is not repeated.
func (k *Keys) Update(ctx context.Context, key string, change func(current *KeyEntry) ([]byte, error)) (KeyWritten, error) {
	for conflicts := 0; ; conflicts++ {
		current, err := k.state(ctx, keyQuery{KeyRead: wire.KeyRead{Key: []byte(key)}})
		if err != nil {
			return KeyWritten{}, err
		}
		condition, options := IfOffset(current.Offset), KeyWriteOptions{IfTopicID: current.TopicID, IfHistory: current.History}
		value, refused := change(current)
		if refused != nil {
			return KeyWritten{}, refused
		}
		written, err := k.write(ctx, []KeyWrite{{OutMessage{Key: []byte(key), Payload: value}, condition}}, options)
		if err == nil || err.Code != ErrConditionFailed || err.MaybeStored {
			return written, err.orNil()
		}
		// A random pause keeps the same caller from losing every time.
		if err := k.router.core.pause(ctx, rand.Int64N(1<<min(conflicts, 6))); err != nil {
			return KeyWritten{}, err
		}
	}
}

const maxIdleKeyProducers = 1024

// keyProducer is an idempotent producer that has one write in flight, so that a rejection renumbers nothing.
type keyProducer struct {
	identity  batch.Stamp
	topicID   uint32
	sequences map[uint32]uint64 // by partition of that topic
}

func (k *Keys) borrowProducer(call *keyCall) (*keyProducer, *Error) {
	k.mutex.Lock()
	for last := len(k.idle) - 1; last >= 0; last-- {
		producer := k.idle[last]
		if k.idle = k.idle[:last]; producer.topicID == call.topic.TopicID {
			k.mutex.Unlock()
			return producer, nil
		}
	}
	k.mutex.Unlock()
	producer, core := &keyProducer{topicID: call.topic.TopicID, sequences: map[uint32]uint64{}}, k.router.core
	return producer, call.awaitInTime(func(ctx context.Context) error {
		opened, err := await(ctx, core, func(done func(*wire.ProducerOpenReply, *Error)) {
			core.cluster.call(wantedBy(ctx), 0, wire.Ask(protocol.BodyProducerOpen), again, 0, func(body any, err *Error) {
				done(expect[*wire.ProducerOpenReply](body, err))
			})
		})
		if err == nil {
			producer.identity = batch.Stamp{ProducerID: opened.ProducerID, ProducerEpoch: opened.ProducerEpoch}
		}
		return err
	})
}

func (k *Keys) returnProducer(producer *keyProducer) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if producer != nil && len(k.idle) < maxIdleKeyProducers {
		k.idle = append(k.idle, producer)
	}
}

func (k *Keys) write(ctx context.Context, messages []KeyWrite, options KeyWriteOptions) (KeyWritten, *Error) {
	conditions, err := conditionsOf(messages, options)
	if err != nil {
		return KeyWritten{}, err
	}
	call, err := k.newCall(ctx, len(conditions.Keys) == 0 && options.IfTopicID == 0, 0)
	call.conditions = conditions
	var producer *keyProducer
	for ; err == nil; err = call.prepareRetry(err) {
		if !call.maybeStored { // Otherwise the server must get the same batch again, to recognize it.
			k.returnProducer(producer)
			if producer, err = k.prepareWrite(&call, messages, options); err != nil {
				continue
			}
		}
		var reply *wire.ProduceReply
		reply, err = expect[*wire.ProduceReply](call.exchange())
		written := KeyWritten{Delivered{Partition: call.partition, Offset: NoOffset}, call.topic.TopicID, 0}
		switch {
		case err == nil:
			written.Offset, written.AppendTimeUs, written.Copies = reply.BaseOffset, reply.AppendTimeUs, uint32(reply.Copies)
			written.History = reply.History
			fallthrough
		case err.Code == ErrDuplicateUnknown:
			producer.sequences[call.partition]++
			k.returnProducer(producer)
			return written, nil
		case err.Code == ErrDuplicateMessage && len(err.duplicates) == len(messages):
			if !call.maybeStored {
				k.returnProducer(producer)
			}
			written.Offset, written.Duplicate, written.History = err.duplicates[0].Offset, true, err.history
			return written, nil
		case err.Code == ErrUnknownProducer, err.Code == ErrOutOfSequence, err.Code == ErrSequenceReused:
			// The partition has forgotten the producer, and probably the idle ones too.
			k.mutex.Lock()
			k.idle, producer = nil, nil
			k.mutex.Unlock()
			err.Retriable = !call.maybeStored
		}
	}
	if !call.maybeStored {
		k.returnProducer(producer)
	}
	return KeyWritten{}, err.ofMessage(call.maybeStored && (err.Condition == nil || !err.Condition.isFinal))
}

func conditionsOf(messages []KeyWrite, options KeyWriteOptions) (wire.Conditions, *Error) {
	var conditions wire.Conditions
	hasPartition := options.Partition != FixedPartition{}
	if len(messages) == 0 {
		return conditions, fail(ErrBadArgument, "the write has no messages").withRemedy("Specify at least one message.")
	}
	if options.IfEnd != nil {
		if !hasPartition || *options.IfEnd == NoOffset {
			return conditions, fail(ErrBadArgument, "IfEnd needs a partition and an offset").withRemedy("Set Partition, and do not use NoOffset.")
		}
		conditions.EndPlus1 = *options.IfEnd + 1
	}
	for i := range messages {
		m := &messages[i]
		if len(m.Message.Key) == 0 && (m.If.isSet || !hasPartition) {
			return conditions, fail(ErrBadArgument, "message %d has no key", i+1).
				withRemedy("Specify a key of at least one byte. Only a message without a condition needs none, if you set Partition.")
		}
		if m.If.isSet {
			conditions.Keys = append(conditions.Keys, wire.KeyCondition{Offset: m.If.offset, Index: uint32(i)})
		}
	}
	if conditions.History = options.IfHistory; conditions.History != 0 && len(conditions.Keys) == 0 {
		return conditions, fail(ErrBadArgument, "IfHistory needs a condition on a key").withRemedy("Specify the offset that you read with it.")
	}
	return conditions, nil
}

var keyBuilders = sync.Pool{New: func() any { return new(batch.Builder) }} // They are empty.

// prepareWrite sets the partition and the batch of the call, and returns the producer that the batch belongs to.
func (k *Keys) prepareWrite(call *keyCall, messages []KeyWrite, options KeyWriteOptions) (*keyProducer, *Error) {
	if options.IfTopicID > call.topic.TopicID && !call.isFresh {
		if err := call.reload(); err != nil {
			return nil, err
		}
	}
	topic := call.topic
	if options.IfTopicID != 0 && options.IfTopicID != topic.TopicID {
		err := fail(ErrConditionFailed, "topic %s was deleted and created again", k.router.path)
		err.Condition = &FailedCondition{Index: -1, Offset: NoOffset}
		return nil, err
	}
	byKey := options.Partition == FixedPartition{}
	if call.partition = options.Partition.number - 1; byKey {
		call.partition = partitionOfKey(topic, messages[0].Message.Key)
	} else if int(call.partition) >= len(topic.Partitions) {
		return nil, fail(ErrUnknownPartition, "topic %s has no partition %d", k.router.path, call.partition)
	}
	builder := keyBuilders.Get().(*batch.Builder)
	for i := range messages {
		m := messages[i].Message
		if i > 0 && byKey && partitionOfKey(topic, m.Key) != call.partition {
			return nil, fail(ErrBadArgument, "the keys of messages 1 and %d belong to different partitions", i+1).
				withRemedy("Write them separately, or use a topic with one partition.")
		}
		if m.MessageID != nil && topic.DedupWindowMs == 0 && k.warnedOfIDs.CompareAndSwap(false, true) {
			k.router.core.warnOfIgnoredIDs(k.router.path)
		}
		if err := addMessage(builder, topic, m, &k.router.core.clock); err != nil {
			return nil, err
		}
	}
	producer, err := k.borrowProducer(call)
	if err != nil {
		return nil, err
	}
	stamp := producer.identity
	stamp.Sequence = producer.sequences[call.partition]
	call.batch = builder.Build(stamp, nil)
	keyBuilders.Put(builder)
	return producer, nil
}

// addMessage checks a message against the topic's limits, and appends it to a batch.
func addMessage(builder *batch.Builder, topic *wire.TopicMetadata, m OutMessage, clock *clusterClock) *Error {
	if err := m.applyDelay(clock); err != nil {
		return err
	}
	if m.TTL != 0 {
		if err := m.applyTTL(clock); err != nil {
			return err
		}
	}
	if size, limit := m.sizeBytes(), int(topic.MaxMessageBytes); limit > 0 && size > limit {
		return fail(ErrMessageTooLarge, "the message has %d bytes, but the topic's limit is %d", size, limit)
	}
	record := batch.Record{Key: m.Key, Payload: m.Payload, TimeUs: orDefault(m.TimeUs, time.Now().UnixMicro()), DeliverAtUs: m.DeliverAtUs}
	for _, header := range m.Headers {
		record.Headers = append(record.Headers, batch.RecordHeader(header))
	}
	if m.MessageID != nil {
		record.MessageIDHash = batch.HashMessageID(m.MessageID)
	}
	if err := builder.Add(&record); err != nil {
		return errorOfBatch(err)
	}
	return nil
}
