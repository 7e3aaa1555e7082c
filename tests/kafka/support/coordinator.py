"""Reads the state of a consumer group with raw requests."""

from typing import Any

from kafka.protocol.consumer import OffsetFetchRequest
from kafka.protocol.metadata import FindCoordinatorRequest

from support.nodes import Node
from support.raw import Connection
from support.waiting import wait_for_response


def find_coordinator(node: Node, group: str) -> Any:
    """Waits until the group has a coordinator, and returns its node_id, host and port."""
    return wait_for_response(lambda: node.request(FindCoordinatorRequest(key=group), 2), f"the coordinator of {group}")


def committed_offsets(node: Node, group: str) -> dict[int, int]:
    """Returns the offsets of a group that consumes one topic, by partition."""

    def attempt() -> Any:
        coordinator = find_coordinator(node, group)
        with Connection(f"{coordinator.host}:{coordinator.port}") as connection:
            return connection.request(OffsetFetchRequest(group_id=group, topics=None), 5)

    topics = wait_for_response(attempt, f"the offsets of {group}").topics
    return {each.partition_index: each.committed_offset for topic in topics for each in topic.partitions}
