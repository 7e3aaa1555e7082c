package andyx

import (
	"context"
	"errors"

	"github.com/andyx/andyx/clients/go/internal/protocol"
	"github.com/andyx/andyx/clients/go/internal/wire"
)

// The bits of ClusterNode.Roles.
const (
	RoleBroker   = 1
	RoleMetadata = 2
	RoleBalancer = 4
)

// ClusterNode describes a node as the cluster sees it.
type ClusterNode struct {
	NodeID          uint32
	Host            string
	Port            uint16 // the port for clients and other nodes
	PeerPort        uint16 // the port for Raft peers; 0 if there is none
	Roles           uint8
	Status          string // for example "online", "offline" or "recovering"
	Alive           bool
	Draining        bool
	Controller      bool
	Voter, Learner  bool // its role in the metadata Raft group
	Incarnation     uint64
	Version         uint64 // the metadata version that it has applied
	Mains, Copies   uint32 // the partitions that it leads, and all replicas that it holds
	BytesIn         uint64 // bytes received from clients since it started
	BytesOut        uint64 // bytes sent to clients since it started
	InRate, OutRate uint64 // bytes per second, averaged over the last 30 s
	DiskBytes       uint64
	DiskFreeBytes   uint64
	StoredBytes     uint64 // the live data in its replicas
	Note            string // the node's problem; empty if none is known
}

// NodeUnevenness describes a node whose load differs clearly from that of the others. The values are percentages
// of the average.
type NodeUnevenness struct {
	NodeID   uint32
	Copies   bool   // true if this is about replicas, false if it is about mains
	Score    uint32 // the combined value that balancing uses
	Number   uint32 // the number of replicas or mains
	Measured uint32 // their size or traffic, if balancing considers it
}

// ClusterStatus describes a cluster.
type ClusterStatus struct {
	ClusterID           string
	Status              string // "online", "partially-online", "recovering", "offline"
	Controller          uint32 // the controller's node id; 0 if there is none
	ControllerEpoch     uint64
	Version             uint64 // the end of the metadata log
	Voters              []uint32
	Nodes               []ClusterNode
	Partitions          uint32
	UnderReplicated     uint32 // partitions whose in-sync set is smaller than it should be
	WithoutMain         uint32
	BalancingPaused     bool
	Moves               uint32 // replicas that are currently moving
	ByTraffic, ByDisk   bool   // what balancing considers in addition to counts
	Uneven              []NodeUnevenness
	Note, MetadataStore string
	FeatureLevel        uint32 // the highest level that every registered node supports
	Discarded           uint64 // the sum of PartitionInfo.Discarded over all topics
}

// LoopStatus describes one event loop of a node.
type LoopStatus struct {
	Loop, Connections, Partitions, Mailbox uint32
	CachedBytes                            uint64
}

// StorageStatus describes one storage shard of a node.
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
	Problem, Remedy      string // the shard's problem and what to do; empty if none is known
	Damaged              uint32
	ScrubbedUs           int64 // when all stored data was last verified; 0 if never
}

// NodeStatus is the status that a node reports about itself.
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

// StopAdvice reports whether a node can be stopped safely.
type StopAdvice struct {
	Safe bool
	Why  string // if it is not safe, what would be lost or become unavailable
}

// NodeStatus returns the status of the node that handles this client's requests.
func (a *Admin) NodeStatus(ctx context.Context) (*NodeStatus, error) {
	return askStatus(ctx, a.core, readNodeStatus, protocol.BodyNodeStatus)
}

// ClusterStatus returns the status of the cluster and all its nodes.
func (a *Admin) ClusterStatus(ctx context.Context) (*ClusterStatus, error) {
	return askStatus(ctx, a.core, readClusterStatus, protocol.BodyClusterStatus)
}

// NodeRemove removes a node from the cluster. It fails if the node holds the last in-sync replica of a partition.
func (a *Admin) NodeRemove(ctx context.Context, node uint32) error {
	return askDone(ctx, a.core, once, protocol.BodyNodeRemove, node)
}

// NodeDrain moves all replicas off a node. If on is false, the node accepts replicas again.
func (a *Admin) NodeDrain(ctx context.Context, node uint32, on bool) error {
	return askDone(ctx, a.core, again, protocol.BodyNodeDrain, node, on)
}

// BalancePause pauses or resumes automatic balancing.
func (a *Admin) BalancePause(ctx context.Context, paused bool) error {
	return askDone(ctx, a.core, again, protocol.BodyBalancePause, paused)
}

// SafeToStop reports whether a node can be stopped now without loss of data or availability.
func (a *Admin) SafeToStop(ctx context.Context, node uint32) (*StopAdvice, error) {
	return askStatus(ctx, a.core, func(t *wire.Other) (*StopAdvice, bool) {
		var in protocol.SafeToStopReply
		in.Init(t.Table.Bytes, t.Table.Pos)
		return &StopAdvice{in.Safe(), string(in.Why())}, t.Type == protocol.BodySafeToStopReply
	}, protocol.BodySafeToStop, node)
}

// PartitionMove starts to move a replica between two nodes, and returns. If from is 0, the main's replica moves.
func (a *Admin) PartitionMove(ctx context.Context, topic string, partition, to, from uint32) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyPartitionMove, partition, to, from)
}

// PartitionElect makes the given node the main (leader) of a partition. With acceptDataLoss, it does so even if
// the node may lack acknowledged messages.
func (a *Admin) PartitionElect(ctx context.Context, topic string, partition, to uint32, acceptDataLoss bool) error {
	return a.askOfTopic(ctx, topic, once, protocol.BodyPartitionElect, partition, to, acceptDataLoss)
}

// MetadataBackup returns the contents of a metadata backup file. The backup is at least as recent as the
// controller's metadata at the time of the call. If there is no controller, it has the metadata of one node.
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
