"""After the disks are lost, a damaged object costs only its own messages, and a restore lists them.

With ANDYX_EVERY_OBJECT=1, the seeded test damages every object instead of one of each kind.
"""

import json
import os
import random
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import Producer
from harness.seeds import seed

from support.backups import SMALL_CHUNKS, Store, back_up, fill, read, restore, run_server, try_restore
from support.nodes import ENVIRONMENT, Cluster, Node, run_program
from support.packages import SERVER
from support.raw import record_batch
from support.records import fetch, produce
from support.restored_logs import BackedUp, back_up_small_cluster, committed, end_offset
from support.served_store import ServedStore, s3_error
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

KINDS = ("chunks", "indexes", "bundles", "metadata", "backups", "owner")
WAYS = ("missing", "truncated", "corrupt")
ALLOW = "--allow-missing-chunks"


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Iterator[BackedUp]:
    servers = Servers(tmp_path_factory, request)
    yield back_up_small_cluster(servers, Store(tmp_path_factory.mktemp("original")), 7)
    servers.close()


def copy_of(original: BackedUp, directory: Path) -> Store:
    directory.mkdir(exist_ok=True)
    store = Store(directory)
    shutil.copytree(original.store.path, store.path, dirs_exist_ok=True)
    return store


def damage(path: Path, way: str, rng: random.Random) -> None:
    content = bytearray(path.read_bytes())
    path.unlink()
    if way == "truncated":
        path.write_bytes(content[: rng.randrange(len(content))])
    if way == "corrupt":
        content[rng.randrange(len(content))] ^= 1 << rng.randrange(8)
        path.write_bytes(content)


def verified(store: Store, *options: str) -> tuple[str | None, str]:
    """Returns the id of the complete backup or None, and the messages."""
    result = run_server("backup", "verify", *store.options, *options)
    assert result.returncode == (0 if result.stdout else 3), result.stderr
    return (str(json.loads(result.stdout)["backup"]) if result.stdout else None), result.stderr


def contents(store: Store) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in store.objects()}


def listed(output: str, topic: str, what: str) -> set[int]:
    pattern = rf"/{topic} partition 0: the (?:unfinished transactions in the )?offsets (\d+) to (\d+) {what}"
    return {offset for first, last in re.findall(pattern, output) for offset in range(int(first), int(last) + 1)}


def check_messages(node: Node, original: BackedUp, output: str, own_bytes: bytes) -> None:
    """Checks that exactly the listed messages are gone, and that the damaged object had them."""
    for topic, expected in original.messages.items():
        if node.try_cli("topic", "describe", topic).returncode != 0:
            recovered = re.findall(r"/(recovered-\d+) gets the messages", output)
            found = [committed(node, name, range(end_offset(node, name))) for name in recovered if len(recovered) == 1]
            assert found == [expected]
            continue
        end = end_offset(node, topic)
        lost = listed(output, topic, "(?:are lost|cannot be read)")
        if later := re.search(rf"/{topic} partition 0: any offsets from (\d+) on are lost", output):
            lost |= set(range(int(later[1]), original.ends[topic]))
        assert all(expected[offset] in own_bytes for offset in lost if offset in expected), topic
        gone = lost | listed(output, topic, "are aborted")
        actual: dict[int, bytes] = {}
        for offset in set(range(end)) - lost:
            actual |= committed(node, topic, range(offset, offset + 1))
        assert actual.items() <= expected.items(), f"{topic} has an aborted or changed message"
        assert set(expected) - gone <= set(actual), f"{topic} has lost a message that is not listed"
        assert fetch(node, topic, end, isolation_level=1).last_stable_offset == end


def check_one_object(servers: Servers, original: BackedUp, directory: Path, key: Path, way: str, rng: random.Random) -> None:
    store = copy_of(original, directory)
    newest, path = original.backups[-1], store.path / key
    own_bytes = path.read_bytes()
    is_newest_manifest = path == store.objects("backups")[-1]
    if is_newest_manifest:
        own_bytes = b"".join(one.read_bytes() for one in store.objects() if re.search(rf"\b0*{newest}-\d+$", one.name))
    damage(path, way, rng)
    before = contents(store)

    complete, report = verified(store, "--contents")
    # The newest backup needs every chunk and index, but only some of the other objects.
    if key.parts[0] in ("chunks", "indexes") or is_newest_manifest:
        assert complete != newest
    if complete != newest or key.parts[0] == "owner":
        assert str(key) in report or (is_newest_manifest and way == "missing")
    if way != "corrupt":
        assert verified(store)[0] == complete

    node = servers.new_node(*store.options, *SMALL_CHUNKS)
    result = try_restore(node, *store.options, "--take-over")
    if result.returncode != 0:
        assert (result.returncode, contents(store)) == (3, before), result.stderr
        assert complete != newest
        assert (f"--backup {complete}." if complete else "No backup is complete") in result.stderr
        losses = [line.strip() for line in result.stderr.splitlines() if ", because " in line and line[0] == " "]
        assert losses
        assert all(str(key) in line for line in losses)
        result = run_server("backup", "restore", "--data-dir", node.data, *store.options, "--take-over", ALLOW)
        assert result.returncode == 0, result.stderr
        assert set(losses) <= set(result.stdout.splitlines())
    else:
        assert ", because " not in result.stdout
    output = result.stdout
    if is_newest_manifest and way == "missing":
        # This looks like a backup that the disaster has interrupted.
        assert "a later backup without a manifest" in result.stderr
        first = original.ends["prices"] - 3
        output += f"/prices partition 0: the unfinished transactions in the offsets {first} to {first} are aborted\n"
        output += f"/prices partition 0: any offsets from {first + 1} on are lost"
    print(output)

    node.start()
    check_messages(node, original, output, own_bytes)
    floor = node.cli_json("subscription", "describe", "orders", "billing")["partitions"][0]["floor"]
    if "can redeliver" in output:
        assert floor <= original.acknowledged or listed(output, "orders", "are lost")
    else:
        assert floor >= original.acknowledged
    if "cannot be read" not in output and key.parts[0] != "indexes" and "because" in output:
        assert back_up(node) == verified(store, "--contents")[0]
    node.stop()


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("kind", KINDS)
def test_a_damaged_object_costs_only_its_own_messages(servers: Servers, original: BackedUp, tmp_path: Path, kind: str, way: str) -> None:
    rng = random.Random(f"{seed()} {kind} {way}")
    paths = original.store.objects(kind)
    if not os.environ.get("ANDYX_EVERY_OBJECT"):
        paths = paths[-1:] if kind in ("metadata", "backups") else [rng.choice(paths)]
    for index, path in enumerate(paths):
        key = path.relative_to(original.store.path)
        print(f"{key} is {way}")
        check_one_object(servers, original, tmp_path / str(index), key, way, rng)


@pytest.mark.parametrize("kind", KINDS)
def test_an_unreadable_object_costs_only_its_own_messages(servers: Servers, original: BackedUp, tmp_path: Path, kind: str) -> None:
    store = copy_of(original, tmp_path)
    path = store.objects(kind)[-1]
    key = str(path.relative_to(store.path))
    with ServedStore(store) as s3:
        s3.rule = lambda _, asked: s3_error(403, "AccessDenied") if asked == key else None
        denied = [try_restore(servers.new_node(), *s3.options, "--read-only", *allow) for allow in ([], [ALLOW])]
    path.write_bytes(bytes(path.stat().st_size))
    corrupt = [try_restore(servers.new_node(), *store.options, "--read-only", *allow) for allow in ([], [ALLOW])]
    assert [result.returncode for result in denied] == [corrupt[0].returncode, 0], denied[1].stderr
    partitions = [re.findall(r"(/\S+ partition \d+: .*?)(?:, because.*)?\n", results[1].stdout) for results in (denied, corrupt)]
    assert partitions[0] == partitions[1] != []
    assert "AccessDenied" in denied[1].stderr or kind in ("indexes", "owner")


def test_a_denial_of_all_chunks_gives_up_none(servers: Servers, original: BackedUp) -> None:
    with ServedStore(original.store) as s3:
        s3.rule = lambda _, key: s3_error(403, "AccessDenied") if key.startswith("chunks/") else None
        result = try_restore(servers.new_node(), *s3.options, "--read-only", ALLOW)
    assert (result.returncode, "AccessDenied" in result.stderr, "counts as corrupt" in result.stderr) == (3, True, False)


def holding(store: Store, folder: str, text: str) -> list[Path]:
    return [path for path in store.objects(folder) if text.encode() in path.read_bytes()]


def test_the_tail_of_an_earlier_backup_replaces_a_lost_chunk(servers: Servers, original: BackedUp, tmp_path: Path) -> None:
    store = copy_of(original, tmp_path)
    holding(store, "chunks", "price-0-a")[0].unlink()
    node = servers.new_node(*store.options)
    output = restore(node, *store.options, "--read-only", ALLOW)
    assert committed(node, "prices", range(3)) == {offset: original.messages["prices"][offset] for offset in (0, 1)}
    assert not listed(output, "prices", "are lost") & {0, 1, 2}


def test_an_aborted_transaction_stays_hidden_without_its_marker(servers: Servers, original: BackedUp, tmp_path: Path) -> None:
    store = copy_of(original, tmp_path)
    for path in holding(store, "bundles", "price-5-b"):
        path.unlink()
    for path in holding(store, "chunks", "price-5-b"):
        path.unlink()
    node = servers.new_node(*store.options)
    output = restore(node, *store.options, "--read-only", ALLOW)
    assert 17 in listed(output, "prices", "are lost")
    assert 15 not in listed(output, "prices", "are lost")
    assert committed(node, "prices", range(15, 16)) == {}
    assert committed(node, "prices", range(18, 21)) == {offset: original.messages["prices"][offset] for offset in (18, 19)}


@pytest.mark.parametrize("commits", [True, False])
def test_a_transaction_that_begins_in_a_chunk_keeps_its_outcome(servers: Servers, tmp_path: Path, commits: bool) -> None:
    store = Store(tmp_path)
    node = servers.start_node(*store.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
    node.create_topic("t", 1, "--compacted")
    # The upload only estimates sizes, so these are much larger than a chunk.
    values = {offset: f"value-{offset}-".ljust(500_000, "x").encode() for offset in range(2)}

    def begin_with(name: str, messages: list[bytes]) -> Producer:
        producer = Producer({"bootstrap.servers": node.kafka, "transactional.id": name, "log_level": 0})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        for message in messages:
            producer.produce("t", message, key=message[:7])
            assert producer.flush(PATIENCE_S) == 0
        return producer

    # The second transaction stays open, so the chunk ends before the marker of the first.
    first, _second = begin_with("first", list(values.values())), begin_with("second", [b"still open"])
    (first.commit_transaction if commits else first.abort_transaction)(PATIENCE_S)
    wait_for(lambda: fetch(node, "t").last_stable_offset == 2, "the marker")
    back_up(node)
    node.kill()
    assert holding(store, "chunks", "value-1-")
    holding(store, "bundles", "still open")[0].unlink()

    output = restore(node, *store.options, "--read-only", ALLOW)
    assert committed(node, "t", range(4)) == (values if commits else {})
    assert listed(output, "t", "are lost") == {2, 3}
    assert not listed(output, "t", "are aborted")


@pytest.mark.parametrize("command", ["list", "verify", "restore"])
def test_a_result_that_cannot_be_written_is_a_failure(original: BackedUp, tmp_path: Path, command: str) -> None:
    words: list[str | Path] = [SERVER, "backup", command, *original.store.options]
    if command == "restore":
        words += ["--read-only", "--data-dir", tmp_path / "data"]
    with Path("/dev/full").open("w") as full:
        result = subprocess.run(words, stdout=full, stderr=subprocess.PIPE, text=True, timeout=PATIENCE_S, env=ENVIRONMENT, check=False)
    assert (result.returncode, "cannot write" in result.stderr) == (1, True)


def test_an_unreadable_ca_bundle_is_reported(original: BackedUp, tmp_path: Path) -> None:
    with ServedStore(original.store) as s3:
        result = run_program(SERVER, "backup", "list", *s3.options, AWS_CA_BUNDLE=str(tmp_path / "absent.pem"))
    assert (result.returncode, "absent.pem" in result.stderr) == (0, True)


def test_messages_survive_the_loss_of_all_metadata(servers: Servers, original: BackedUp, tmp_path: Path) -> None:
    store = copy_of(original, tmp_path)
    shutil.rmtree(store.path / "metadata")
    node = servers.new_node(*store.options)
    assert try_restore(node, *store.options, "--take-over").returncode == 3
    names = re.findall(r"/(recovered-\d+) gets the messages", restore(node, *store.options, "--take-over", ALLOW))
    found = [committed(node, name, range(end_offset(node, name))) for name in names]
    assert all(messages in found for messages in original.messages.values())
    fill(node, names[0], 1)
    assert back_up(node) == verified(store, "--contents")[0]


def test_an_object_that_is_put_back_is_used(servers: Servers, original: BackedUp, tmp_path: Path) -> None:
    store = copy_of(original, tmp_path)
    path = holding(store, "bundles", "price-6-b")[0]
    content = path.read_bytes()
    path.write_bytes(content[:-1])
    node = servers.new_node(*store.options)
    assert try_restore(node, *store.options, "--take-over").returncode == 3
    path.write_bytes(content)
    result = run_server("backup", "restore", "--data-dir", node.data, *store.options, "--take-over")
    assert (result.returncode, "continuing" in result.stderr) == (0, True)
    node.start()
    check_messages(node, original, "", b"")


def test_a_standby_restores_the_backup_that_verify_names(servers: Servers, original: BackedUp, tmp_path: Path) -> None:
    store = copy_of(original, tmp_path)
    result = run_server("backup", "verify", *store.options, "--max-age", "1h")
    assert (result.returncode, list(json.loads(result.stdout))) == (0, ["backup", "time", "age_ms"])
    result = run_server("backup", "verify", *store.options, "--max-age", "1ms")
    assert (result.returncode, str(json.loads(result.stdout)["backup"])) == (3, original.backups[-1])
    store.objects("bundles")[-1].unlink()
    assert verified(store)[0] == original.backups[-2]
    node = servers.new_node(*store.options)
    restore(node, *store.options, "--take-over", "--backup", original.backups[-2])
    assert read(node, "orders") == [value.decode() for value in original.messages["orders"].values()]
    shutil.rmtree(store.path / "backups")
    assert verified(store)[0] is None


@pytest.mark.parametrize("way", WAYS)
def test_the_restore_of_a_topic_lists_its_losses(servers: Servers, tmp_path: Path, way: str) -> None:
    store = Store(tmp_path)
    node = servers.start_node(*store.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
    node.create_topic("t", 1, "--set", "dedup-window-ms=10m")
    values = fill(node, "t", 10)
    earlier = back_up(node)
    values += fill(node, "t", 10, "later")
    back_up(node)
    node.cli("topic", "delete", "t", "--yes")
    chunk = holding(store, "chunks", "later-5-")[0]
    content = chunk.read_bytes()
    chunk.unlink()
    if way != "missing":
        chunk.write_bytes(content[:100] if way == "truncated" else content.replace(b"later-5-", b"LATER-5-"))

    rejected = node.try_cli("backup", "restore-topic", "t", "--as", "copy")
    lost = listed(rejected.stderr, "t", "are lost")
    assert (rejected.returncode, 15 in lost) == (3, True)
    assert all(values[offset].encode() in content for offset in lost)
    assert node.try_cli("topic", "describe", "copy").returncode != 0
    accepted = node.try_cli("backup", "restore-topic", "t", "--as", "copy", ALLOW)
    assert (accepted.returncode, listed(accepted.stderr, "t", "are lost")) == (0, lost)
    for offset in set(range(20)) - lost:
        assert committed(node, "copy", range(offset, offset + 1)) == {offset: values[offset].encode()}

    for manifest in store.objects("backups"):
        if int(manifest.name.split("-")[0]) > int(earlier):
            manifest.write_bytes(b"")
    node.cli("backup", "restore-topic", "t", "--as", "older", "--backup", earlier)
    assert node.try_cli("backup", "restore-topic", "t", "--as", "newest").returncode == 3
    node.cli("backup", "restore-topic", "t", "--as", "newest", ALLOW)
    assert read(node, "newest") == read(node, "older") == values[:10]


@pytest.mark.parametrize("kind", ["chunks", "bundles"])
def test_an_unreadable_object_costs_a_restored_topic_only_its_own_messages(start_cluster: Callable[..., Cluster], tmp_path: Path, kind: str) -> None:
    store = Store(tmp_path)
    with ServedStore(store) as s3:
        cluster = start_cluster(*s3.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
        node = cluster[1]
        cluster.create_topic("t", 1, "--replication-factor", "3", "--set", "dedup-window-ms=10m")
        values = fill(cluster.main_of("t"), "t", 14)
        back_up(node)
        while not (holding(store, "bundles", values[-1]) and values[-1].startswith("tail")):
            values += fill(cluster.main_of("t"), "t", 1, f"tail-{len(values)}")
            back_up(node)
        node.cli("topic", "delete", "t", "--yes")
        path = holding(store, kind, values[5 if kind == "chunks" else -1])[0]
        own = {offset for offset, value in enumerate(values) if value.encode() in path.read_bytes()}
        s3.rule = lambda _, key: s3_error(403, "AccessDenied") if store.path / key == path else None

        rejected = node.try_cli("backup", "restore-topic", "t", "--as", "copy")
        assert (rejected.returncode, "AccessDenied" in rejected.stderr, listed(rejected.stderr, "t", "are lost")) == (3, True, own)
        accepted = node.try_cli("backup", "restore-topic", "t", "--as", "copy", ALLOW)
        assert (accepted.returncode, listed(accepted.stderr, "t", "are lost")) == (0, own), accepted.stderr

        def serves_copy(replica: Node) -> bool:
            return bool(fetch(replica, "copy").high_watermark == len(values))

        for replica in cluster:
            cluster.elect("copy", replica)
            wait_for(partial(serves_copy, replica), "the new main")
            for offset in set(range(len(values))) - own:
                assert committed(replica, "copy", range(offset, offset + 1)) == {offset: values[offset].encode()}


@pytest.mark.bounds  # It uploads 280 MB before a deadline.
def test_the_replicas_of_a_large_topic_do_not_wait_for_an_unreadable_object(start_node: Callable[..., Node], tmp_path: Path) -> None:
    store = Store(tmp_path)
    with ServedStore(store) as s3:
        node = start_node(*s3.options, "--backup-interval-ms", "1h")
        node.create_topic("t", 1, "--set", "dedup-window-ms=10m")
        values = fill(node, "t", 1)
        large = record_batch([bytes(900_000)])
        for _ in range(310):
            assert produce(node, "t", large).error_code == 0
        back_up(node)
        values += fill(node, "t", 1, "tail")
        back_up(node)
        node.cli("topic", "delete", "t", "--yes")
        denied = holding(store, "chunks", values[0]) + holding(store, "bundles", values[1])
        s3.rule = lambda _, key: s3_error(403, "AccessDenied") if store.path / key in denied else None

        accepted = node.try_cli("backup", "restore-topic", "t", "--as", "copy", ALLOW, "--wait-timeout", "40s")
        assert accepted.returncode == 0, accepted.stderr
        lost = listed(accepted.stderr, "t", "are lost")
        assert lost & {0, 200, 311} == {0, 311}
        assert node.partitions("copy")[0]["lost"] == len(lost)


def test_a_replica_gives_up_no_object_that_the_controller_could_read(servers: Servers, tmp_path: Path) -> None:
    store = Store(tmp_path)
    with ServedStore(store) as s3:
        node = servers.start_node(*s3.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
        wait_for(lambda: node.cli_json("backup", "status")["verified_age_ms"] is not None, "the first pass")
        node.create_topic("t", 1, "--set", "dedup-window-ms=10m")
        values = fill(node, "t", 14)
        back_up(node)
        denied = str(holding(store, "chunks", values[5])[0].relative_to(store.path))
        # The controller's read succeeds, so only the replica notices.
        s3.rule = lambda _, key: s3_error(403, "AccessDenied") if key == denied and denied in s3.keys("GET") else None
        s3.exchanges.clear()
        assert node.try_cli("backup", "restore-topic", "t", "--as", "whole", ALLOW, "--wait-timeout", "1s").returncode == 4
        wait_for(lambda: "cannot restore a replica" in node.log(), "the failed attempt")
        s3.rule = lambda *_: None
        wait_for(lambda: node.partitions("whole")[0]["replica_offsets"], "the restore")
        assert read(node, "whole") == values
