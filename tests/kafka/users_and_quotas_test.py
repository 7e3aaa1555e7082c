"""SCRAM credentials and client quotas."""

from collections.abc import Callable

from confluent_kafka import KafkaError
from confluent_kafka.admin import AdminClient

from support.nodes import Node
from support.operating import log_in, mechanisms, quotas, set_password, set_quota
from support.raw import record_batch
from support.records import produce_request
from support.waiting import PATIENCE_S


def test_each_mechanism_has_its_own_credential(node: Node) -> None:
    assert set_password(node, "ann", "first password", 512) == 0
    assert mechanisms(node) == {"ann": [512]}
    sasl = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "ann", "sasl.password": "first password"}
    client = AdminClient({"bootstrap.servers": node.kafka, "security.protocol": "sasl_plaintext", **sasl})
    assert client.list_topics(timeout=PATIENCE_S).brokers
    assert set_password(node, "ann", None) == KafkaError.RESOURCE_NOT_FOUND
    assert set_password(node, "ann", "second password") == 0
    with log_in(node, "ann", "second password") as ann:
        assert mechanisms(ann) == {"ann": [256, 512]}
    assert [set_password(node, "ann", None, bits) for bits in (256, 512)] == [0, 0]
    assert "ann" not in node.cli("user", "list").split()


def test_the_most_specific_quota_applies(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    node.cli("user", "create", "ann", "--set", "quota-bytes-in=1000000000", stdin="a long password")
    assert set_quota(node, {"client-id": None}, 1_000) == set_quota(node, {"client-id": "fast one"}, 1e9) == 0
    node.restart()
    assert quotas(node) == {(None,): 1_000, ("fast one",): 1e9, ("ann",): 1e9}
    request = produce_request(topic, {0: record_batch([bytes(100_000)])})
    with node.connect("fast one") as fast, node.connect("other") as other, log_in(node, "ann", "a long password") as ann:
        assert [each.request(request, 9).throttle_time_ms > 0 for each in (other, fast, ann)] == [True, False, False]
        assert set_quota(node, {"user": "ann"}, None) == 0
        assert ann.request(request, 9).throttle_time_ms > 0


def test_a_new_user_owns_the_quota_that_was_set_for_its_name(node: Node) -> None:
    assert set_quota(node, {"user": "late"}, 1_000) == set_password(node, "late", "a long password") == 0
    assert quotas(node) == {("late",): 1_000}
    node.cli("user", "alter", "late", "--set", "quota-bytes-in=")
    assert (quotas(node), set_password(node, "late", None)) == ({}, 0)


def test_invalid_quotas_are_rejected(node: Node) -> None:
    codes = [set_quota(node, {"user": "ann"}, rate) for rate in (0, -1, 1.5, float("nan"))]
    codes += [set_quota(node, {}, 1), set_quota(node, {"ip": None}, 1), set_quota(node, {"user": None}, 1, "other")]
    assert (set(codes), quotas(node)) == ({KafkaError.INVALID_REQUEST}, {})
