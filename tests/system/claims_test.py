"""The server accepts a worker's claim only for the message that it has received, and only from a known session."""

import contextlib
from collections.abc import Callable

import pytest
from andyx import frames

from support.nodes import Node
from support.raw_worker import RawWorker
from support.waiting import wait_for


def attach(node: Node, session: int, claims: list[tuple[int, int]], credit: int = 100) -> RawWorker:
    claimed = [frames.Struct("Claim", each) for each in claims]
    return RawWorker(node, "jobs", credit, stream_session=session, worker=True, inherit=True, claims=claimed)


def test_claims_survive_a_crash_unless_they_are_for_other_messages(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("jobs")
    node.cli("subscription", "create", "jobs", "s", "--type", "queue")
    node.cli("produce", "jobs", stdin="a\nb\nc\nd\n")
    with contextlib.closing(attach(node, 7, [])) as worker:
        worker.read_until(lambda: len(worker.delivered) == 4)
        assert worker.outcome(worker.acknowledge(0)) == "done"
        node.kill()
    node.start()

    def reattach() -> RawWorker | None:
        with contextlib.suppress(ConnectionError):
            return attach(node, 7, [(0, 0), (1, 0), (2, 12_345), (99, 0)])
        return None

    with contextlib.closing(wait_for(reattach, "an open stream")) as worker:
        assert worker.claims() == {"lost": [], "finished": [(0, 0)], "invalid": [(2, 2), (99, 99)]}
        worker.read_until(lambda: len(worker.delivered) == 2)
        assert worker.delivered == [2, 3]
        with contextlib.closing(attach(node, 8, [(1, 0)])) as stranger:
            assert stranger.claims()["lost"] == [(1, 1)]


@pytest.mark.parametrize(("session", "claims"), [(0, []), (7, [(2, 0), (1, 0)]), (7, [(1, 0), (1, 0)])])
def test_invalid_claims_are_rejected(start_node: Callable[..., Node], session: int, claims: list[tuple[int, int]]) -> None:
    node = start_node()
    node.create_topic("jobs")
    node.cli("subscription", "create", "jobs", "s", "--type", "queue")
    with pytest.raises(ConnectionError, match="bad_argument"):
        attach(node, session, claims)
