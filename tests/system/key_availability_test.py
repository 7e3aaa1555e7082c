"""Keys stay available during open transactions, moves between disks and the failure of an index."""

import json
from collections.abc import Callable

import pytest
from confluent_kafka import Producer

from key_index_status_test import block_index
from support.aging import metrics
from support.key_commands import INDEXED, get
from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S, wait_for

StartNode = Callable[..., Node]


def open_transaction(node: Node, *keys: str) -> Producer:
    options = {"transactional.id": "t", "transaction.timeout.ms": 600_000, "reconnect.backoff.max.ms": 200}
    producer = Producer({"bootstrap.servers": node.kafka, **options})
    producer.init_transactions(PATIENCE_S)
    producer.list_topics("t", PATIENCE_S)
    producer.begin_transaction()
    for key in keys:
        producer.produce("t", "transactional", key)
    assert producer.flush(PATIENCE_S) == 0
    return producer


def write_numbers(node: Node, topic: str, count: int, keys: int, *options: str) -> None:
    lines = (json.dumps({"key": f"k{number % keys}", "payload": str(number)}) for number in range(count))
    node.cli("produce", topic, "--input", "json", *options, stdin="\n".join(lines))


def test_an_open_transaction_blocks_only_its_own_keys(start_node: StartNode) -> None:
    node = start_node("--memory-limit", "128MB")
    node.create_topic("t", 1, *INDEXED)
    producer = open_transaction(node, "held", "k0")
    write_numbers(node, "t", 200_000, 50_000)
    assert [get(node, "t", key) for key in ("k0", "k1")] == ["150000", "150001"]
    node.restart()
    assert [get(node, "t", key) for key in ("k0", "k1")] == ["150000", "150001"]
    producer.commit_transaction(PATIENCE_S)
    wait_for(lambda: node.partitions("t")[0]["indexed_offset"] > 200_000, "the index")
    assert [get(node, "t", key) for key in ("k0", "held")] == ["150000", "transactional"]
    history = node.cli("key", "history", "t", "k0", "--format", "%s ").split()
    assert history == ["transactional", "0", "50000", "100000", "150000"]


def test_a_lock_expires_behind_an_open_transaction_and_does_not_return(start_node: StartNode) -> None:
    node = start_node()
    node.create_topic("t", 1, *INDEXED, "--set", "cleanup-policy=compact,delete", "--retention", "1s")
    open_transaction(node, "other")
    node.cli("key", "put", "t", "lock", "a", "--if-absent")
    wait_for(lambda: get(node, "t", "lock") is None, "the expiry")
    node.cli("retention", "set", "t", "--retention", "1d")
    node.kill()
    node.start()
    assert node.partitions("t")[0]["start_offset"] == 0
    node.cli("key", "put", "t", "lock", "b", "--if-absent")


@pytest.mark.failover
def test_the_main_moves_to_a_replica_that_has_an_index(cluster: Cluster) -> None:
    cluster.create_topic("t", 1, "--replication-factor", "3")
    main = cluster.main_of("t")
    failing, intact = (node for node in cluster if node is not main)
    for node in main, failing:
        block_index(node)
    write_numbers(main, "t", 10, 1)
    main.cli("topic", "settings", "t", *INDEXED)
    wait_for(lambda: cluster.main_of("t") is intact, "the election")
    assert get(main, "t", "k0") == "9"


@pytest.mark.failover
def test_keys_do_not_depend_on_other_partitions_after_a_restart(cluster: Cluster) -> None:
    cluster.create_topic("t", 3, "--replication-factor", "1", *INDEXED)
    partition = cluster[1].cli_json("key", "put", "t", "k", "v", "--if-absent")["partition"]
    main = cluster.main_of("t", partition)
    wait_for(lambda: main.partitions("t")[partition]["indexed_offset"] == 1, "the index")
    other = cluster.main_of("t", (partition + 1) % 3)
    main.stop()  # This stores the index.
    other.kill()
    main.start()
    assert get(main, "t", "k") == "v"


def test_an_index_follows_its_replica_to_another_disk(start_node: StartNode) -> None:
    node, topics = start_node(), {"history": (), "latest": ("--compacted",)}
    for topic, options in topics.items():
        node.create_topic(topic, 1, *options, *INDEXED)
        write_numbers(node, topic, 40_000, 20_000)
    wait_for(lambda: all(node.partitions(topic)[0]["indexed_offset"] == 40_000 for topic in topics), "the indexes")
    builds, disk = node.log().count("building the key index"), node.directory / "disk"
    disk.mkdir()
    node.options += ["--disks", str(disk), "--drain-disks", str(node.data)]
    node.stop()
    node.start()
    wait_for(lambda: node.log().count("moved a replica") >= 2, "the moves")
    with node.client() as client:
        for topic in topics:
            keys = client.keys(topic)
            assert all(keys.get(f"k{number}").offset == 20_000 + number for number in range(0, 20_000, 97))
    assert node.log().count("building the key index") == builds


@pytest.mark.parametrize("codec", ["gzip", "native"])
def test_every_key_of_a_large_compressed_batch_is_found(node: Node, topic: str, codec: str) -> None:
    node.create_topic(topic, 1, *INDEXED)
    values = {f"k{number}": f"{number:0300}" for number in range(300)}
    if codec == "native":
        lines = (json.dumps({"key": key, "payload": value}) for key, value in values.items())
        node.cli("produce", topic, "--input", "json", "--compression", "zstd", stdin="\n".join(lines))
    else:
        producer = Producer({"bootstrap.servers": node.kafka, "compression.type": codec, "linger.ms": 1_000})
        for key, value in values.items():
            producer.produce(topic, value, key)
        assert producer.flush(PATIENCE_S) == 0
    with node.client() as client:
        keys = client.keys(topic)
        assert {key: keys.get(key).value.decode() for key in values} == values


def test_lookups_count_toward_the_bytes_of_their_tenant(start_node: StartNode) -> None:
    node = start_node()
    node.create_topic("t", 1, *INDEXED)
    node.cli("key", "put", "t", "k", stdin="x" * 100_000)
    node.cli("tenant", "settings", "default", "--set", "quota-bytes-out=100000")
    with node.client() as client:
        wait_for(lambda: client.keys("t").get("k") and sum(metrics(node, "andyx_quota_waits_total")) > 0, "the quota")
