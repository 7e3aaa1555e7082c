"""A migration from a real Kafka with TLS, SCRAM and ACLs, with the manual's permissions and with one of them missing."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from support.apache_kafka import ApacheKafka
from support.engines import TEST_TIMEOUT_S
from support.groups import RETRIABLE
from support.mirror import Mirror, assert_same, create_topic, fill
from support.nodes import Node, free_address
from support.packages import SERVER
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

pytestmark = [pytest.mark.connect, pytest.mark.timeout(TEST_TIMEOUT_S)]

CHANGELOG = "billing-totals-changelog"
TOPICS, OFFSETS = ("orders", CHANGELOG), {"billing": 40, "audit": 505}
READ, CONFIGS = ({f"allow {operation} topic {name}" for name in TOPICS} for operation in ("read", "describe_configs"))
ALL_TOPICS, ALL_GROUPS, CLUSTER = "allow describe topic *", "allow describe group *", "allow describe broker kafka-cluster"
MANUAL = READ | CONFIGS | {ALL_TOPICS, ALL_GROUPS, CLUSTER}
NARROW = READ | CONFIGS | {f"allow describe {each}" for name in OFFSETS for each in (f"group {name}", f"topic {name}-")}
NAMED = ("--groups", "billing,audit")
# By user: the ACLs, further options, and what promote must report if it cannot be exact.
CASES: dict[str, tuple[set[str], tuple[str, ...], str]] = {
    "manual": (MANUAL, (), ""),
    "no-read": (MANUAL - READ, (), "TOPIC_AUTHORIZATION_FAILED"),
    "no-configs": (MANUAL - CONFIGS, (), "TOPIC_AUTHORIZATION_FAILED"),
    "no-topics": (MANUAL - {ALL_TOPICS}, (), "topics_hidden"),
    "no-groups": (MANUAL - {ALL_GROUPS}, (), "group_unreadable"),
    "no-cluster": (MANUAL - {CLUSTER}, (), ""),
    "as-in-0.5.0": (READ | CONFIGS | {ALL_GROUPS, "allow read topic billing-"}, (), ""),
    "some-groups": (NARROW, (), "groups_hidden"),
    "denied-group": (MANUAL | {"deny describe group audit"}, (), "group_unreadable"),
    "denied-changelog": (MANUAL | {f"deny all topic {CHANGELOG}"}, (), "topics_hidden"),
    "denied-prefix": (MANUAL | {"deny all topic secret-"}, ("--topics", "*.events-[0-9]"), "topics_hidden"),
    "narrow": (NARROW, NAMED, ""),
    "narrow-no-group": (NARROW - {"allow describe group audit"}, NAMED, "group_unreadable"),
    "narrow-no-changelog": ({each for each in NARROW if "billing-" not in each}, NAMED, "topics_hidden"),
}


def binding(user: str, text: str) -> AclBinding:
    permission, operation, kind, name = text.split()
    return AclBinding(kind, name, "prefixed" if name.endswith("-") else "literal", f"User:{user}", "*", operation, permission)


def position(servers: str, group: str, offset: int | None = None) -> int:
    """Returns the group's offset on orders, after committing `offset`."""
    consumer = Consumer({"bootstrap.servers": servers, "group.id": group})

    def attempt() -> Any:
        try:
            if offset is not None:
                consumer.committed([TopicPartition("orders", 0)], PATIENCE_S)  # finds the coordinator
                consumer.commit(offsets=[TopicPartition("orders", 0, offset)], asynchronous=False)
            return consumer.committed([TopicPartition("orders", 0)], PATIENCE_S)
        except KafkaException as error:
            # Kafka names a new coordinator before that has loaded its groups.
            if error.args[0].code() not in RETRIABLE:
                raise
            return None

    try:
        return int(wait_for(attempt, "the group's coordinator")[0].offset)
    finally:
        consumer.close()


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, str, Path]]:
    """Returns the unrestricted address, the secure one, and a folder with a configuration file for each user."""
    folder, secure = tmp_path_factory.mktemp("kafka"), free_address()
    subprocess.run([SERVER, "certs", folder], check=True, capture_output=True)
    (folder / "keys.pem").write_text((folder / "node.key").read_text() + (folder / "node.pem").read_text())
    settings = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": folder / "keys.pem",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    with ApacheKafka(folder, settings, SASL_SSL=secure) as kafka:
        kafka.wait_until_ready()
        admin = AdminClient({"bootstrap.servers": kafka.address})
        scram = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
        for user, (acls, _, _) in CASES.items():
            futures: dict[Any, Any] = admin.alter_user_scram_credentials([UserScramCredentialUpsertion(user, scram, b"secret")])
            for future in (futures | admin.create_acls([binding(user, each) for each in acls])).values():
                future.result()
            (folder / user).write_text(
                f"security.protocol=sasl_ssl\nssl.ca.location={folder}/ca.pem\n"
                f"sasl.mechanism=SCRAM-SHA-512\nsasl.username={user}\nsasl.password=secret\n"
            )
        # The broker applies its metadata in order, so it knows all users and ACLs before the last topic.
        for topic in TOPICS:
            create_topic(kafka.address, topic)
            fill(kafka.address, topic, 1)
        for group, offset in OFFSETS.items():
            position(kafka.address, group, offset)
        yield kafka.address, secure, folder


@pytest.mark.parametrize("user", CASES)
def test_promote_refuses_or_is_exact(user: str, source: tuple[str, str, Path], servers: Servers, tmp_path: Path) -> None:
    unrestricted, secure, folder = source
    _, options, refusal = CASES[user]
    node: Node = servers.start_node()

    def mirror_of(name: str) -> Mirror:
        return Mirror(tmp_path, secure, node.native, "orders,billing-*", "--source-config", folder / name)

    # These two users cannot copy anything, so they lose their permission after the copy.
    copier = mirror_of("manual" if user in ("no-read", "no-configs") else user)
    with copier.running():
        copier.await_copy()
        wait_for(lambda: all(problem is None for _, problem in copier.states()), "the end of the transactions")
        for rehearsal in (("--dry-run",), ()):
            ended = mirror_of(user).attempt("promote", *options, *rehearsal)
            assert (ended.returncode, refusal in ended.stderr) == (3 if refusal else 0, True), ended.stderr
    assert node.cli_json("topic", "describe", "orders")["read_only"] == bool(refusal)
    if refusal:
        assert node.cli_json("group", "list")["groups"] == []
        return
    assert {group: position(node.kafka, group) for group in OFFSETS} == OFFSETS
    for topic in TOPICS:
        assert_same(unrestricted, node.kafka, topic)
