package andyx

// This file has acknowledgements that write messages.

import (
	"context"
	"time"

	"github.com/andyx/andyx/clients/go/internal/batch"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

const (
	maxOutputBytes, maxOutputs = 1 << 20, 10_000 // of one acknowledgement
	maxPendingOutputBytes      = 8 << 20         // of one consumer; it leaves room in a connection's window
	outputWarningMs            = 60_000          // between two warnings of one kind
)

// Output is a message that an acknowledgement writes. The topic must exist. Without a key or a partition, the outputs
// of one input partition go to the same partition.
type Output struct {
	Topic   string
	Message OutMessage
}

// AcknowledgeWithOutputs acknowledges a message and writes up to 1 MiB of outputs, exactly once: if the message has
// already been answered, the outputs are dropped. Like the other answers, it is only queued, but it waits to look up a
// new topic, and while 8 MiB of outputs are unconfirmed.
//
// If it returns an error, nothing was queued, and you still have to answer the message. If the server rejects an
// output, nothing is written, the message is redelivered as after Unacknowledge, and FlushAnswers returns that error.
//
// Dropped outputs are not an error; they cause a warning, and count in Stats. In the resilient mode, the next message
// waits for outputs to a topic with a key index.
func (c *Consumer) AcknowledgeWithOutputs(ctx context.Context, m *Message, outputs ...Output) error {
	if err := c.impl.buffer.checkOrigin(m.origin); err != nil {
		return err
	}
	set, err := c.impl.core.encodeOutputs(ctx, m.Partition, outputs)
	if err == nil {
		err = c.impl.buffer.awaitOutputRoom(ctx)
	}
	if err == nil {
		c.impl.buffer.answerMessage(answer{kind: AnswerAcknowledge, outputs: set}, m)
	}
	return err.orNil()
}

// outputSet has one batch for each target partition. Once it is queued, only the loop changes it.
type outputSet struct {
	batches     []wire.Output
	routers     []*keyRouter // of their topics
	changesKeys bool         // A target has a key index.
	attempts    int          // how often it was sent
}

func (s *outputSet) sizeBytes() (size int) {
	if s != nil {
		for i := range s.batches {
			size += len(s.batches[i].Batch)
		}
	}
	return size
}

func (g answerGroup) hasOutputs() bool { return g.outputs != nil }

// encodeOutputs returns nil if there are no outputs.
func (c *core) encodeOutputs(ctx context.Context, source uint32, outputs []Output) (*outputSet, *Error) {
	if len(outputs) == 0 {
		return nil, nil
	}
	byTopic := map[string][]OutMessage{}
	for i := range outputs {
		if outputs[i].Message.MessageID != nil {
			return nil, fail(ErrBadArgument, "an output cannot have a message id").withRemedy("Remove it. Outputs are written exactly once without one.")
		}
		path, invalid := topicPath(outputs[i].Topic)
		if invalid != nil {
			return nil, invalid
		}
		byTopic[path] = append(byTopic[path], outputs[i].Message)
	}
	set := &outputSet{}
	for path, messages := range byTopic {
		keys := c.keysOf(path)
		call, err := keys.newCall(ctx, false, 0)
		for ; err == nil; err = call.prepareRetry(err) {
			if err = set.add(&call, source, messages); err == nil {
				break
			}
		}
		if err != nil {
			return nil, err
		}
		c.loop.post(keys.router.refreshIfOld)
	}
	if size := set.sizeBytes(); size > maxOutputBytes || len(outputs) > maxOutputs {
		return nil, fail(ErrMessageTooLarge, "the outputs have %d bytes in %s, but the limits are %d and %d", size,
			counted(uint64(len(outputs)), "message"), maxOutputBytes, maxOutputs).withRemedy("Write fewer or smaller outputs for each message.")
	}
	return set, nil
}

// add appends the batches of one topic, or nothing if it returns an error.
func (s *outputSet) add(call *keyCall, source uint32, messages []OutMessage) *Error {
	topic := call.topic
	builders := map[uint32]*batch.Builder{}
	for _, m := range messages {
		partition := source % uint32(len(topic.Partitions))
		if m.Partition != (FixedPartition{}) {
			if partition = m.Partition.number - 1; int(partition) >= len(topic.Partitions) {
				return fail(ErrUnknownPartition, "topic %s has no partition %d", call.router.path, partition)
			}
		} else if m.Key != nil {
			partition = partitionOfKey(topic, m.Key)
		}
		if builders[partition] == nil {
			builders[partition] = &batch.Builder{}
		}
		if err := addMessage(builders[partition], topic, m, &call.router.core.clock); err != nil {
			return err
		}
	}
	for partition, builder := range builders {
		s.batches = append(s.batches, wire.Output{TopicID: topic.TopicID, Partition: partition, Batch: builder.Build(batch.Stamp{}, nil)})
	}
	s.changesKeys = s.changesKeys || topic.KeyIndex
	s.routers = append(s.routers, call.router)
	return nil
}

func (b *receiveBuffer) awaitOutputRoom(ctx context.Context) *Error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	for until := time.Now().Add(b.options.AnswerTimeout); b.failed == nil && b.outputBytes >= maxPendingOutputBytes; {
		left := time.Until(until)
		if left <= 0 {
			return fail(ErrTimedOut, "the server has not confirmed the earlier outputs").withRemedy("Check that their topics accept messages, then repeat the call.")
		}
		if _, err := b.await(ctx, left); err != nil {
			return err
		}
	}
	return b.failed
}

// awaitsOutputs reports whether all partitions must wait, because the next message may make the application read a key
// that is being written.
func (b *receiveBuffer) awaitsOutputs() bool {
	return b.keyChanges > 0 && b.mode != SubscriptionNonresilient
}

func (b *receiveBuffer) countKeyChanges(outputs *outputSet, change int) {
	if outputs == nil || !outputs.changesKeys {
		return
	}
	waited := b.awaitsOutputs()
	if b.keyChanges += change; waited && b.keyChanges == 0 && b.options.OnReceived != nil {
		b.work.received += len(b.ready.items) - b.ready.head
		b.tellWork()
	}
}

// outputsDropped counts outputs whose message had already been answered, and warns.
func (s *stream) outputsDropped(group answerGroup) {
	c, isRepeated := s.consumer, group.outputs.attempts > 1
	if now := c.core.loop.now(); !isRepeated && now >= c.nextDropWarningMs {
		c.nextDropWarningMs = now + outputWarningMs
		c.core.logger().Warn("andyx: outputs were not written, because their message had already been answered or their topic was deleted",
			"code", "outputs_dropped", "topic", c.topic, "partition", s.partition, "offset", group.ranges[0].First)
	}
	c.buffer.mutex.Lock()
	defer c.buffer.mutex.Unlock()
	if isRepeated {
		c.buffer.stats.OutputsInDoubt++
	} else {
		c.buffer.stats.OutputsDropped++
	}
}

// nextHasOutputs reports whether the next answer has outputs. These cannot share a request, so more can be in flight.
func (b *receiveBuffer) nextHasOutputs(partition uint32) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	queue := &b.slots[partition].answers
	return !queue.empty() && queue.groups[0].hasOutputs()
}

// outputsRejected also warns, because an application that never flushes would see only redeliveries.
func (s *stream) outputsRejected(group answerGroup, reason *Error) bool {
	c := s.consumer
	if now := c.core.loop.now(); now >= c.nextOutputWarningMs {
		c.nextOutputWarningMs = now + outputWarningMs
		c.core.logger().Warn("andyx: an output was rejected, so its input is redelivered: "+reason.Message,
			"code", "outputs_rejected", "topic", c.topic)
	}
	return c.buffer.outputsRejected(s.partition, group, reason)
}

// outputsRejected settles an acknowledgement whose message the server redelivers. It reports whether a new stream is
// needed, because the redelivery may already have been dropped.
func (b *receiveBuffer) outputsRejected(partition uint32, group answerGroup, reason *Error) bool {
	for _, router := range group.outputs.routers {
		router.metadata.Store(nil) // The next attempt must not use an outdated topic.
	}
	b.mutex.Lock()
	defer b.mutex.Unlock()
	slot := &b.slots[partition]
	slot.settled.Remove(group.ranges[0])
	b.unreported = orDefault(b.unreported, reason)
	b.stats.AnswersRefused += group.given
	b.returnRedelivered(partition, group)
	b.done(partition, group)
	return slot.dropsRedeliveries
}
