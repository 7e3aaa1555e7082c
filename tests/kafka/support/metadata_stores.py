"""Provides the places in which a cluster can keep its metadata."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from support import packages
from support.engines import Engine
from support.nodes import Cluster, Node, free_address
from support.waiting import wait_for


@contextlib.contextmanager
def metadata_store(kind: str, directory: Path) -> Iterator[str]:
    """Yields the value for --metadata-store. `kind` is raft or redis."""
    if kind == "raft":
        yield kind
        return
    with redis_store(directory) as (_, url):
        yield url


@contextlib.contextmanager
def redis_store(directory: Path) -> Iterator[tuple[Engine, str]]:
    """Yields the process of Redis, and the value for --metadata-store."""
    host, port = free_address().split(":")
    command = [packages.program("redis-server"), "--bind", host, "--port", port]
    with Engine("redis", directory, [*command, "--appendonly", "yes", "--appendfsync", "always"]) as redis:
        wait_for(lambda: "Ready to accept connections" in redis.log(), "Redis to start")
        yield redis, f"redis://{host}:{port}"


def start_with_store(cluster: Cluster, store: str) -> None:
    for node in cluster:
        node.options += ["--metadata-store", store]
        node.start()
    cluster.settle()


def controller_of(cluster: Cluster) -> Node:
    return cluster[wait_for(lambda: cluster.running().cli_json("cluster", "status")["controller"], "a controller")]
