package wire

import (
	"errors"
	"fmt"
	"runtime"

	flatbuffers "github.com/google/flatbuffers/go"

	"github.com/andyx/andyx/clients/go/internal/protocol"
)

// ErrBadFrame says that bytes are no frame.
var ErrBadFrame = errors.New("bad_frame")

// Frame is what came: Body points to one of the types below.
type Frame struct {
	ID   uint64
	Body any
}

// The bodies, with their fields as the schemas have them.
type (
	HelloReply struct {
		Version         uint16
		ServerVersion   string
		ClusterID       string
		NodeID          uint32
		MaxFrameBytes   uint32
		MaxMessageBytes uint32
		IdleTimeoutMs   uint32
		FrontDoor       bool
		ClusterTimeUs   int64
	}
	Pong struct {
		SlowedMs      uint32
		SlowedBy      string
		ClusterTimeUs int64
	}
	Done       struct{ OutputsDropped bool }
	ErrorReply struct {
		Code         uint16
		Name         string
		Message      string
		Remedy       string
		MaybeStored  bool
		Retriable    bool
		RetryAfterMs uint32
		Duplicates   []Duplicate
		Node         uint32
		GoOnAt       uint64
		LimitBytes   uint64
		Condition    *ConditionFailure
		History      uint64
	}
	ConditionFailure struct {
		Index   int32
		Offset  uint64
		IsFinal bool
	}
	KeyReadReply struct {
		Offset  uint64
		More    bool
		Batches []byte
		History uint64
	}
	Duplicate struct {
		Index  uint32
		Offset uint64
	}
	ProducerOpenReply struct {
		ProducerID       uint64
		ProducerEpoch    uint32
		SessionTimeoutMs uint32
	}
	ProduceReply struct {
		BaseOffset   uint64
		AppendTimeUs int64
		MainEpoch    uint32
		Duplicate    bool
		Copies       uint8
		History      uint64
	}
	ReadReply struct {
		StartOffset     uint64
		CommittedOffset uint64
		Batches         []byte
		Cancelled       []uint64
		frame           []byte // see Release
	}
	LookupOffsetReply struct {
		Offset          uint64
		StartOffset     uint64
		CommittedOffset uint64
	}
	Node struct {
		ID   uint32
		Host string
		Port uint16
	}
	PartitionMain struct {
		Main      uint32
		MainEpoch uint32
		Version   uint32
	}
	TopicMetadata struct {
		Error           *ErrorReply
		TopicID         uint32
		Partitions      []PartitionMain
		MaxMessageBytes uint32
		DedupWindowMs   int64 // 0: message ids are ignored; -1: unknown
		Partitioner     uint8
		KeyIndex        bool
	}
	MetadataReply struct {
		Version uint64
		Nodes   []Node
		Topics  []TopicMetadata
	}
	// Assignment has the partitions of an attachment, each with its epoch.
	Assignment     map[uint32]uint64
	SubscribeReply struct {
		TopicID          uint32
		SubscriptionID   uint32
		AttachEpoch      uint64
		Partitions       Assignment
		SessionTimeoutMs uint32
		Type             uint8
		Mode             uint8
		KeyOrdered       bool
		Queue            bool
		NoRecreate       bool
	}
	StreamOpenReply struct {
		Pipelined          bool
		AckTimeoutMs       uint32
		MaxUnconfirmedAcks uint32
		TakesClaims        bool
		LostClaims         []Range
		FinishedClaims     []Range
		InvalidClaims      []Range
		LockLimitMs        uint32
	}
	StreamClosed struct {
		Stream uint32
		Error  *ErrorReply
	}
	Redelivery struct {
		Offset           uint64
		FirstDeliveredUs int64
		Count            uint32
	}
	Deliver struct {
		Stream       uint32
		Ranges       []Range
		Redeliveries []Redelivery
		Batches      []byte
		ChargedBytes uint64
		TakenBack    []Range
		Expiries     []Expiry
		Paused       bool
		Resumed      bool
		Finished     []Range
		Lost         []Range
	}
	Expiry struct {
		Range
		RemainingMs uint32
	}
	Assigned struct {
		SubscriptionID uint32
		AttachEpoch    uint64
		Partitions     Assignment
	}
	Detached struct {
		SubscriptionID uint32
		AttachEpoch    uint64
		Error          *ErrorReply
	}
	AuthenticateReply struct {
		Data      []byte
		Done      bool
		ExpiresUs int64 // 0: never
	}
	// Other is a body that is decoded where it is used: see Read.
	Other struct {
		Type  protocol.Body
		Table flatbuffers.Table
	}
)

// Name gives the name of a body in the union.
func (f Frame) Name() string {
	if other, ok := f.Body.(*Other); ok {
		return other.Type.String()
	}
	name := fmt.Sprintf("%T", f.Body)
	return name[len("*wire."):]
}

// Guard calls `read`. Bytes that are no valid buffer make the generated code index out of its slices;
// that is a bad frame, and no fault of the program.
func Guard(read func()) (err error) {
	defer func() {
		if fault := recover(); fault != nil {
			if _, ok := fault.(runtime.Error); !ok {
				panic(fault)
			}
			err = fmt.Errorf("%w: %v", ErrBadFrame, fault)
		}
	}()
	read()
	return nil
}

// Decode reads a frame, without the length in front. Batches are parts of `bytes`, everything else is
// copied.
func Decode(bytes []byte) (frame Frame, err error) {
	if len(bytes) < MinFrameBytes || len(bytes) > MaxFrameBytes {
		return frame, fmt.Errorf("%w: invalid length %d", ErrBadFrame, len(bytes))
	}
	err = Guard(func() {
		root := protocol.GetRootAsFrame(bytes, 0)
		frame.ID = root.CorrelationId()
		var table flatbuffers.Table
		if !root.Body(&table) {
			err = fmt.Errorf("%w: the frame has no body", ErrBadFrame)
			return
		}
		frame.Body = body(root.BodyType(), table)
	})
	if err == nil && frame.Body == nil {
		err = fmt.Errorf("%w: the frame has no body", ErrBadFrame)
	}
	return frame, err
}

func body(kind protocol.Body, t flatbuffers.Table) any {
	switch kind {
	case protocol.BodyNONE:
		return nil
	case protocol.BodyHelloReply:
		var in protocol.HelloReply
		in.Init(t.Bytes, t.Pos)
		return &HelloReply{in.Version(), string(in.ServerVersion()), string(in.ClusterId()), in.NodeId(), in.MaxFrameBytes(), in.MaxMessageBytes(), in.IdleTimeoutMs(), in.FrontDoor(), in.ClusterTimeUs()}
	case protocol.BodyPong:
		var in protocol.Pong
		in.Init(t.Bytes, t.Pos)
		return &Pong{in.SlowedMs(), string(in.SlowedBy()), in.ClusterTimeUs()}
	case protocol.BodyDone:
		var in protocol.Done
		in.Init(t.Bytes, t.Pos)
		return &Done{in.OutputsDropped()}
	case protocol.BodyErrorReply:
		var in protocol.ErrorReply
		in.Init(t.Bytes, t.Pos)
		return errorReply(&in)
	case protocol.BodyProducerOpenReply:
		var in protocol.ProducerOpenReply
		in.Init(t.Bytes, t.Pos)
		return &ProducerOpenReply{in.ProducerId(), in.ProducerEpoch(), in.SessionTimeoutMs()}
	case protocol.BodyProduceReply:
		var in protocol.ProduceReply
		in.Init(t.Bytes, t.Pos)
		return &ProduceReply{in.BaseOffset(), in.AppendTimeUs(), in.MainEpoch(), in.Duplicate(), in.Copies(), in.History()}
	case protocol.BodyReadReply:
		var in protocol.ReadReply
		in.Init(t.Bytes, t.Pos)
		var cancelled []uint64
		for i := 0; i < in.CancelledLength(); i++ {
			cancelled = append(cancelled, in.Cancelled(i))
		}
		return &ReadReply{in.StartOffset(), in.CommittedOffset(), in.BatchesBytes(), cancelled, t.Bytes}
	case protocol.BodyKeyReadReply:
		var in protocol.KeyReadReply
		in.Init(t.Bytes, t.Pos)
		return &KeyReadReply{in.Offset(), in.More(), in.BatchesBytes(), in.History()}
	case protocol.BodyLookupOffsetReply:
		var in protocol.LookupOffsetReply
		in.Init(t.Bytes, t.Pos)
		return &LookupOffsetReply{in.Offset(), in.StartOffset(), in.CommittedOffset()}
	case protocol.BodyMetadataReply:
		var in protocol.MetadataReply
		in.Init(t.Bytes, t.Pos)
		return metadataReply(&in)
	case protocol.BodySubscribeReply:
		var in protocol.SubscribeReply
		in.Init(t.Bytes, t.Pos)
		return &SubscribeReply{
			in.TopicId(), in.SubscriptionId(), in.AttachEpoch(), assignment(&in), in.SessionTimeoutMs(),
			uint8(in.Type()), uint8(in.Mode()), in.KeyOrdered(), in.Queue(), in.NoRecreate(),
		}
	case protocol.BodyStreamOpenReply:
		var in protocol.StreamOpenReply
		in.Init(t.Bytes, t.Pos)
		return &StreamOpenReply{
			in.Pipelined(), in.AckTimeoutMs(), in.MaxUnconfirmedAcks(), in.TakesClaims(),
			ranges(in.LostClaimsLength(), in.LostClaims), ranges(in.FinishedClaimsLength(), in.FinishedClaims),
			ranges(in.InvalidClaimsLength(), in.InvalidClaims), in.LockLimitMs(),
		}
	case protocol.BodyStreamClosed:
		var in protocol.StreamClosed
		in.Init(t.Bytes, t.Pos)
		return &StreamClosed{in.Stream(), errorReply(in.Error(nil))}
	case protocol.BodyDeliver:
		var in protocol.Deliver
		in.Init(t.Bytes, t.Pos)
		return deliver(&in)
	case protocol.BodyAssigned:
		var in protocol.Assigned
		in.Init(t.Bytes, t.Pos)
		return &Assigned{in.SubscriptionId(), in.AttachEpoch(), assignment(&in)}
	case protocol.BodyDetached:
		var in protocol.Detached
		in.Init(t.Bytes, t.Pos)
		return &Detached{in.SubscriptionId(), in.AttachEpoch(), errorReply(in.Error(nil))}
	case protocol.BodyAuthenticateReply:
		var in protocol.AuthenticateReply
		in.Init(t.Bytes, t.Pos)
		return &AuthenticateReply{append([]byte(nil), in.DataBytes()...), in.Done(), in.ExpiresUs()}
	default:
		return &Other{kind, t}
	}
}

func errorReply(in *protocol.ErrorReply) *ErrorReply {
	if in == nil {
		return nil
	}
	out := &ErrorReply{
		Code: in.Code(), Name: string(in.Name()), Message: string(in.Message()), Remedy: string(in.Remedy()),
		MaybeStored: in.Stored() != protocol.Storednessnot_stored, Retriable: in.Retriable(), RetryAfterMs: in.RetryAfterMs(),
		Node: in.Node(), GoOnAt: in.GoOnAt(), LimitBytes: in.LimitBytes(), History: in.History(),
	}
	if failed := in.Condition(nil); failed != nil {
		out.Condition = &ConditionFailure{failed.Index(), failed.Offset(), failed.IsFinal()}
	}
	var record protocol.DuplicateRecord
	for i := 0; i < in.DuplicatesLength() && in.Duplicates(&record, i); i++ {
		out.Duplicates = append(out.Duplicates, Duplicate{record.Index(), record.Offset()})
	}
	return out
}

func metadataReply(in *protocol.MetadataReply) *MetadataReply {
	out := &MetadataReply{Version: in.Version()}
	var node protocol.NodeInfo
	for i := 0; i < min(in.NodesLength(), maxNodes) && in.Nodes(&node, i); i++ {
		out.Nodes = append(out.Nodes, Node{node.NodeId(), string(node.Host()), node.Port()})
	}
	var topic protocol.TopicMetadata
	for i := 0; i < min(in.TopicsLength(), maxTopicsAsked) && in.Topics(&topic, i); i++ {
		one := TopicMetadata{Error: errorReply(topic.Error(nil)), MaxMessageBytes: topic.MaxMessageBytes(), DedupWindowMs: topic.DedupWindowMs(),
			Partitioner: uint8(topic.Partitioner()), KeyIndex: topic.KeyIndex()}
		if info := topic.Topic(nil); info != nil && info.PartitionsLength() <= MaxPartitions {
			one.TopicID = info.TopicId()
			one.Partitions = make([]PartitionMain, info.PartitionsLength())
			var partition protocol.PartitionInfo
			for j := 0; j < len(one.Partitions) && info.Partitions(&partition, j); j++ {
				if index := partition.Partition(); int(index) < len(one.Partitions) {
					one.Partitions[index] = PartitionMain{partition.Main(), partition.MainEpoch(), partition.Version()}
				}
			}
		}
		out.Topics = append(out.Topics, one)
	}
	return out
}

// Of one answer: damaged bytes may say anything.
const (
	maxTopicsAsked = 16
	maxNodes       = 10_000
)

// MaxPartitions of a topic.
const MaxPartitions = 10_000

func assignment(in interface {
	PartitionsLength() int
	Partitions(int) uint32
	PartitionEpochsLength() int
	PartitionEpochs(int) uint64
}) Assignment {
	out := Assignment{}
	for i := 0; i < min(in.PartitionsLength(), in.PartitionEpochsLength()); i++ {
		out[in.Partitions(i)] = in.PartitionEpochs(i)
	}
	return out
}

func ranges(length int, get func(*protocol.OffsetRange, int) bool) []Range {
	if length == 0 {
		return nil
	}
	var out []Range
	var one protocol.OffsetRange
	for i := 0; i < length && get(&one, i); i++ {
		if r := (Range{one.First(), one.Last()}); r.First <= r.Last {
			out = append(out, r)
		}
	}
	return out
}

func deliver(in *protocol.Deliver) *Deliver {
	out := &Deliver{
		Stream: in.Stream(), Ranges: ranges(in.RangesLength(), in.Ranges), Batches: in.BatchesBytes(),
		ChargedBytes: in.ChargedBytes(), TakenBack: ranges(in.TakenBackLength(), in.TakenBack),
		Paused: in.Paused(), Resumed: in.Resumed(),
		Finished: ranges(in.FinishedLength(), in.Finished), Lost: ranges(in.LostLength(), in.Lost),
	}
	var expiry protocol.MessageExpiry
	for i := 0; i < in.ExpiriesLength() && in.Expiries(&expiry, i); i++ {
		if end := expiry.First() + uint64(expiry.Count()); end > expiry.First() {
			out.Expiries = append(out.Expiries, Expiry{Range{expiry.First(), end - 1}, expiry.RemainingMs()})
		}
	}
	var one protocol.Redelivery
	for i := 0; i < in.RedeliveriesLength() && in.Redeliveries(&one, i); i++ {
		out.Redeliveries = append(out.Redeliveries, Redelivery{one.Offset(), one.FirstDeliveredUs(), one.Count()})
	}
	return out
}
