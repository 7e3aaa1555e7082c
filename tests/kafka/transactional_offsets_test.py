"""Offsets that are committed in transactions, with single requests."""

from collections.abc import Callable
from typing import Any

import pytest
from kafka.protocol.consumer import OffsetFetchRequest
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.producer.transaction import AddOffsetsToTxnRequest, EndTxnRequest, InitProducerIdRequest

from support.groups import RETRIABLE, Member, coordinator_of, partition_errors
from support.nodes import Node
from support.share import request_class
from support.waiting import wait_for, wait_for_response

ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE = 22, 25, 47, 48
CONCURRENT_TRANSACTIONS, UNSTABLE_OFFSET_COMMIT, STALE_MEMBER_EPOCH = 51, 88, 113
TRANSACTION_ABORTABLE = 120
FIRST_VERSION_THAT_ADDS = 5


def settled(send: Callable[[], Any]) -> Any:
    """Repeats a request while the coordinator is busy, and returns its successful response."""
    response = wait_for_response(send, "the coordinator", (*RETRIABLE, CONCURRENT_TRANSACTIONS))
    assert response.error_code == 0
    return response


class Offsets:
    """A transactional producer that commits the offset of partition 0, at one version of TxnOffsetCommit."""

    def __init__(self, node: Node, topic: str, group: str, version: int, name: str = "") -> None:
        name = name or topic  # the transactional id
        self._node, self._topic, self._group, self._version = coordinator_of(node, group), topic, group, version
        init = InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=60_000)
        response = settled(lambda: node.request(init, 4))
        self._producer = {
            "transactional_id": name,
            "producer_id": response.producer_id,
            "producer_epoch": response.producer_epoch,
        }

    def begin(self) -> None:
        if self._version < FIRST_VERSION_THAT_ADDS:
            settled(lambda: self._node.request(AddOffsetsToTxnRequest(**self._producer, group_id=self._group), 3))

    def send(self, offset: int, **member: Any) -> int:
        request = request_class("TxnOffsetCommit")
        item = request.TxnOffsetCommitRequestTopic
        wanted = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=self._topic)])
        topic = item(
            name=self._topic,
            topic_id=self._node.request(wanted, 12).topics[0].topic_id,
            partitions=[item.TxnOffsetCommitRequestPartition(partition_index=0, committed_offset=offset)],
        )
        commit = request(**self._producer, **member, group_id=self._group, topics=[topic])
        return partition_errors(self._node.request(commit, self._version))[0]

    def end(self, commit: bool) -> None:
        adds = self._version >= FIRST_VERSION_THAT_ADDS
        request = EndTxnRequest(**self._producer, committed=commit)
        response = settled(lambda: self._node.request(request, 5 if adds else 3))
        if adds:
            self._producer["producer_epoch"] = response.producer_epoch

    def fetch(self, require_stable: bool = True) -> tuple[int, int]:
        """Returns the error code and the offset."""
        topics = [OffsetFetchRequest.OffsetFetchRequestTopic(name=self._topic, partition_indexes=[0])]
        request = OffsetFetchRequest(group_id=self._group, topics=topics, require_stable=require_stable)
        (partition,) = settled(lambda: self._node.request(request, 7)).topics[0].partitions
        return partition.error_code, partition.committed_offset

    def stable_offset(self) -> int:
        wait_for(lambda: self.fetch()[0] != UNSTABLE_OFFSET_COMMIT, "the marker")
        return self.fetch()[1]


@pytest.mark.parametrize("version", [0, 3, 4, 5, 6])
def test_an_offset_is_unstable_until_its_transaction_ends(node: Node, topic: str, group: str, version: int) -> None:
    node.create_topic(topic)
    offsets = Offsets(node, topic, group, version)
    if version < FIRST_VERSION_THAT_ADDS:
        assert offsets.send(5) == (TRANSACTION_ABORTABLE if version == 4 else INVALID_TXN_STATE)
    for offset, commits, before in ((10, True, -1), (20, False, 10)):
        offsets.begin()
        assert offsets.send(offset) == 0
        assert offsets.fetch() == (UNSTABLE_OFFSET_COMMIT, -1)
        assert offsets.fetch(require_stable=False) == (0, before)
        offsets.end(commits)
        assert offsets.stable_offset() == 10


def test_a_new_producer_discards_the_offsets_of_the_old_one(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    old = Offsets(node, topic, group, 5)
    assert old.send(10) == 0
    Offsets(node, topic, group, 5)
    assert old.send(20) == INVALID_PRODUCER_EPOCH
    assert old.stable_offset() == -1


def test_a_former_member_cannot_commit_in_a_transaction(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    offsets = Offsets(node, topic, group, 5)
    member = Member(node, group).form_group()
    for member_id, generation, error in (
        (member.id, member.generation - 1, ILLEGAL_GENERATION),
        ("gone", member.generation, UNKNOWN_MEMBER_ID),
        (member.id, member.generation, 0),
    ):
        assert offsets.send(1, member_id=member_id, generation_id_or_member_epoch=generation) == error


@pytest.mark.parametrize(("version", "error"), [(5, ILLEGAL_GENERATION), (6, STALE_MEMBER_EPOCH)])
def test_a_wrong_member_epoch_is_rejected(node: Node, topic: str, group: str, version: int, error: int) -> None:
    node.create_topic(topic)
    offsets = Offsets(node, topic, group, version)
    join = request_class("ConsumerGroupHeartbeat")(
        group_id=group, member_id="m", subscribed_topic_names=[topic], rebalance_timeout_ms=60_000, topic_partitions=[]
    )
    epoch = settled(lambda: node.request(join, 1)).member_epoch
    assert offsets.send(1, member_id="m", generation_id_or_member_epoch=epoch - 1) == error
    assert offsets.send(1, member_id="m", generation_id_or_member_epoch=epoch) == 0


def test_a_pending_offset_survives_a_crash(start_node: Callable[..., Node], topic: str, group: str) -> None:
    node = start_node()
    node.create_topic(topic)
    offsets = Offsets(node, topic, group, 5)
    assert offsets.send(10) == 0
    node.kill()
    node.start()
    assert offsets.fetch() == (UNSTABLE_OFFSET_COMMIT, -1)
    offsets.end(True)
    assert offsets.stable_offset() == 10


def test_offsets_do_not_stay_pending_if_their_coordinator_loses_its_log(
    start_node: Callable[..., Node], topic: str, group: str
) -> None:
    node, name = start_node(), b"a transactional id that is destroyed"
    node.create_topic(topic)
    slow, lost = Offsets(node, topic, f"{group}-slow", 5), Offsets(node, topic, group, 5, name.decode())
    assert (slow.send(10), lost.send(20)) == (0, 0)
    node.stop()
    hit = [path for path in node.data.rglob("*") if path.is_file() and name in path.read_bytes()]
    assert hit
    for path in hit:
        path.write_bytes(path.read_bytes().replace(name, b"x" * len(name)))
    node.start()

    assert lost.stable_offset() == -1
    assert node.log().count("ending a transaction whose marker was lost") == 1
    assert slow.fetch() == (UNSTABLE_OFFSET_COMMIT, -1)
    slow.end(True)
    assert slow.stable_offset() == 10
