package andyx

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// DeadLetterID is the position of a dead letter in the dead-letter topic.
type DeadLetterID struct {
	Partition uint32
	Offset    uint64
}

// String returns PARTITION:OFFSET, as andyx-cli prints it.
func (id DeadLetterID) String() string { return fmt.Sprintf("%d:%d", id.Partition, id.Offset) }

// DeadLetter is a message that failed too often, or that a consumer rejected. If the message was too large to gain
// the headers that describe its failure, the fields after Message are zero.
type DeadLetter struct {
	ID              DeadLetterID
	Message         Message
	Subscription    string // in which it failed
	Reason          string // the consumer's reason, or "max-deliveries"
	SourcePartition uint32
	SourceOffset    uint64
	Deliveries      uint32
}

// DeadLetterFilter selects the pending dead letters that match all its fields. The zero value selects all.
type DeadLetterFilter struct {
	Subscription string         // in which they failed
	IDs          []DeadLetterID // nil selects all, but an empty slice selects none
	Count        int            // the maximum number; 0 means no limit
}

// RedriveOptions configures DeadLetters.Redrive.
type RedriveOptions struct {
	// OnlyFailedSubscription delivers each message only to the subscription in which it failed.
	OnlyFailedSubscription bool
}

// DeadLetters manages the dead letters of one topic. A dead letter is pending until it is redriven or discarded.
// It is safe for concurrent use.
type DeadLetters struct {
	admin *Admin
	topic string
}

// DeadLetters returns the dead letters of a topic. Specify the source topic, not its dead-letter topic.
func (c *Client) DeadLetters(topic string) *DeadLetters { return &DeadLetters{c.Admin(), topic} }

// List calls visit for each selected dead letter, partition by partition, until visit returns false. If some are
// corrupt, it visits the others and then returns ErrCorrupt.
func (d *DeadLetters) List(ctx context.Context, filter DeadLetterFilter, visit func(DeadLetter) bool) error {
	var corrupt error
	errStopped := errors.New("stopped")
	_, _, err := d.resolve(ctx, protocol.DeadLetterActionlist, filter, RedriveOptions{}, func(deadTopic string, partition uint32, found []wire.Range) error {
		for len(found) > 0 {
			read, err := d.admin.Read(ctx, deadTopic, partition, found[0].First, 0, 0)
			var failed *Error
			if errors.As(err, &failed) && failed.GoOnAt > found[0].First {
				corrupt, found = err, rangesFrom(found, failed.GoOnAt)
				continue
			}
			if err != nil {
				return err
			}
			if read.NextOffset <= found[0].First {
				return fail(ErrOffsetOutOfRange, "%s has no message at %v", deadTopic, DeadLetterID{partition, found[0].First})
			}
			for m := (Message{}); len(found) > 0 && read.Messages.Next(&m); found = rangesFrom(found, m.Offset+1) {
				if m.Offset == found[0].First && !visit(deadLetterOf(m)) {
					return errStopped
				}
			}
			if err := read.Messages.Err(); err != nil {
				return err
			}
			found = rangesFrom(found, read.NextOffset)
		}
		return nil
	})
	if err == nil || err == errStopped {
		return corrupt
	}
	return err
}

// Redrive appends the selected dead letters to their topic again. It returns how many it has redriven, even if it
// fails. After a failure, another call can append a message a second time.
//
// It returns ErrSubscriptionBusy while another redrive or discard is running. If one of filter.IDs is not a pending
// dead letter, it handles the others and then returns ErrOffsetOutOfRange.
func (d *DeadLetters) Redrive(ctx context.Context, filter DeadLetterFilter, options RedriveOptions) (int, error) {
	return d.handle(ctx, protocol.DeadLetterActionredrive, filter, options)
}

// Discard marks dead letters as handled without redelivering them. Its results are those of Redrive.
func (d *DeadLetters) Discard(ctx context.Context, ids ...DeadLetterID) (int, error) {
	return d.handle(ctx, protocol.DeadLetterActiondiscard, DeadLetterFilter{IDs: append([]DeadLetterID{}, ids...)}, RedriveOptions{})
}

func (d *DeadLetters) handle(ctx context.Context, action protocol.DeadLetterAction, filter DeadLetterFilter, options RedriveOptions) (int, error) {
	count, missing, err := d.resolve(ctx, action, filter, options, func(string, uint32, []wire.Range) error { return nil })
	if err == nil && len(missing) > 0 {
		return count, fail(ErrOffsetOutOfRange, "%s has no pending dead letter %v", d.topic, missing[0]).
			withRemedy("List the dead letters to see which ones are pending. It may have been redriven or discarded already.")
	}
	return count, err
}

// resolve applies an action to the selected dead letters, and calls found with the offsets of each response. It
// returns their number, and the ids of the filter that the action did not apply to.
func (d *DeadLetters) resolve(ctx context.Context, action protocol.DeadLetterAction, filter DeadLetterFilter, options RedriveOptions,
	found func(deadTopic string, partition uint32, offsets []wire.Range) error,
) (count int, missing []DeadLetterID, err error) {
	path, invalid := topicPath(d.topic)
	if invalid != nil {
		return 0, nil, invalid
	}
	if filter.Count < 0 {
		return 0, nil, fail(ErrBadArgument, "Count must not be negative")
	}
	deadTopic := deadLetterTopic(path)
	selected, err := d.selectOffsets(ctx, path, deadTopic, filter.IDs)
	if err != nil {
		return 0, nil, err
	}
	repeat := once
	if action == protocol.DeadLetterActionlist {
		repeat = again
	}
	done := make([]wire.Set, len(selected))
	for partition := range selected {
		for _, r := range selected[partition].Ranges() {
			for more := true; more; {
				limit := maxDeadLettersPerRequest
				if filter.Count > 0 {
					if limit = min(limit, filter.Count-count); limit <= 0 {
						return count, nil, nil
					}
				}
				reply, err := ask(ctx, d.admin.core, repeat, readDeadLetterReply, protocol.BodyDeadLetterResolve, path, uint32(partition), r.First, r.Last, uint8(action),
					filter.Subscription, options.OnlyFailedSubscription, uint32(limit))
				if err != nil {
					return count, nil, err
				}
				count += int(wire.CountOf(reply.offsets))
				for i := 0; filter.IDs != nil && i < len(reply.offsets); i++ {
					done[partition].Add(reply.offsets[i])
				}
				if err := found(deadTopic, uint32(partition), reply.offsets); err != nil {
					return count, nil, err
				}
				if reply.more && reply.next <= r.First {
					return count, nil, fail(ErrInternal, "the response announces more dead letters but makes no progress")
				}
				more, r.First = reply.more && reply.next <= r.Last, reply.next
			}
		}
	}
	for _, id := range filter.IDs {
		isDone := int(id.Partition) < len(done) && len(done[id.Partition].Common(wire.Range{First: id.Offset, Last: id.Offset})) > 0
		if !isDone && (filter.Count == 0 || count < filter.Count) {
			missing = append(missing, id)
		}
	}
	return count, missing, nil
}

const maxDeadLettersPerRequest = 1000

// selectOffsets returns the offsets to examine in each partition of the dead-letter topic. They end at its current
// end, so that messages that fail again are not redriven forever.
func (d *DeadLetters) selectOffsets(ctx context.Context, path, deadTopic string, ids []DeadLetterID) ([]wire.Set, error) {
	topic, err := d.admin.DescribeTopic(ctx, deadTopic)
	if errors.Is(err, ErrUnknownTopic) { // there are no dead letters, if the source topic exists
		_, err = d.admin.DescribeTopic(ctx, path)
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	selected := make([]wire.Set, len(topic.Partitions))
	for _, id := range ids {
		if int(id.Partition) < len(selected) && id.Offset != NoOffset {
			selected[id.Partition].Add(wire.Range{First: id.Offset, Last: id.Offset})
		}
	}
	for i := 0; ids == nil && i < len(selected); i++ {
		bounds := OffsetInfo{StartOffset: topic.Partitions[i].StartOffset, CommittedOffset: topic.Partitions[i].CommittedOffset}
		if topic.Partitions[i].Note != "" { // its main did not respond, so the offsets are missing
			if bounds, err = d.admin.LookupOffset(ctx, deadTopic, uint32(i), Latest()); err != nil {
				return nil, err
			}
		}
		if bounds.StartOffset < bounds.CommittedOffset {
			selected[i].Add(wire.Range{First: bounds.StartOffset, Last: bounds.CommittedOffset - 1})
		}
	}
	return selected, nil
}

type deadLetterReply struct {
	offsets []wire.Range
	more    bool
	next    uint64
}

func readDeadLetterReply(t *wire.Other) (deadLetterReply, bool) {
	if t.Type != protocol.BodyDeadLetterReply {
		return deadLetterReply{}, false
	}
	var in protocol.DeadLetterReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	offsets := entries(in.OffsetsLength(), in.Offsets, func(r *protocol.OffsetRange) wire.Range { return wire.Range(offsetRange(r)) })
	return deadLetterReply{offsets, in.More(), in.Next()}, true
}

// rangesFrom removes the offsets below `offset` from ascending ranges, in place.
func rangesFrom(ranges []wire.Range, offset uint64) []wire.Range {
	for len(ranges) > 0 && ranges[0].Last < offset {
		ranges = ranges[1:]
	}
	if len(ranges) > 0 {
		ranges[0].First = max(ranges[0].First, offset)
	}
	return ranges
}

func deadLetterOf(m Message) DeadLetter {
	values := map[string]string{} // if the message has failed in several topics, the last headers apply
	for _, header := range m.Headers {
		if name, found := strings.CutPrefix(header.Name, "andyx-dead-"); found {
			values[name] = string(header.Value)
		}
	}
	number := func(name string) uint64 {
		value, _ := strconv.ParseUint(values[name], 10, 64)
		return value
	}
	return DeadLetter{
		ID: DeadLetterID{m.Partition, m.Offset}, Message: m, Subscription: values["subscription"], Reason: values["reason"],
		SourcePartition: uint32(number("partition")), SourceOffset: number("offset"), Deliveries: uint32(number("deliveries")),
	}
}

var shortenedName = regexp.MustCompile(`^.{89}\.\.[0-9a-f]{32}$`)

// deadLetterTopic returns the path of a topic's dead-letter topic; see "Dead letters" in docs/protocol.md.
func deadLetterTopic(path string) string {
	const maxStemBytes, prefixBytes, hashBytes = 123, 89, 16
	at := strings.LastIndex(path, "/") + 1
	if name := path[at:]; len(name) > maxStemBytes || shortenedName.MatchString(name) {
		hash := sha256.Sum256([]byte(name))
		return fmt.Sprintf("%s..%x.dead", path[:at+prefixBytes], hash[:hashBytes])
	}
	return path + ".dead"
}
