// Package wire makes requests and reads answers: the frames of docs/protocol.md. It does no I/O.
package wire

import (
	"encoding/binary"
	"fmt"

	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/andyx/andyx/clients/go/internal/protocol"
)

// Limits of frames, without their length.
const (
	MaxFrameBytes = 10 << 20
	MinFrameBytes = 8
)

// Request is what a frame asks: a table of the schemas, and its fields in their order there. They have
// the types of the schema; nil leaves one out. It can be encoded again, under another id.
type Request struct {
	Body   protocol.Body
	Fields []any
}

// Ask makes a request.
func Ask(body protocol.Body, fields ...any) Request { return Request{body, fields} }

// Struct is a field that lies within its table.
type Struct func(*flatbuffers.Builder) flatbuffers.UOffsetT

// Part is a field that is built before its table: a table of its own, or a vector.
type Part func(*flatbuffers.Builder) flatbuffers.UOffsetT

// Encode makes the frame, with its length in front.
func (r Request) Encode(id uint64) []byte {
	b := flatbuffers.NewBuilder(256)
	finish(b, id, r.Body, Table(b, r.Fields...))
	return b.FinishedBytes()
}

func finish(b *flatbuffers.Builder, id uint64, body protocol.Body, table flatbuffers.UOffsetT) {
	protocol.FrameStart(b)
	protocol.FrameAddCorrelationId(b, id)
	protocol.FrameAddBodyType(b, body)
	protocol.FrameAddBody(b, table)
	b.FinishSizePrefixed(protocol.FrameEnd(b))
}

// Table writes a table with these fields.
func Table(b *flatbuffers.Builder, fields ...any) flatbuffers.UOffsetT {
	var room [16]flatbuffers.UOffsetT
	offsets := room[:0]
	for _, field := range fields {
		offset := flatbuffers.UOffsetT(0)
		switch value := field.(type) {
		case string:
			offset = b.CreateString(value)
		case []byte:
			offset = b.CreateByteVector(value)
		case Part:
			offset = value(b)
		}
		offsets = append(offsets, offset)
	}
	b.StartObject(len(fields))
	for i, field := range fields {
		// Scalars are written always: what the schema has as default is not the same everywhere.
		switch value := field.(type) {
		case nil:
			continue
		case string, []byte, Part:
			b.PrependUOffsetTSlot(i, offsets[i], 0)
			continue
		case Struct:
			b.PrependStructSlot(i, value(b), 0)
			continue
		case bool:
			b.PrependBool(value)
		case uint8:
			b.PrependUint8(value)
		case uint16:
			b.PrependUint16(value)
		case uint32:
			b.PrependUint32(value)
		case uint64:
			b.PrependUint64(value)
		case int32:
			b.PrependInt32(value)
		case int64:
			b.PrependInt64(value)
		default:
			panic(fmt.Sprintf("field %d has the type %T, which no schema has", i, field))
		}
		b.Slot(i)
	}
	return b.EndObject()
}

// Vector writes a vector of tables or strings.
func Vector[T any](items []T, write func(*flatbuffers.Builder, T) flatbuffers.UOffsetT) Part {
	return func(b *flatbuffers.Builder) flatbuffers.UOffsetT {
		offsets := make([]flatbuffers.UOffsetT, len(items))
		for i, item := range items {
			offsets[i] = write(b, item)
		}
		b.StartVector(4, len(items), 4)
		for i := len(offsets) - 1; i >= 0; i-- {
			b.PrependUOffsetT(offsets[i])
		}
		return b.EndVector(len(items))
	}
}

// Strings writes a vector of strings.
func Strings(items ...string) Part {
	return Vector(items, func(b *flatbuffers.Builder, item string) flatbuffers.UOffsetT { return b.CreateString(item) })
}

// Ranges writes a vector of offset ranges.
func Ranges(ranges []Range) Part {
	return func(b *flatbuffers.Builder) flatbuffers.UOffsetT {
		b.StartVector(16, len(ranges), 8)
		for i := len(ranges) - 1; i >= 0; i-- {
			protocol.CreateOffsetRange(b, ranges[i].First, ranges[i].Last)
		}
		return b.EndVector(len(ranges))
	}
}

// Claim is a job that a consumer received on an earlier stream.
type Claim struct {
	Offset       uint64
	AppendTimeUs int64 // 0: The server does not compare it.
}

// Claims writes a vector of claims.
func Claims(claims []Claim) Part {
	return func(b *flatbuffers.Builder) flatbuffers.UOffsetT {
		b.StartVector(16, len(claims), 8)
		for i := len(claims) - 1; i >= 0; i-- {
			b.PrependInt64(claims[i].AppendTimeUs)
			b.PrependUint64(claims[i].Offset)
		}
		return b.EndVector(len(claims))
	}
}

// Start writes a start position.
func Start(kind uint8, value int64) Struct {
	return func(b *flatbuffers.Builder) flatbuffers.UOffsetT {
		return protocol.CreateStart(b, protocol.StartKind(kind), value)
	}
}

// ProduceBytes is what the frame of a Produce has at most beside its batch.
const ProduceBytes = 128

// Acked is the newest acknowledgement that a producer received for a partition: its main epoch, and the
// offset after its last message. The zero value means none.
type Acked struct {
	Epoch uint32
	End   uint64
	Span  uint64 // See acked_span in the protocol.
}

// Produce makes the frame of a Produce around its batch, which is not copied: head, batch and end are
// sent one after the other. `b` is used again from call to call; the head is the caller's.
func Produce(b *flatbuffers.Builder, id uint64, topicID, partition, mainEpoch uint32, acks uint8, acked Acked, batch []byte) (head, end []byte) {
	return ProduceIf(b, id, topicID, partition, mainEpoch, acks, acked, batch, Conditions{})
}

// ProduceIf is Produce with conditions.
func ProduceIf(b *flatbuffers.Builder, id uint64, topicID, partition, mainEpoch uint32, acks uint8, acked Acked, batch []byte,
	conditions Conditions) (head, end []byte) {
	// The head for N bytes is that for N modulo 8 bytes, but for two lengths.
	var zeros [8]byte
	rest := len(batch) % 8
	b.Reset()
	vector := b.CreateByteVector(zeros[:rest])
	keys := conditions.writeKeys(b)
	protocol.ProduceStart(b)
	protocol.ProduceAddIfEndPlus1(b, conditions.EndPlus1)
	protocol.ProduceAddIfHistory(b, conditions.History)
	protocol.ProduceAddConditions(b, keys)
	protocol.ProduceAddAckedSpan(b, acked.Span)
	protocol.ProduceAddAckedEnd(b, acked.End)
	protocol.ProduceAddAckedEpoch(b, acked.Epoch)
	protocol.ProduceAddTopicId(b, topicID)
	protocol.ProduceAddPartition(b, partition)
	protocol.ProduceAddMainEpoch(b, mainEpoch)
	protocol.ProduceAddAcks(b, protocol.Acks(acks))
	protocol.ProduceAddBatch(b, vector)
	finish(b, id, protocol.BodyProduce, protocol.ProduceEnd(b))
	frame := b.FinishedBytes()
	pad := -len(batch) & 3
	head = append([]byte(nil), frame[:len(frame)-rest-pad]...)
	binary.LittleEndian.PutUint32(head, uint32(len(head)-4+len(batch)+pad))
	binary.LittleEndian.PutUint32(head[len(head)-4:], uint32(len(batch)))
	return head, padding[:pad]
}

var padding [3]byte
