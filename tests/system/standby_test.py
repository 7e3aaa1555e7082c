"""A planned move to a copy of the object store loses no acknowledged message."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import andyx

from support.backups import Store, back_up, read, restore, run_server
from support.servers import Servers
from support.waiting import wait_for

ORDERS = "shop/eu/web/orders"


def test_a_planned_move_loses_nothing(servers: Servers, tmp_path: Path) -> None:
    store, copy = Store(tmp_path), tmp_path / "copy"
    copied = ("--object-store", f"file://{copy}")
    former = servers.start_node(*store.options)
    former.cli("produce", ORDERS, "consumed")
    former.cli("tenant", "settings", "shop", "--set", "protected=true")
    former.cli("consume", ORDERS, "-s", "billing", "--from", "earliest", "-n", "1")
    acknowledged: list[str] = []

    def produce_until_rejected() -> str:
        with former.client() as client, client.producer(ORDERS) as producer:
            try:
                while True:
                    producer.send(str(len(acknowledged)).encode())
                    acknowledged.append(str(len(acknowledged)))
            except andyx.Error as error:
                return error.code

    with ThreadPoolExecutor() as pool:
        producing = pool.submit(produce_until_rejected)
        wait_for(lambda: len(acknowledged) > 20, "some messages")
        former.cli("cluster", "settings", "--set", "read-only=true")
        backup = back_up(former)
        assert producing.result() == "topic_read_only"
    assert "topic_exists" in former.try_cli("backup", "restore-topic", ORDERS, "--as", ORDERS).stderr

    # The manifests arrive before the objects that they need.
    shutil.copytree(store.path / "backups", copy / "backups")
    assert run_server("backup", "verify", *copied).returncode == 3
    shutil.copytree(store.path, copy, dirs_exist_ok=True)
    assert json.loads(run_server("backup", "verify", *copied).stdout)["backup"] >= int(backup)

    standby = servers.new_node(*copied)
    restore(standby, *copied, "--take-over")
    assert "topic_read_only" in standby.try_cli("produce", ORDERS, "early").stderr
    standby.cli("cluster", "settings", "--set", "read-only=")
    standby.cli("produce", ORDERS, "moved")
    assert read(standby, ORDERS) == ["consumed", *acknowledged, "moved"]
    assert standby.cli("consume", ORDERS, "-s", "billing", "-n", "1") == "0\n"
    assert "35 protected" in standby.try_cli("topic", "delete", ORDERS, "--yes").stderr

    former.kill()
    former.start()
    assert "topic_read_only" in former.try_cli("produce", ORDERS, "stray").stderr
    assert "topic_read_only" in former.try_cli("produce", "new/p/c/t", "stray").stderr
