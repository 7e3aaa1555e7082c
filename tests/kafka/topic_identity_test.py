"""A new topic repeats neither the leader epochs nor the id of an earlier one, and deletions are not forgotten."""

import shutil
from collections.abc import Callable
from pathlib import Path

from support.aging import Clock
from support.groups import commit, committed, coordinator_of
from support.nodes import Node
from support.raw import record_batch, records_of
from support.records import fetch, fetch_request, fetched, produce, topic_metadata, values_of
from support.servers import Servers
from support.waiting import wait_for


def test_leader_epochs_continue_when_a_topic_is_created_again(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic, 2)
    node.restart()
    last = max(each.leader_epoch for each in topic_metadata(node, topic).partitions)
    node.cli("topic", "delete", topic, "--yes")
    node.restart()
    node.create_topic(topic)
    node.cli("topic", "alter", topic, "--partitions", "2", "--yes")
    assert [each.leader_epoch for each in topic_metadata(node, topic).partitions] == [last + 1] * 2
    assert produce(node, topic, record_batch([b"new"])).error_code == 0
    assert values_of(fetch(node, topic, epoch=last + 1)) == [b"new"]
    node.create_topic("unrelated")
    assert topic_metadata(node, "unrelated").partitions[0].leader_epoch == 1


def test_a_restored_directory_reuses_no_topic_id(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    node.stop()
    shutil.copytree(node.data, tmp_path / "backup", ignore=shutil.ignore_patterns("*.sock", "reserve"))
    ids = []
    for restore in range(3):
        clock.set_ahead(60 * restore)  # A restore takes time.
        node.start()
        for number in range(3):
            node.create_topic(f"topic-{restore}-{number}")
            ids.append(topic_metadata(node, f"topic-{restore}-{number}").topic_id)
        node.stop()
        shutil.rmtree(node.data)
        shutil.copytree(tmp_path / "backup", node.data)
    assert len(set(ids)) == len(ids)


def test_the_offsets_topic_reports_the_deletions_from_before_a_restart(start_node: Callable[..., Node]) -> None:
    node = start_node()
    for topic in ("kept", "deleted"):
        node.create_topic(topic)
    coordinator_of(node, "stays")
    for group, topic in [("stays", "kept"), ("stays", "deleted"), ("leaves", "kept")]:
        assert commit(coordinator_of(node, group), group, topic, {0: 0}) == [0]
    state: dict[bytes, bytes] = {}

    def follow() -> int:
        request = fetch_request("__consumer_offsets", dict.fromkeys(range(16), 0))
        for record in (each for part in fetched(node.request(request, 12)) for each in records_of(part.records)):
            state[record.key] = record.value
        return sum(value is not None for value in state.values())

    wait_for(lambda: follow() == 5, "two groups and three offsets")
    node.cli("group", "delete", "leaves", "--yes")
    node.cli("topic", "delete", "deleted", "--yes")
    node.restart()
    assert committed(coordinator_of(node, "stays"), "stays") == {("kept", 0): 0}
    wait_for(lambda: follow() == 2, "the tombstones")
    assert all(b"stays" in key and b"deleted" not in key for key, value in state.items() if value is not None)
