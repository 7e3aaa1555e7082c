"""What administration tells: values, with the names that the server's answers have."""

from __future__ import annotations

import dataclasses
from dataclasses import field

from .blocked_codes import BLOCKED_CODES
from .inbox import MessageBatch
from .values import ProducerInstance, SubscriptionMode, SubscriptionType


@dataclasses.dataclass(frozen=True)
class OffsetRange:
    """Offsets from ``first`` to ``last``, both included."""

    first: int
    last: int


@dataclasses.dataclass(frozen=True)
class PartitionInfo:
    """A partition of a topic. From ``start_offset`` on: of `Admin.describe_topic` only."""

    partition: int
    partition_id: int
    main: int
    """The node that takes its writes and serves its reads; 0: none."""
    main_epoch: int
    version: int
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]
    observers: tuple[int, ...]
    """Copies that never join the in-sync set."""
    eligible: tuple[int, ...]
    """Copies that left the set, and may still be elected without loss."""
    min_in_sync: int
    start_offset: int
    committed_offset: int
    bytes: int
    replica_offsets: tuple[int, ...]
    """The durable end of each of ``replicas``; 2^64 - 1: not known."""
    note: str
    """Why offsets and bytes are missing; empty: they are not."""
    lost: int
    """Messages that are gone from every copy, damaged on the disk."""
    lost_ranges: tuple[OffsetRange, ...]
    damaged: tuple[int, ...]
    """Copies with damage that is not repaired."""
    discarded: int = 0
    """An upper bound on the number of acknowledged messages that failovers discarded."""
    expired_dead_letters: int = 0
    """In a dead-letter topic, the unhandled dead letters that hard or size retention deleted."""


@dataclasses.dataclass(frozen=True)
class TopicInfo:
    """A topic."""

    topic: str
    """tenant/product/component/topic"""
    topic_id: int
    created_us: int
    partitions: tuple[PartitionInfo, ...]


@dataclasses.dataclass(frozen=True)
class SubscriptionPartitionInfo:
    """How far a subscription is in one partition."""

    partition: int
    start_offset: int
    committed_offset: int
    floor: int
    """Everything below is answered."""
    answered_above_floor: int
    in_flight: int
    waiting_redelivery: int
    skipped: int
    lag_messages: int
    """Not answered yet."""
    attached_consumer: str
    credit_messages: int
    credit_bytes: int
    blocked: str
    """Why nothing is delivered; empty: nothing is in the way."""
    delayed: int
    dead_lettered: int
    lag_bytes: int
    lag_ms: int
    """Age of the oldest unanswered message; 0: there is none."""
    lost: int
    expired: int

    @property
    def blocked_code(self) -> str:
        """A stable code for ``blocked``, such as ``"delivering"`` or ``"no_consumer"``.

        It is ``"unavailable"`` if the partition's main could not be queried.
        """
        return BLOCKED_CODES.get(self.blocked, "unavailable")


@dataclasses.dataclass(frozen=True)
class ConsumerInfo:
    """A consumer that is attached."""

    name: str
    address: str
    priority: int
    attached_us: int
    active: tuple[int, ...]
    """The partitions that are delivered to it."""


@dataclasses.dataclass(frozen=True)
class SubscriptionInfo:
    """A subscription. Partitions and consumers: of `Admin.describe_subscription` only."""

    topic: str
    name: str
    subscription_id: int
    type: SubscriptionType
    mode: SubscriptionMode
    created_us: int
    partitions: tuple[SubscriptionPartitionInfo, ...]
    key_ordered: bool
    consumers: tuple[ConsumerInfo, ...]
    note: str
    """Why consumers are missing; empty: they are not."""

    @property
    def lag_messages(self) -> int | None:
        """Not answered yet, in all; None in lists, which do not tell it."""
        return sum(one.lag_messages for one in self.partitions) if self.partitions else None


@dataclasses.dataclass(frozen=True)
class ProducerInfo:
    """A producer with a name."""

    name: str
    instance: ProducerInstance
    producer_id: int
    producer_epoch: int
    created_us: int
    connected: int
    """How many are open now."""


@dataclasses.dataclass(frozen=True)
class OffsetInfo:
    """What a position means now."""

    offset: int
    start_offset: int
    committed_offset: int


@dataclasses.dataclass(frozen=True)
class ReadResult:
    """Messages that were read without a subscription."""

    messages: MessageBatch
    """From the offset asked for; empty when there is none yet."""
    next_offset: int
    """Where to read on."""
    start_offset: int
    committed_offset: int


@dataclasses.dataclass(frozen=True)
class LoopStatus:
    """An event loop of a node."""

    loop: int
    connections: int
    partitions: int
    mailbox: int
    cached_bytes: int


@dataclasses.dataclass(frozen=True)
class StorageStatus:
    """A shard of a node's storage."""

    shard: int
    state: str
    fsync: bool
    generation: int
    unflushed_generations: int
    written_bytes: int
    disk_bytes: int
    free_bytes: int
    syncs: int
    last_sync_us: int
    crc32c: str
    crc32c_calls: int
    reads: int
    problem: str
    """What is wrong; empty: nothing that is known."""
    remedy: str
    damaged: int
    scrubbed_us: int


@dataclasses.dataclass(frozen=True)
class NodeStatus:
    """What a node says of itself."""

    node_id: int
    cluster_id: str
    incarnation: int
    server_version: str
    listen: str
    advertise: str
    uptime_ms: int
    rss_bytes: int
    cpu_us: int
    connections: int
    topics: int
    partitions: int
    metadata_version: int
    loops: tuple[LoopStatus, ...]
    storage: tuple[StorageStatus, ...]


@dataclasses.dataclass(frozen=True)
class ClusterNode:
    """A node, as the cluster knows it."""

    node_id: int
    host: str
    port: int
    peer_port: int
    roles: int
    """Bits: 1 broker, 2 metadata, 4 balancer."""
    status: str
    alive: bool
    draining: bool
    controller: bool
    voter: bool
    learner: bool
    incarnation: int
    version: int
    mains: int
    copies: int
    bytes_in: int
    bytes_out: int
    in_rate: int
    out_rate: int
    disk_bytes: int
    disk_free_bytes: int
    stored_bytes: int
    note: str


@dataclasses.dataclass(frozen=True)
class NodeUnevenness:
    """A node that carries clearly more or less than the others, in percent of the average."""

    node_id: int
    copies: bool
    score: int
    number: int
    measured: int


@dataclasses.dataclass(frozen=True)
class ClusterStatus:
    """What a cluster says of itself."""

    cluster_id: str
    status: str
    """online, partially-online, recovering, offline"""
    controller: int
    controller_epoch: int
    version: int
    voters: tuple[int, ...]
    nodes: tuple[ClusterNode, ...]
    partitions: int
    under_replicated: int
    without_main: int
    balancing_paused: bool
    moves: int
    by_traffic: bool
    by_disk: bool
    uneven: tuple[NodeUnevenness, ...]
    note: str
    metadata_store: str
    feature_level: int = 0
    """The highest feature level that every registered node supports."""
    discarded: int = 0
    """The sum of `PartitionInfo.discarded` over all topics."""


@dataclasses.dataclass(frozen=True)
class StopAdvice:
    """Whether a node may be stopped."""

    safe: bool
    why: str
    """Where it may not: what would be lost, or would stop."""


@dataclasses.dataclass(frozen=True)
class Setting:
    """What is in force at a level."""

    key: str
    value: str
    origin: str
    """The path that says it; empty: the default."""


@dataclasses.dataclass(frozen=True)
class RetentionPolicy:
    """How long messages are kept, judged by append time, in each partition. -1: not set."""

    soft_ms: int = -1
    """Deleted when older and answered by every subscription."""
    hard_ms: int = -1
    """Deleted when older; at least ``soft_ms``."""
    size_bytes: int = -1
    """Over this the oldest are deleted, answered or not."""


@dataclasses.dataclass(frozen=True)
class ScopeInfo:
    """A tenant, product or component; or a topic, of settings and retention."""

    path: str
    description: str
    active: bool
    created_us: int
    children: int
    settings: tuple[Setting, ...]
    retention: RetentionPolicy | None
    retention_origin: str


@dataclasses.dataclass(frozen=True)
class Grant:
    """What somebody may do in a place: none of the three: nothing.

    A place is ``*`` (the cluster), ``tenant`` to ``tenant/product/component/topic`` with all below
    it, or the beginning of names with a ``*`` at its end. The nearest place decides.
    """

    place: str
    administer: bool = False
    """And all the rest."""
    produce: bool = False
    consume: bool = False


@dataclasses.dataclass(frozen=True)
class UserInfo:
    """A user or a token."""

    name: str
    """Of a token its key."""
    token: bool
    has_secret: bool
    """False: it is known by its certificate."""
    grants: tuple[Grant, ...]
    description: str
    created_us: int
    expires_us: int
    """0: never."""
    producer: str
    subscription: str
    quotas: dict[str, str] = field(default_factory=dict)


@dataclasses.dataclass(frozen=True)
class UserChange:
    """What a change has led to."""

    user: UserInfo | None
    unconfirmed: tuple[int, ...]
    """Nodes that have not said yet that they know it: there the rights of before still count."""
