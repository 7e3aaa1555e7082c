package andyx

import (
	"context"
	"errors"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// Bits of ClusterNode.Roles.
const (
	RoleBroker   = 1
	RoleMetadata = 2
	RoleBalancer = 4
)

// ClusterNode is a node, as the cluster sees it.
type ClusterNode struct {
	NodeID          uint32
	Host            string
	Port            uint16 // for clients and nodes
	PeerPort        uint16 // for Raft peers; 0: none
	Roles           uint8
	Status          string // "online", "offline", "recovering"…
	Alive           bool
	Draining        bool
	Controller      bool
	Voter, Learner  bool // of the metadata's Raft group
	Incarnation     uint64
	Version         uint64 // position of its image of the metadata
	Mains, Copies   uint32 // partitions that it leads, and that it has at all
	BytesIn         uint64 // of clients to its mains, since its start
	BytesOut        uint64 // and from them
	InRate, OutRate uint64 // the same each second, over the last 30 s
	DiskBytes       uint64
	DiskFreeBytes   uint64
	StoredBytes     uint64 // live, of its copies
	Note            string // what is wrong with it; empty: nothing that is known
}

// NodeUnevenness is a node that carries clearly more or less than the others, in percent of the average.
type NodeUnevenness struct {
	NodeID   uint32
	Copies   bool   // of copies; else of mains
	Score    uint32 // what balancing goes by
	Number   uint32 // how many
	Measured uint32 // their traffic, or their bytes; where that counts
}

// ClusterStatus is what a cluster says of itself.
type ClusterStatus struct {
	ClusterID           string
	Status              string // "online", "partially-online", "recovering", "offline"
	Controller          uint32 // 0: none now
	ControllerEpoch     uint64
	Version             uint64 // tail of the metadata log
	Voters              []uint32
	Nodes               []ClusterNode
	Partitions          uint32
	UnderReplicated     uint32 // their in-sync set is smaller than it should be
	WithoutMain         uint32
	BalancingPaused     bool
	Moves               uint32 // copies that move now
	ByTraffic, ByDisk   bool   // what balancing goes by beside numbers
	Uneven              []NodeUnevenness
	Note, MetadataStore string
	FeatureLevel        uint32 // the highest level that every registered node supports
	Discarded           uint64 // the sum of PartitionInfo.Discarded over all topics
}

// LoopStatus is an event loop of a node.
type LoopStatus struct {
	Loop, Connections, Partitions, Mailbox uint32
	CachedBytes                            uint64
}

// StorageStatus is a storage shard of a node.
type StorageStatus struct {
	Shard                uint32
	State                string
	Fsync                bool
	Generation           uint32
	UnflushedGenerations uint32
	WrittenBytes         uint64
	DiskBytes            uint64
	FreeBytes            uint64
	Syncs                uint64
	LastSyncUs           uint64
	CRC32C               string
	CRC32CCalls          uint64
	Reads                uint64
	Problem, Remedy      string // what is wrong, and what to do; empty: nothing that is known
	Damaged              uint32
	ScrubbedUs           int64 // when all that is stored was last read and compared; 0: not yet
}

// NodeStatus is what a node says of itself.
type NodeStatus struct {
	NodeID          uint32
	ClusterID       string
	Incarnation     uint64
	ServerVersion   string
	Listen          string
	Advertise       string
	UptimeMs        uint64
	RSSBytes        uint64
	CPUUs           uint64
	Connections     uint32
	Topics          uint32
	Partitions      uint32
	MetadataVersion uint64
	Loops           []LoopStatus
	Storage         []StorageStatus
}

// StopAdvice says whether a node can be stopped.
type StopAdvice struct {
	Safe bool
	Why  string // where it is not: what would be lost, or would stop
}

// NodeStatus is of the node that this client asks.
func (a *Admin) NodeStatus(ctx context.Context) (*NodeStatus, error) {
	return askStatus(ctx, a.core, readNodeStatus, protocol.BodyNodeStatus)
}

// ClusterStatus is of all nodes.
func (a *Admin) ClusterStatus(ctx context.Context) (*ClusterStatus, error) {
	return askStatus(ctx, a.core, readClusterStatus, protocol.BodyClusterStatus)
}

// NodeRemove is refused while the node has the last copy of something.
func (a *Admin) NodeRemove(ctx context.Context, node uint32) error {
	return askDone(ctx, a.core, once, protocol.BodyNodeRemove, node)
}

// NodeDrain lets the copies of a node move away; `on` false: it takes some again.
func (a *Admin) NodeDrain(ctx context.Context, node uint32, on bool) error {
	return askDone(ctx, a.core, again, protocol.BodyNodeDrain, node, on)
}

// BalancePause stops or continues balancing.
func (a *Admin) BalancePause(ctx context.Context, paused bool) error {
	return askDone(ctx, a.core, again, protocol.BodyBalancePause, paused)
}

// SafeToStop asks whether a node can be stopped.
func (a *Admin) SafeToStop(ctx context.Context, node uint32) (*StopAdvice, error) {
	return askStatus(ctx, a.core, func(t *wire.Other) (*StopAdvice, bool) {
		var in protocol.SafeToStopReply
		in.Init(t.Table.Bytes, t.Table.Pos)
		return &StopAdvice{in.Safe(), string(in.Why())}, t.Type == protocol.BodySafeToStopReply
	}, protocol.BodySafeToStop, node)
}

// PartitionMove returns when the move has begun. `from` 0: the main's copy moves.
func (a *Admin) PartitionMove(ctx context.Context, topic string, partition, to, from uint32) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyPartitionMove, partition, to, from)
}

// PartitionElect makes `to` the main. With acceptDataLoss also where it may lack what was acknowledged.
func (a *Admin) PartitionElect(ctx context.Context, topic string, partition, to uint32, acceptDataLoss bool) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyPartitionElect, partition, to, acceptDataLoss)
}

// MetadataBackup gives the metadata as a backup file (docs/protocol.md), not older than what the controller
// had when it was asked; without a controller, what a node has.
func (a *Admin) MetadataBackup(ctx context.Context) ([]byte, error) {
	const attempts = 10 // another backup may come in between, or another node answer
	status, err := a.ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	var backup []byte
	for i := 0; i < attempts; i++ {
		if backup, err = a.readBackup(ctx, status.Version); err == nil || !errors.Is(err, ErrOffsetOutOfRange) {
			break
		}
	}
	return backup, err
}

func (a *Admin) readBackup(ctx context.Context, atLeast uint64) ([]byte, error) {
	type part struct {
		version, total uint64
		bytes          []byte
	}
	var all []byte
	version := uint64(0)
	for {
		next, err := ask(ctx, a.core, again, func(t *wire.Other) (part, bool) {
			var in protocol.MetadataSnapshotPart
			in.Init(t.Table.Bytes, t.Table.Pos)
			return part{in.Version(), in.TotalBytes(), in.BytesBytes()}, t.Type == protocol.BodyMetadataSnapshotPart && in.BytesLength() > 0
		}, protocol.BodyMetadataBackup, version, uint64(len(all)), atLeast)
		if err != nil {
			return nil, err
		}
		version = next.version
		if all = append(all, next.bytes...); uint64(len(all)) >= next.total {
			return all, nil
		}
	}
}

func askStatus[T any](ctx context.Context, c *core, read readBody[*T], kind protocol.Body, fields ...any) (*T, error) {
	value, err := ask(ctx, c, again, read, kind, fields...)
	if err != nil {
		return nil, err
	}
	return value, nil
}

func readNodeStatus(t *wire.Other) (*NodeStatus, bool) {
	var in protocol.NodeStatusReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	return &NodeStatus{
		NodeID: in.NodeId(), ClusterID: string(in.ClusterId()), Incarnation: in.Incarnation(), ServerVersion: string(in.ServerVersion()),
		Listen: string(in.Listen()), Advertise: string(in.Advertise()), UptimeMs: in.UptimeMs(), RSSBytes: in.RssBytes(), CPUUs: in.CpuUs(),
		Connections: in.Connections(), Topics: in.Topics(), Partitions: in.Partitions(), MetadataVersion: in.MetadataVersion(),
		Loops: entries(in.LoopsLength(), in.Loops, func(l *protocol.LoopStatus) LoopStatus {
			return LoopStatus{l.Loop(), l.Connections(), l.Partitions(), l.Mailbox(), l.CachedBytes()}
		}),
		Storage: entries(in.StorageLength(), in.Storage, storageStatus),
	}, t.Type == protocol.BodyNodeStatusReply
}

func storageStatus(in *protocol.StorageStatus) StorageStatus {
	return StorageStatus{
		Shard: in.Shard(), State: string(in.State()), Fsync: in.Fsync(), Generation: in.Generation(),
		UnflushedGenerations: in.UnflushedGenerations(), WrittenBytes: in.WrittenBytes(), DiskBytes: in.DiskBytes(), FreeBytes: in.FreeBytes(),
		Syncs: in.Syncs(), LastSyncUs: in.LastSyncUs(), CRC32C: string(in.Crc32c()), CRC32CCalls: in.Crc32cCalls(), Reads: in.Reads(),
		Problem: string(in.Problem()), Remedy: string(in.Remedy()), Damaged: in.Damaged(), ScrubbedUs: in.ScrubbedUs(),
	}
}

func readClusterStatus(t *wire.Other) (*ClusterStatus, bool) {
	var in protocol.ClusterStatusReply
	in.Init(t.Table.Bytes, t.Table.Pos)
	return &ClusterStatus{
		ClusterID: string(in.ClusterId()), Status: string(in.Status()), Controller: in.Controller(), ControllerEpoch: in.ControllerEpoch(),
		Version: in.Version(), Voters: numbers(in.VotersLength(), in.Voters), Nodes: entries(in.NodesLength(), in.Nodes, clusterNode),
		Partitions: in.Partitions(), UnderReplicated: in.UnderReplicated(), WithoutMain: in.WithoutMain(), BalancingPaused: in.BalancingPaused(),
		Moves: in.Moves(), ByTraffic: in.ByTraffic(), ByDisk: in.ByDisk(),
		Uneven: entries(in.UnevenLength(), in.Uneven, func(n *protocol.NodeUnevenness) NodeUnevenness {
			return NodeUnevenness{n.NodeId(), n.Copies(), n.Score(), n.Number(), n.Measured()}
		}),
		Note: string(in.Note()), MetadataStore: string(in.MetadataStore()), FeatureLevel: in.FeatureLevel(), Discarded: in.Discarded(),
	}, t.Type == protocol.BodyClusterStatusReply
}

func clusterNode(in *protocol.ClusterNode) ClusterNode {
	return ClusterNode{
		NodeID: in.NodeId(), Host: string(in.Host()), Port: in.Port(), PeerPort: in.PeerPort(), Roles: in.Roles(), Status: string(in.Status()),
		Alive: in.Alive(), Draining: in.Draining(), Controller: in.Controller(), Voter: in.Voter(), Learner: in.Learner(),
		Incarnation: in.Incarnation(), Version: in.Version(), Mains: in.Mains(), Copies: in.Copies(), BytesIn: in.BytesIn(), BytesOut: in.BytesOut(),
		InRate: in.InRate(), OutRate: in.OutRate(), DiskBytes: in.DiskBytes(), DiskFreeBytes: in.DiskFreeBytes(), StoredBytes: in.StoredBytes(),
		Note: string(in.Note()),
	}
}
