"""Fixtures for the tests of the Kafka listener. tests/kafka/run runs the tests.

    node            a node with default settings, shared by all tests: use only your own topics and groups
    cluster         three such nodes, also shared: a test may kill them, and the next test finds them running.
                    Tests wait until a node is safe to stop, so no topic here may have only one replica.
    start_node      start_node(*options) starts a node for this test
    start_cluster   start_cluster(*options, size=3) starts a cluster for this test
    servers         the Servers object behind these two, which can also return nodes that are not started yet
    module_servers  the same for fixtures that a test file shares
    clients         starts programs that use the real client libraries
    topic, group    names that no other test uses; nothing is created
    queue           a Queue with these names on `node`, for tests of share groups

If a test fails, the report shows what the nodes logged during it. A node that crashes fails the test.
Mark slow tests with `@pytest.mark.nightly`. They run only if ANDYX_NIGHTLY is 1, and otherwise report a skip.
"""

import os
import re
import uuid
from collections.abc import Callable, Generator, Iterator

import pytest

from support.clients import Clients
from support.nodes import Cluster, Node
from support.servers import Servers, log_marks
from support.share_queue import Queue

LOG_LINES_SHOWN = 40


def _servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    started = Servers(tmp_path_factory)
    yield started
    started.close()


servers = pytest.fixture(_servers, name="servers")
module_servers = pytest.fixture(_servers, name="module_servers", scope="module")
session_servers = pytest.fixture(_servers, name="session_servers", scope="session")


@pytest.fixture
def start_node(servers: Servers) -> Callable[..., Node]:
    return servers.start_node


@pytest.fixture
def start_cluster(servers: Servers) -> Callable[..., Cluster]:
    return servers.start_cluster


@pytest.fixture(scope="session")
def shared_node(session_servers: Servers) -> Node:
    return session_servers.start_node()


@pytest.fixture(scope="session")
def shared_cluster(session_servers: Servers) -> Cluster:
    return session_servers.start_cluster()


@pytest.fixture
def node(shared_node: Node) -> Node:
    if not shared_node.is_running():
        shared_node.start()
    return shared_node


@pytest.fixture
def cluster(shared_cluster: Cluster) -> Cluster:
    shared_cluster.start()
    return shared_cluster


@pytest.fixture(scope="session")
def clients(tmp_path_factory: pytest.TempPathFactory) -> Clients:
    return Clients(tmp_path_factory.mktemp("programs"))


@pytest.fixture
def topic(request: pytest.FixtureRequest) -> str:
    words = re.sub(r"[^A-Za-z0-9]+", "-", request.node.name.removeprefix("test_"))
    return f"{words[:40].strip('-')}-{uuid.uuid4().hex[:8]}"


@pytest.fixture
def group(topic: str) -> str:
    return f"group-{topic}"


@pytest.fixture
def queue(node: Node, topic: str, group: str) -> Iterator[Queue]:
    created = Queue(node, topic, group)
    with created.members:
        yield created


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if os.environ.get("ANDYX_NIGHTLY") != "1":
        for item in items:
            if item.get_closest_marker("nightly"):
                item.add_marker(pytest.mark.skip(reason="a nightly test; set ANDYX_NIGHTLY=1 to run it"))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    for each in log_marks:
        log_marks[each] = len(each.log())


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None, None, None]:
    try:
        yield
    finally:
        crashed = {each: each.process.returncode for each in log_marks if each.process and each.has_crashed()}
        for each in crashed:
            each.kill()
        assert not crashed, f"nodes crashed, with these exit statuses: { {n.id: s for n, s in crashed.items()} }"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        for each, mark in log_marks.items():
            if lines := each.log()[mark:].splitlines()[-LOG_LINES_SHOWN:]:
                report.sections.append((f"log of {each.data}", "\n".join(lines)))
    return report
