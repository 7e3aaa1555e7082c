"""Manages the cluster and its resources, and reads messages without a subscription."""

from __future__ import annotations

import dataclasses
import logging
import secrets
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from typing import Any

from . import checks
from .auth import kept_secret
from .batch import Columns, read_run
from .cluster import Cluster
from .errors import Error, error
from .frames import Reply, Struct, Table, read
from .inbox import MessageBatch
from .infos import (
    ClusterStatus,
    Grant,
    NodeStatus,
    OffsetInfo,
    ProducerInfo,
    ReadResult,
    RetentionPolicy,
    ScopeInfo,
    StopAdvice,
    SubscriptionInfo,
    TopicInfo,
    UserChange,
    UserInfo,
)
from .subscription_settings import (
    MAX_SPAN_MS,
    Span,
    delivery_table,
    type_fields,
)
from .topics import topic_path
from .values import (
    Message,
    ProducerInstance,
    ProducerInstanceLike,
    Start,
    StartLike,
    SubscriptionMode,
    SubscriptionModeLike,
    SubscriptionType,
    SubscriptionTypeLike,
)

_ADMIN, _PRODUCE, _CONSUME, _MONITOR = 1, 2, 4, 8
_PAUSE, _RESUME = 1, 2  # PauseChange
_BACKUP_ATTEMPTS = 10
_MOST_READ_BYTES = 16 * 1024 * 1024
_ADVISED_PASSWORD_CHARACTERS = 12
_TOKEN_LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"


_log = logging.getLogger("andyx")

UserInfos = list[UserInfo]


class _Asking:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    async def _ask(
        self,
        body: str,
        fields: Mapping[str, Any],
        answer: str,
        *,
        repeat: bool = True,
        node: int = 0,
    ) -> Reply:
        reply = await self._cluster.call(body, fields, repeat=repeat, node=node)
        if reply.body != answer:
            raise error("internal", f"unexpected response to {body}: {reply.body}")
        return reply

    async def _pages[T](
        self,
        body: str,
        fields: Mapping[str, Any],
        answer: str,
        entries: str,
        convert: Callable[[Any], T],
        name_of: Callable[[T], str],
    ) -> list[T]:
        """A list that comes in several answers."""
        found: list[T] = []
        after = ""
        while True:
            reply = await self._ask(body, {**fields, "after": after}, answer)
            table = reply.table
            count = getattr(table, entries + "Length")()
            found += [convert(getattr(table, entries)(i)) for i in range(count)]
            if not table.More() or not count:
                return found
            after = name_of(found[-1])


class Admin(_Asking):
    """The administration API, available as `Client.admin`.

    Each request takes at most ``request_timeout_ms`` and raises the server's error if it fails.
    """

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.scopes = Scopes(cluster)
        """Tenants, products, components, settings and retention."""
        self.users = Users(cluster)
        """Users and tokens."""

    # ---- Topics ----

    async def create_topic(
        self,
        topic: str,
        partitions: int = 1,
        *,
        replication_factor: int = 0,
        main_only: bool = False,
        compacted: bool = False,
    ) -> TopicInfo:
        """Creates a topic, or raises `AlreadyExists`.

        Args:
            topic: A topic name, or ``andyx://tenant/product/component/topic``.
            partitions: The number of partitions, from 1 to 10,000.
            replication_factor: The number of replicas of each partition. 0 means three, or one per
                broker if there are fewer.
            main_only: Replicates asynchronously. Only the main (leader) acknowledges messages, and
                the other replicas follow as observers.
            compacted: Keeps only the last message of each key, and requires keys.
        """
        fields = {
            "topic": topic_path(topic),
            "partitions": partitions,
            "replication_factor": replication_factor,
            "main_only": main_only,
            "compacted": compacted,
        }
        return _topic_in(await self._ask("TopicCreate", fields, "TopicReply", repeat=False))

    async def alter_topic(
        self, topic: str, partitions: int = 0, *, replication_factor: int = 0
    ) -> TopicInfo:
        """Changes the total number of partitions or the replication factor. 0 keeps a value.

        The number of partitions cannot decrease. Existing subscriptions consume new partitions from
        the beginning.
        """
        fields = {
            "topic": topic_path(topic),
            "partitions": partitions,
            "replication_factor": replication_factor,
        }
        return _topic_in(await self._ask("TopicAlter", fields, "TopicReply"))

    async def delete_topic(self, topic: str, *, drop_outputs: bool = False) -> None:
        """Deletes a topic with its messages and subscriptions.

        Without ``drop_outputs``, pending outputs from or to the topic cause ``not_empty``.
        """
        fields = {"topic": topic_path(topic), "drop_outputs": drop_outputs}
        await self._cluster.done("TopicDelete", fields, repeat=False)

    async def purge_topic(
        self, topic: str, before: StartLike = "latest", partition: int = -1
    ) -> None:
        """Deletes the messages before a position, whether or not they were acknowledged.

        ``partition=-1`` selects all partitions. A confirmed purge survives a failover. After a lost
        connection or a timeout, the request is not repeated, and may still take effect.
        """
        fields = {
            "topic": topic_path(topic),
            "before": Struct("Start", Start.of(before)),
            "partition": partition,
        }
        await self._cluster.done("TopicPurge", fields, repeat=False)

    async def list_topics(self, prefix: str = "") -> list[TopicInfo]:
        """Returns the topics whose full path starts with ``prefix``, without their offsets."""
        return await self._pages(
            "TopicList",
            {"prefix": prefix.removeprefix("andyx://")},
            "TopicReply",
            "Topics",
            lambda table: read(TopicInfo, table),
            lambda info: info.topic,
        )

    async def describe_topic(self, topic: str) -> TopicInfo:
        """Returns a topic, including the offsets and size of each partition."""
        reply = await self._ask("TopicDescribe", {"topic": topic_path(topic)}, "TopicReply")
        return _topic_in(reply)

    async def cancel_message(self, topic: str, partition: int, offset: int | None) -> None:
        """Makes every subscription skip a delayed message. The call is idempotent.

        Raises ``already_due`` if a consumer has received the message or will receive it, and
        ``bad_argument`` if ``offset`` is None, as it is in a `Delivered` whose offset is unknown.
        """
        fields = {
            "topic": topic_path(topic),
            "partition": checks.whole("partition", partition, 0, 2**32 - 1),
            "offset": checks.whole("offset", offset, 0, 2**64 - 1),
        }
        await self._ask("TopicCancel", fields, "Done")

    # ---- Subscriptions ----

    async def create_subscription(
        self,
        topic: str,
        name: str,
        *,
        type: SubscriptionTypeLike = SubscriptionType.UNIQUE,
        mode: SubscriptionModeLike = SubscriptionMode.RESILIENT,
        start: StartLike = "latest",
        key_ordered: bool = False,
        ack_timeout_ms: Span | None = None,
        max_deliveries: int | None = None,
        backoff_ms: Span | None = None,
        max_backoff_ms: Span | None = None,
        where: str | None = None,
        key: str | None = None,
        delete_after_idle_ms: Span | None = None,
        max_unconfirmed_acks: int | None = None,
        max_rate: int | None = None,
        max_age_ms: Span | None = None,
        dead_letter_expired: bool | None = None,
    ) -> SubscriptionInfo:
        """Creates a subscription, or raises `AlreadyExists`.

        For the numeric delivery settings, 0 means off, which is the default except for a queue. A
        consumer's own values take precedence.

        Args:
            topic: A topic name, or ``andyx://tenant/product/component/topic``.
            name: The name of the subscription.
            type: ``"unique"``, ``"failover"``, ``"shared"`` or ``"queue"``.
            mode: ``"resilient"`` or ``"nonresilient"``. It is ignored for a queue.
            start: The position of the first message.
            key_ordered: In a shared subscription or a queue, delivers each key in order.
            ack_timeout_ms: A message is redelivered if it is not acknowledged within this time.
                The default for a queue is 60 seconds.
            max_deliveries: A message moves to the dead-letter topic after this many failed
                deliveries. The default for a queue is 10.
            backoff_ms: The delay before the first retry, which doubles with each failure. The
                default for a queue is 1 second.
            max_backoff_ms: The delay stops doubling here, or at 60 seconds if this is 0.
            where: Delivers only messages that meet these conditions, such as ``"total > 100"``.
            key: Delivers only messages with this key. The server acknowledges the others.
            delete_after_idle_ms: The subscription is deleted after this long without a consumer.
            max_unconfirmed_acks: The default of the same argument of `Client.subscribe`, up to
                100,000. 0 means 4,096. A higher limit is faster on a slow network, but a crash can
                repeat that many messages per partition.
            max_rate: The limit in messages per second, over all consumers and partitions.
            max_age_ms: A message expires this long after it was stored, or after it was due if it
                is delayed. An expired message is not delivered.
            dead_letter_expired: An expired message becomes a dead letter. Otherwise, it is only
                counted.
        """
        kind = SubscriptionType.of(type)
        delivery = delivery_table(
            ack_timeout_ms,
            max_deliveries,
            backoff_ms,
            max_backoff_ms,
            where=where,
            key=key,
            delete_after_idle_ms=delete_after_idle_ms,
            max_unconfirmed_acks=max_unconfirmed_acks,
            max_rate=max_rate,
            max_age_ms=max_age_ms,
            dead_letter_expired=dead_letter_expired,
        )
        fields = {
            "topic": topic_path(topic),
            "name": name,
            **type_fields(kind, SubscriptionMode.of(mode)),
            "start": Struct("Start", Start.of(start)),
            "key_ordered": key_ordered,
            "delivery": delivery,
        }
        return _subscription_in(
            await self._ask("SubscriptionCreate", fields, "SubscriptionReply", repeat=False)
        )

    async def alter_subscription(
        self,
        topic: str,
        name: str,
        *,
        type: SubscriptionTypeLike | None = None,
        mode: SubscriptionModeLike | None = None,
        key_ordered: bool | None = None,
        ack_timeout_ms: Span | None = None,
        max_deliveries: int | None = None,
        backoff_ms: Span | None = None,
        max_backoff_ms: Span | None = None,
        where: str | None = None,
        key: str | None = None,
        delete_after_idle_ms: Span | None = None,
        max_unconfirmed_acks: int | None = None,
        max_rate: int | None = None,
        max_age_ms: Span | None = None,
        dead_letter_expired: bool | None = None,
    ) -> SubscriptionInfo:
        """Changes a subscription without losing its position. None keeps a value.

        The arguments are those of `create_subscription`. If the type, mode or key ordering changes,
        the consumers reconnect, and those that specify the previous values stop with
        ``subscription_conflict``. An empty ``where`` or ``key`` removes that part of the filter.
        """
        fields: dict[str, Any] = {
            "topic": topic_path(topic),
            "name": name,
            "set_key_ordered": key_ordered is not None,
            "key_ordered": key_ordered,
            "delivery": delivery_table(
                ack_timeout_ms,
                max_deliveries,
                backoff_ms,
                max_backoff_ms,
                where=where,
                key=key,
                delete_after_idle_ms=delete_after_idle_ms,
                max_unconfirmed_acks=max_unconfirmed_acks,
                max_rate=max_rate,
                max_age_ms=max_age_ms,
                dead_letter_expired=dead_letter_expired,
            ),
        }
        if type is not None:
            fields |= {"set_type": True, **type_fields(SubscriptionType.of(type), None)}
        if mode is not None:
            fields |= {"set_mode": True, "mode": SubscriptionMode.of(mode)}
        return _subscription_in(await self._ask("SubscriptionAlter", fields, "SubscriptionReply"))

    async def pause_subscription(
        self, topic: str, name: str, duration_ms: Span = 0
    ) -> SubscriptionInfo:
        """Stops deliveries for ``duration_ms``, or until `resume_subscription` if that is 0.

        Consumers stay connected, and can acknowledge the messages that they hold.
        """
        pause_ms = checks.milliseconds("duration_ms", duration_ms, MAX_SPAN_MS)
        return await self._change_pause(topic, name, _PAUSE, pause_ms)

    async def resume_subscription(self, topic: str, name: str) -> SubscriptionInfo:
        """Ends a pause. It has no effect if the subscription is not paused."""
        return await self._change_pause(topic, name, _RESUME, 0)

    async def _change_pause(
        self, topic: str, name: str, change: int, pause_ms: int
    ) -> SubscriptionInfo:
        fields = {"topic": topic_path(topic), "name": name, "pause": change, "pause_ms": pause_ms}
        return _subscription_in(await self._ask("SubscriptionAlter", fields, "SubscriptionReply"))

    async def delete_subscription(self, topic: str, name: str) -> None:
        """Deletes a subscription and disconnects its consumers."""
        fields = {"topic": topic_path(topic), "name": name}
        await self._cluster.done("SubscriptionDelete", fields, repeat=False)

    async def list_subscriptions(self, topic: str) -> list[SubscriptionInfo]:
        """Returns the subscriptions of a topic, without their partitions and consumers."""
        fields = {"topic": topic_path(topic)}
        table = (await self._ask("SubscriptionList", fields, "SubscriptionReply")).table
        count = table.SubscriptionsLength()
        return [_subscription(table.Subscriptions(i)) for i in range(count)]

    async def describe_subscription(self, topic: str, name: str) -> SubscriptionInfo:
        """Returns a subscription, including its consumers and each partition's state and lag."""
        fields = {"topic": topic_path(topic), "name": name}
        return _subscription_in(
            await self._ask("SubscriptionDescribe", fields, "SubscriptionReply")
        )

    async def reset_subscription(
        self, topic: str, name: str, to: StartLike, partition: int = -1
    ) -> None:
        """Moves a subscription to a position. ``partition=-1`` selects all partitions.

        Connected consumers continue from the new position.
        """
        fields = {
            "topic": topic_path(topic),
            "name": name,
            "to": Struct("Start", Start.of(to)),
            "partition": partition,
        }
        await self._cluster.done("SubscriptionReset", fields, repeat=False)

    # ---- Producers with a name ----

    async def create_producer(
        self, topic: str, name: str, instance: ProducerInstanceLike = ProducerInstance.MULTIPLE
    ) -> ProducerInfo:
        """Registers a named producer. The call is idempotent.

        Raises ``producer_conflict`` if the name is registered with another instance type.
        """
        fields = {
            "topic": topic_path(topic),
            "name": name,
            "instance": ProducerInstance.of(instance),
        }
        table = (await self._ask("ProducerCreate", fields, "ProducerReply")).table
        return read(ProducerInfo, table.Producers(0))

    async def delete_producer(self, topic: str, name: str) -> None:
        """Deletes a named producer. Its open instances can no longer send."""
        fields = {"topic": topic_path(topic), "name": name}
        await self._cluster.done("ProducerDelete", fields, repeat=False)

    async def list_producers(self, topic: str) -> list[ProducerInfo]:
        """Returns the named producers of a topic."""
        return await self._pages(
            "ProducerList",
            {"topic": topic_path(topic)},
            "ProducerReply",
            "Producers",
            lambda table: read(ProducerInfo, table),
            lambda info: info.name,
        )

    # ---- Reading without a subscription ----

    async def read(
        self,
        topic: str,
        partition: int,
        offset: int,
        *,
        max_bytes: int = 1_048_576,
        max_wait_ms: int = 0,
    ) -> ReadResult:
        """Reads messages from ``offset``, and waits up to ``max_wait_ms`` if there are none yet.

        Raises ``offset_out_of_range`` if the offset is outside the partition. Raises ``corrupt`` if
        the stored messages are corrupt; the error's ``go_on_at`` is the next readable offset.
        """
        topic_id, main = await self._find(topic, partition)
        fields = {
            "topic_id": topic_id,
            "partition": partition,
            "offset": offset,
            "max_bytes": max_bytes,
            "max_wait_ms": max_wait_ms,
        }
        reply = await self._cluster.call("Read", fields, node=main, extra_ms=max_wait_ms)
        if reply.body != "ReadReply":
            raise error("internal", f"unexpected response to Read: {reply.body}")
        columns = Columns()
        next_offset = offset
        body_bytes = 0
        for batch in read_run(reply.bytes(3)):
            next_offset = max(next_offset, batch.base_offset + batch.count)
            batch.read(columns, offset, next_offset - 1)
            body_bytes += batch.body_bytes
            if body_bytes >= _MOST_READ_BYTES:  # compressed, there may be a hundred times as much
                break
        table = reply.table
        cancelled = map(table.Cancelled, range(table.CancelledLength()))
        return ReadResult(
            MessageBatch(partition, columns),
            next_offset,
            table.StartOffset(),
            table.CommittedOffset(),
            frozenset(one for one in cancelled if offset <= one < next_offset),
        )

    async def messages(
        self, topic: str, partition: int = 0, start: StartLike = "earliest", *, follow: bool = False
    ) -> AsyncIterator[Message]:
        """Yields the messages of a partition from ``start``, without a subscription.

        Iteration stops at the end of the partition. With ``follow``, it waits for new messages.
        """
        offset = (await self.lookup_offset(topic, partition, start)).offset
        while True:
            found = await self.read(topic, partition, offset, max_wait_ms=10_000 if follow else 0)
            for message in found.messages:
                yield message
            offset = found.next_offset
            if not follow and offset >= found.committed_offset:
                return

    async def lookup_offset(self, topic: str, partition: int, at: StartLike) -> OffsetInfo:
        """Returns the offset that a position currently refers to."""
        topic_id, main = await self._find(topic, partition)
        fields = {
            "topic_id": topic_id,
            "partition": partition,
            "at": Struct("Start", Start.of(at)),
        }
        reply = await self._cluster.call("LookupOffset", fields, node=main)
        return reply.read(OffsetInfo)

    async def _find(self, topic: str, partition: int) -> tuple[int, int]:
        path = topic_path(topic)
        found = await self._cluster.topic(path)
        if not 0 <= partition < len(found.partitions):
            last = len(found.partitions) - 1
            raise error(
                "unknown_partition", f"{path} has no partition {partition}; the last one is {last}"
            )
        return found.topic_id, found.partitions[partition].main

    # ---- The cluster ----

    async def node_status(self) -> NodeStatus:
        """Returns the status of the node that handles this client's requests."""
        return (await self._ask("NodeStatus", {}, "NodeStatusReply")).read(NodeStatus)

    async def cluster_status(self) -> ClusterStatus:
        """Returns the status of the cluster, including its nodes and its replication health."""
        return (await self._ask("ClusterStatus", {}, "ClusterStatusReply")).read(ClusterStatus)

    async def node_remove(self, node: int) -> None:
        """Removes a node. This is rejected if it holds the last in-sync replica of a partition."""
        await self._cluster.done("NodeRemove", {"node_id": node}, repeat=False)

    async def node_drain(self, node: int, on: bool = True) -> None:
        """Moves all replicas off a node. With ``on=False``, the node accepts replicas again."""
        await self._cluster.done("NodeDrain", {"node_id": node, "on": on})

    async def balance_pause(self, paused: bool = True) -> None:
        """Pauses automatic balancing, or resumes it with ``paused=False``."""
        await self._cluster.done("BalancePause", {"paused": paused})

    async def safe_to_stop(self, node: int) -> StopAdvice:
        """Returns whether a node can be stopped now without loss of data or availability."""
        reply = await self._ask("SafeToStop", {"node_id": node}, "SafeToStopReply")
        return reply.read(StopAdvice)

    async def metadata_backup(self) -> bytes:
        """Returns the contents of a metadata backup file.

        The backup is at least as recent as the controller's metadata at the time of the call.
        """
        at_least = (await self.cluster_status()).version
        for _ in range(_BACKUP_ATTEMPTS - 1):
            try:
                return await self._read_backup(at_least)
            except Error as reason:  # another backup came in between, or another node answered
                if reason.code != "offset_out_of_range":
                    raise
        return await self._read_backup(at_least)

    async def _read_backup(self, at_least: int) -> bytes:
        found = bytearray()
        version = 0
        while True:
            fields = {"version": version, "offset": len(found), "at_least": at_least}
            reply = await self._ask("MetadataBackup", fields, "MetadataSnapshotPart")
            part = reply.bytes(3)
            if not part:
                raise error("internal", "the response to MetadataBackup is empty")
            found += part
            version = reply.table.Version()
            if len(found) >= reply.table.TotalBytes():
                return bytes(found)

    async def partition_move(self, topic: str, partition: int, to: int, source: int = 0) -> None:
        """Starts to move a replica from node ``source`` to node ``to``, and returns.

        If ``source`` is 0, the main's replica moves.
        """
        fields = {"topic": topic_path(topic), "partition": partition, "to": to, "from": source}
        await self._cluster.done("PartitionMove", fields, repeat=False)

    async def partition_elect(
        self, topic: str, partition: int, to: int, *, accept_data_loss: bool = False
    ) -> None:
        """Makes node ``to`` the main (leader) of a partition.

        ``accept_data_loss`` allows this even if the node may lack acknowledged messages.
        """
        fields = {
            "topic": topic_path(topic),
            "partition": partition,
            "to": to,
            "accept_data_loss": accept_data_loss,
        }
        await self._cluster.done("PartitionElect", fields, repeat=False)


def _topic_in(reply: Reply) -> TopicInfo:
    table = reply.table
    if table.TopicsLength() != 1:
        raise error("internal", "the response does not contain exactly one topic")
    return read(TopicInfo, table.Topics(0))


def _subscription_in(reply: Reply) -> SubscriptionInfo:
    table = reply.table
    if table.SubscriptionsLength() != 1:
        raise error("internal", "the response does not contain exactly one subscription")
    return _subscription(table.Subscriptions(0))


def _subscription(table: Any) -> SubscriptionInfo:
    info = read(SubscriptionInfo, table)
    delivery = table.Delivery()
    if delivery is None:
        return info
    return dataclasses.replace(
        info,
        type=SubscriptionType.QUEUE if table.Queue() else info.type,
        ack_timeout_ms=max(delivery.AckTimeoutMs(), 0),
        max_deliveries=max(delivery.MaxDeliveries(), 0),
        backoff_ms=max(delivery.BackoffMs(), 0),
        max_backoff_ms=max(delivery.MaxBackoffMs(), 0),
        where=(delivery.FilterWhere() or b"").decode(),
        key=(delivery.FilterKey() or b"").decode(),
        delete_after_idle_ms=max(delivery.DeleteAfterIdleMs(), 0),
        max_unconfirmed_acks=max(delivery.MaxUnconfirmedAcks(), 0),
        max_rate=max(delivery.MaxRate(), 0),
        max_age_ms=max(delivery.MaxAgeMs(), 0),
        dead_letter_expired=delivery.DeadLetterExpired() > 0,
    )


class Scopes(_Asking):
    """Manages tenants, products and components, and the settings and retention of each scope.

    A path is ``tenant``, ``tenant/product`` or ``tenant/product/component``, with or without
    ``andyx://``. Settings and retention also accept ``tenant/product/component/topic``.
    """

    async def _scope(self, body: str, fields: Mapping[str, Any], repeat: bool = True) -> ScopeInfo:
        table = (await self._ask(body, fields, "ScopeReply", repeat=repeat)).table
        if table.ScopesLength() != 1:
            raise error("internal", "the response does not contain exactly one entry")
        return read(ScopeInfo, table.Scopes(0))

    async def create(self, path: str, description: str = "") -> ScopeInfo:
        """Creates a scope. Raises ``scope_exists``, or ``unknown_scope`` if it has no parent."""
        return await self._scope("ScopeCreate", {"path": path, "description": description}, False)

    async def remove(self, path: str) -> None:
        """Deletes a scope. Raises ``not_empty`` if it still contains anything."""
        await self._cluster.done("ScopeDelete", {"path": path}, repeat=False)

    async def list(self, parent: str = "") -> list[ScopeInfo]:
        """Returns the children of a tenant or product, or all tenants if ``parent`` is empty."""
        return await self._pages(
            "ScopeList",
            {"parent": parent},
            "ScopeReply",
            "Scopes",
            lambda table: read(ScopeInfo, table),
            lambda info: info.path,
        )

    async def describe(self, path: str) -> ScopeInfo:
        """Returns a scope, including its effective settings and retention policy."""
        return await self._scope("ScopeDescribe", {"path": path})

    async def activate(self, tenant: str, active: bool = True) -> None:
        """Activates or deactivates a tenant. An inactive one rejects producers and consumers."""
        await self._cluster.done("TenantActivate", {"tenant": tenant, "active": active})

    async def settings(self, path: str) -> ScopeInfo:
        """Returns the effective settings of a scope or topic."""
        return await self._scope("SettingsShow", {"path": path})

    async def set_settings(self, path: str, settings: Mapping[str, str]) -> ScopeInfo:
        """Changes settings atomically. An empty value removes this scope's override."""
        return await self._scope("SettingsSet", {"path": path, "settings": _settings(settings)})

    async def retention(self, path: str) -> ScopeInfo:
        """Returns the effective retention policy of a scope or topic."""
        return await self._scope("RetentionShow", {"path": path})

    async def set_retention(self, path: str, policy: RetentionPolicy) -> ScopeInfo:
        """Sets the retention policy. It replaces the inherited policy as a whole."""
        values = policy.soft_ms, policy.hard_ms, policy.size_bytes
        fields = {"path": path, "retention": Struct("Retention", values)}
        return await self._scope("RetentionSet", fields)

    async def delete_retention(self, path: str) -> ScopeInfo:
        """Removes the retention policy, so that the parent's policy applies again."""
        return await self._scope("RetentionDelete", {"path": path})


def _settings(values: Mapping[str, str]) -> list[Table]:
    return [Table("Setting", {"key": key, "value": value}) for key, value in values.items()]


class Users(_Asking):
    """Manages users, tokens and their permissions.

    Passwords and token secrets never leave the client. The server receives only what it needs to
    verify them.
    """

    async def create(
        self,
        name: str,
        password: str = "",
        *,
        grants: Iterable[Grant] = (),
        description: str = "",
        expires_us: int = 0,
        quotas: Mapping[str, str] | None = None,
    ) -> UserChange:
        """Creates a user. A user without a password authenticates with a client certificate."""
        _warn_if_short(name, password)
        fields = {
            "name": name,
            **_verifiers(password),
            "grants": _grants(grants),
            "description": description,
            "expires_us": expires_us,
            "quotas": _settings(quotas or {}),
        }
        return await self._change("IdentityCreate", fields, False)

    async def create_token(
        self,
        grant: Grant,
        *,
        description: str = "",
        expires_us: int = 0,
        producer: str = "",
        subscription: str = "",
        quotas: Mapping[str, str] | None = None,
    ) -> tuple[str, UserChange]:
        """Creates a token, and returns it as KEY:SECRET together with its description.

        The secret cannot be retrieved later. ``producer`` and ``subscription`` restrict the token
        to one named producer or one subscription.
        """
        key = "token-" + _random_text(12)
        secret = _random_text(32)
        fields = {
            "name": key,
            "token": True,
            **_verifiers(secret),
            "grants": _grants([grant]),
            "description": description,
            "expires_us": expires_us,
            "producer": producer,
            "subscription": subscription,
            "quotas": _settings(quotas or {}),
        }
        return f"{key}:{secret}", await self._change("IdentityCreate", fields, False)

    async def alter(
        self,
        name: str,
        *,
        password: str = "",
        grants: Iterable[Grant] = (),
        remove: Iterable[str] = (),
        expires_us: int | None = None,
        quotas: Mapping[str, str] | None = None,
    ) -> UserChange:
        """Changes the specified attributes of a user or token, and keeps the others.

        ``remove`` lists the resources (`Grant.place`) whose grants are deleted.
        """
        _warn_if_short(name, password)
        fields = {
            "name": name,
            **_verifiers(password),
            "grants": _grants(grants, remove),
            "expires_us": -1 if expires_us is None else expires_us,
            "quotas": _settings(quotas or {}),
        }
        return await self._change("IdentityAlter", fields, True)

    async def remove(self, name: str) -> UserChange:
        """Deletes a user or token and closes its connections."""
        return await self._change("IdentityDelete", {"name": name}, False)

    async def list(self) -> UserInfos:
        """Returns all users."""
        return await self._list(False)

    async def list_tokens(self) -> UserInfos:
        """Returns all tokens, without their secrets."""
        return await self._list(True)

    async def _list(self, tokens: bool) -> UserInfos:
        return await self._pages(
            "IdentityList",
            {"tokens": tokens},
            "IdentityReply",
            "Identities",
            _user,
            lambda info: info.name,
        )

    async def _change(self, body: str, fields: Mapping[str, Any], repeat: bool) -> UserChange:
        table = (await self._ask(body, fields, "IdentityReply", repeat=repeat)).table
        user = _user(table.Identities(0)) if table.IdentitiesLength() else None
        return UserChange(
            user, tuple(table.Unconfirmed(i) for i in range(table.UnconfirmedLength()))
        )


def _random_text(letters: int) -> str:
    return "".join(secrets.choice(_TOKEN_LETTERS) for _ in range(letters))


def _verifiers(secret: str) -> dict[str, Table]:
    """Returns the request fields that set a password or token secret, if there is one."""
    if not secret:
        return {}
    return {
        "secret": Table("KeptSecret", kept_secret(secret)),
        "secret_sha512": Table("KeptSecret", kept_secret(secret, digest="sha512")),
    }


def _warn_if_short(user: str, password: str) -> None:
    if password and len(password) < _ADVISED_PASSWORD_CHARACTERS:
        _log.warning(
            "the password for %s has fewer than %d characters and may be easy to guess; "
            "choose a longer one",
            user,
            _ADVISED_PASSWORD_CHARACTERS,
            extra={"code": "short_password"},
        )


def _grants(grants: Iterable[Grant], removed: Iterable[str] = ()) -> list[Table]:
    out = []
    for grant in grants:
        roles = _ADMIN * grant.administer | _PRODUCE * grant.produce | _CONSUME * grant.consume
        roles |= _MONITOR * grant.monitor
        out.append(Table("Grant", {"place": grant.place, "roles": roles}))
    out += [Table("Grant", {"place": place, "removed": True}) for place in removed]
    return out


def _user(table: Any) -> UserInfo:
    grants = []
    for i in range(table.GrantsLength()):
        one = table.Grants(i)
        roles = one.Roles()
        grants.append(
            Grant(
                one.Place().decode(),
                bool(roles & _ADMIN),
                bool(roles & _PRODUCE),
                bool(roles & _CONSUME),
                bool(roles & _MONITOR),
            )
        )
    quotas = [table.Quotas(i) for i in range(table.QuotasLength())]
    return UserInfo(
        name=table.Name().decode(),
        token=table.Token(),
        has_secret=table.HasSecret(),
        grants=tuple(grants),
        description=(table.Description() or b"").decode(),
        created_us=table.CreatedUs(),
        expires_us=table.ExpiresUs(),
        producer=(table.Producer() or b"").decode(),
        subscription=(table.Subscription() or b"").decode(),
        quotas={one.Key().decode(): one.Value().decode() for one in quotas},
    )
