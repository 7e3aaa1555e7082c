"""Messages and acknowledgements of the native protocol and of HTTP survive SIGKILL, with default settings."""

from collections.abc import Callable

import andyx.blocking
import pytest

from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S

pytestmark = pytest.mark.basic


def test_the_cli_resumes_after_its_acknowledgements(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    node.cli("produce", topic, stdin="a\nb\nc\n")
    assert node.cli("consume", topic, "-s", "billing", "--from", "earliest", "--count", "2") == "a\nb\n"
    node.restart()
    assert node.cli("consume", topic, "-s", "billing", "--count", "1") == "c\n"
    assert node.cli("read", topic) == "a\nb\nc\n"


def test_http_delivers_only_the_unacknowledged_message_again(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    path = f"/api/v3/topics/{topic}"
    workers = f"{path}/subscriptions/workers"

    def take() -> list[str]:
        return [each["payload"] for each in node.http("POST", f"{workers}/take?count=1&wait_ms=30000")["messages"]]

    node.http("PUT", path, {"partitions": 1})
    node.http("PUT", workers, {"type": "queue", "from": "earliest"})
    node.http("POST", f"{path}/messages?format=json", [{"payload": "done"}, {"payload": "open"}])
    assert take() == ["done"]
    node.http("POST", f"{workers}/answers", {"acknowledge": ["0:0:1"]})
    assert take() == ["open"]
    node.restart()
    assert take() == ["open"]


def check_that_a_client_continues(addresses: list[str], topic: str, fault: Callable[[], None]) -> None:
    payloads = [b"%d" % number for number in range(20)]
    with andyx.blocking.connect(addresses) as client, client.producer(topic) as producer:

        def consume(expected: list[bytes]) -> None:
            with client.subscribe(topic, "billing", start="earliest") as consumer:
                for payload in expected:
                    message = consumer.receive(PATIENCE_S * 1000)
                    assert message is not None and message.payload == payload
                    consumer.acknowledge(message)

        for payload in payloads[:10]:
            producer.send(payload)
        producer.flush()
        consume(payloads[:5])
        fault()
        for payload in payloads[10:]:
            producer.send(payload)
        producer.flush()
        consume(payloads[5:])


def test_a_native_client_continues_after_a_restart(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    check_that_a_client_continues([node.native], topic, node.restart)


@pytest.mark.failover
def test_a_native_client_continues_if_the_main_is_killed(cluster: Cluster, topic: str) -> None:
    def kill_main() -> None:
        cluster.settle()
        cluster.main_of(topic).kill()

    cluster.create_topic(topic)
    check_that_a_client_continues([node.native for node in cluster], topic, kill_main)
