"""The systems that tools/compare sets side by side: what each needs, how it is installed and started,
and how it is loaded. Every server listens on 127.0.0.1 only, on a free port, with a fresh directory.

A contestant is one system with one promise of durability. Standard library only.
"""

import copy
import csv
import dataclasses
import glob
import itertools
import json
import os
import pathlib
import re
import shutil
import socket
import time
import typing

import compare_iggy
import compare_ordinary
import compare_perf_test
from compare_production import Production
from compare_report import KAFKA_REFERENCE
from compare_tls import Certificates
from compare_workloads import (
    BULK,
    KAFKA_ONLY,
    KEYED,
    PARTITIONS,
    PRODUCTION,
    Kind,
    Work,
)
from nodes import Cluster, Node
from reporting import Failed
from servers import HOST, READY_WITHIN_S, Group, Server, free_port, run

TOPIC = "compare"
NATS_MODULE = "github.com/nats-io/nats-server/v2@v2.11.4"
KAFKA_VERSION = "4.4.0"
KAFKA_ARTIFACTS = ("kafka_2.13", "kafka-tools")
# The heap and collector settings with which Kafka's start script runs a broker.
KAFKA_JVM_OPTIONS = ("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
                     "-XX:InitiatingHeapOccupancyPercent=35")
# Kafka's sample configuration for one node sets these to 1.
KAFKA_INTERNAL_REPLICAS = ("offsets.topic.replication.factor", "transaction.state.log.replication.factor",
                           "transaction.state.log.min.isr", "share.coordinator.state.topic.replication.factor",
                           "share.coordinator.state.topic.min.isr")
RABBITMQ_READY_WITHIN_S = 240  # it is 10 s of CPU time on two cores
KAFKA_CLUSTER_ID = "Y29tcGFyZS1jbHVzdGVyMQ"
KAFKA_REQUESTS = 5  # of its own client without a reply; at a fixed rate messages wait for the next one
BACKLOG_SECONDS = 2  # of publishing, for a backlog that is then consumed repeatedly
START_POLL_S = 0.005
IDLE_SECONDS = 5  # after the first message, before memory is measured
PERF_TEST_FIRST_MESSAGES = 2_000_000  # enough for the warm-up to show the rate of a warm JVM
NATIVE = frozenset(Kind) - KAFKA_ONLY

Result = dict[str, typing.Any]


@dataclasses.dataclass
class Contestant:
    name: str
    system: str
    durability: str  # what an acknowledgement says
    fsync: bool      # before each acknowledgement
    nodes: int = 1
    window: int = 0  # messages unacknowledged; 0: as of its system
    variant: str = ""  # distinguishes it from the system's default
    kinds: frozenset[Kind] = BULK  # of the workloads in which it takes part
    tls: Certificates | None = None  # if set, clients and nodes must use TLS

    @property
    def key(self) -> str:
        return f"{self.system}-{self.variant}" if self.variant else self.system

    @property
    def title(self):
        return self.name if self.nodes == 1 else f"{self.name}, {self.nodes} nodes"


def await_all(servers: list[Server]) -> None:
    """Waits until the servers are ready, and stops all of them if one is not."""
    try:
        for server in servers:
            server.wait_ready()
    except BaseException:
        for server in servers:
            server.stop()
        raise


def data_directories(contestant: Contestant, directory: pathlib.Path) -> list[pathlib.Path]:
    """Returns the directory under which each node of Andy X or Kafka stores its data."""
    data = directory / "data"
    return [data] if contestant.nodes == 1 else [data / f"node-{each + 1}" for each in range(contestant.nodes)]


def deploy(tools: typing.Any, contestant: Contestant, directory: pathlib.Path) -> Node | Cluster:
    """Returns Andy X before its start."""
    options = ["--fsync", "true" if contestant.fsync else "false"]
    if contestant.variant == "no-poll":
        options += ["--busy-poll-us", "0"]
    if contestant.variant == "paced":
        options += ["--sync-interval-us", "1000"]
    if contestant.variant == "unsorted":
        options += ["--sort-batches", "false"]
    if contestant.tls:
        options += contestant.tls.andyx_options()
    if contestant.nodes == 1:
        return Node(tools, directory, *options)
    return Cluster([Node(tools, each, *options) for each in data_directories(contestant, directory)])


class System:
    """What is common to all; a subclass for each."""

    key = ""
    protocol = ""  # what compare_load and compare_clients speak to it; by default, its key
    contestants: tuple[Contestant, ...] = ()
    installable = True
    connections = 1
    window = 20000  # messages unacknowledged, over all connections
    start_s = 2     # about how long it takes to start and to stop
    warm_up_factor = 1  # times --warm-up

    def __init__(self, tools):
        self.tools = tools
        self.rates = {}  # messages/s of each workload's last run

    def install(self):
        """Installs what is missing, by name."""

    def find(self):
        """Raises Failed where something is missing; returns the version."""
        raise NotImplementedError

    def can(self, contestant):
        """Raises Failed where this version cannot make that promise."""

    def start(self, contestant, directory):
        raise NotImplementedError

    def publish(self, server, contestant, name, work):
        """{messages, elapsed_s, latency_ms}; every message was found stored afterwards."""
        one, window = work.one_at_a_time, contestant.window or self.window
        pace = ["--rate", str(work.rate), "--requests", str(KAFKA_REQUESTS)] if work.rate else []
        result = self.load(server, "publish", name, work.messages, work.seconds, "--size", str(work.size),
                           "--window", "1" if one else str(window),
                           "--connections", "1" if one or work.rate else str(self.connections), *pace,
                           *(["--replicas", str(contestant.nodes)] if contestant.nodes > 1 else []),
                           *(["--batch", str(work.batch_bytes)] if work.batch_bytes else []),
                           partitions=work.partitions)
        return self.counted(result, work, work.messages, result["messages"])

    def consume(self, server, name, work, stored):
        """{messages, elapsed_s} of what publishing has stored."""
        result = self.load(server, "consume", name, stored, work.seconds, partitions=work.partitions)
        if result["payload_bytes"] != result["messages"] * work.size:
            raise Failed(f"{result['payload_bytes']} bytes came in {result['messages']} messages")
        return self.counted(result, work, stored, stored)

    def call(self, server: typing.Any, name: str, work: Work) -> Result:
        """Runs Go callers that wait for each response."""
        result = self.go_clients(server, work.kind.value if work.kind in KEYED else "call", name, work)
        return self.counted(result, work, work.messages, result["messages"])

    def call_lightly(self, server: typing.Any, name: str, work: Work) -> Result:
        """Runs callers that wait for each acknowledgement, in a single-threaded client."""
        raise NotImplementedError

    def measure_start(self, contestant: Contestant, directory: pathlib.Path) -> Result:
        """Starts and stops a server of its own, and returns start_s and idle_bytes."""
        raise NotImplementedError

    def publish_with_java(self, server: typing.Any, name: str, work: Work) -> Result:
        """Runs kafka-producer-perf-test."""
        raise NotImplementedError

    def run_production(self, server: typing.Any, contestant: Contestant, name: str, work: Work) -> Result:
        """Warms up and measures one part of the workload `production`."""
        raise NotImplementedError

    def deliver(self, server: typing.Any, name: str, work: Work) -> Result:
        """Runs a producer and a consumer concurrently, and measures the latency between them."""
        raise NotImplementedError

    def run_scenario(self, server: typing.Any, name: str, work: Work) -> Result:
        """Runs a scenario of tools/measure/compare_kafka, which verifies its own result."""
        raise NotImplementedError

    def run_ordinary(self, server: typing.Any, name: str, work: Work, lead_in_s: float, backlog: str = "") -> Result:
        """Runs an ordinary load on a new topic, and replays the topic `backlog` meanwhile if one is given."""
        raise NotImplementedError

    def fill(self, server: typing.Any, name: str, work: Work, stored: int) -> int:
        """Publishes a backlog unless `stored` messages are there already, and returns its size."""
        filling = dataclasses.replace(work, connections=1, seconds=min(work.seconds, BACKLOG_SECONDS))
        return stored or self.go_clients(server, "fill", name, filling)["stored"]

    def fill_keys(self, server: typing.Any, name: str, work: Work) -> None:
        """Creates a topic or bucket, and writes each of its keys once."""
        self.go_clients(server, "key-fill", name, work)

    def read(self, server: typing.Any, name: str, work: Work, stored: int) -> Result:
        """Reads what publishing has stored, without acknowledgements."""
        return self.consume(server, name, work, stored)

    def consume_with_go(self, server: typing.Any, action: str, name: str, work: Work, stored: int) -> Result:
        """Consumes the stored messages once, with an action of tools/measure/compare_clients."""
        result = self.go_clients(server, action, name, work)
        if result.get("payload_bytes") != result["messages"] * work.size:
            raise Failed(f"{result.get('payload_bytes', 0)} bytes came in {result['messages']} messages")
        return self.counted(result, work, stored, stored)

    def go_clients(self, server: typing.Any, action: str, name: str, work: Work) -> Result:
        flags = {"port": self.go_port(server), "name": name, "replicas": work.nodes, "size": work.size,
                 "connections": work.connections, "callers": work.callers, "prefetch": work.prefetch,
                 "messages": work.messages, "duration": f"{work.seconds:.3f}s"}
        if work.kind == Kind.HTTP:
            flags["http-port"] = server.http_port
        client = self.protocol or self.key
        return json.loads(run([self.tools.go_program("compare_clients"), *(f"-{key}={value}" for key, value in flags.items()),
                               f"{client}-http" if work.kind == Kind.HTTP else client, action]))

    def go_port(self, server: typing.Any) -> int:
        return server.port

    def messages_to_last(self, work: Work, first_guess: int) -> int:
        """For a load generator without a time limit: a count that outlasts the workload at the warm-up's rate."""
        rate = self.rates.get(work.title)
        return min(work.messages, round(1.25 * rate * work.seconds) if rate else first_guess)

    def load(self, server, action, name, messages, seconds, *more, partitions=PARTITIONS):
        return json.loads(run([str(self.tools.load), self.protocol or self.key, action, "--port", str(server.port),
                               "--name", name, "--messages", str(messages), "--seconds", str(seconds),
                               "--partitions", str(partitions), *more]))

    @staticmethod
    def counted(result, work, wanted, stored):
        """Fewer than wanted only where the time was over; and all that were acknowledged are there."""
        if result["stored"] != stored or not 0 < result["messages"] <= wanted:
            raise Failed(f"{result['messages']} counted and {result['stored']} stored, of {wanted}")
        if result["messages"] < wanted and result["elapsed_s"] < work.seconds * 0.95:
            raise Failed(f"only {result['messages']} of {wanted} after {result['elapsed_s']:.1f} s")
        return result

    def program(self, name):
        """Given by --program, installed for this comparison, or on the PATH."""
        given = self.tools.programs.get(self.key)
        own = self.tools.directory / "programs" / name
        path = os.environ.get("PATH", "") + ":/usr/local/sbin:/usr/sbin:/sbin"
        found = given or (str(own) if own.exists() else shutil.which(name, path=path))
        if not found:
            raise Failed(f"{name} is not installed; tools/compare --install brings it")
        return found


class AndyX(System):
    key = "andyx"
    contestants: tuple[Contestant, ...] = (
        Contestant("Andy X", "andyx", "fsync before each acknowledgement", True, kinds=NATIVE),
        Contestant("Andy X, no fsync", "andyx", "written, not synced", False, variant="no-fsync", kinds=NATIVE),
        Contestant("Andy X, no busy polling", "andyx", "fsync before each acknowledgement", True, variant="no-poll",
                   kinds=frozenset({Kind.ONE})),
        Contestant("Andy X, a sync every 1 ms", "andyx", "fsync before each acknowledgement", True, variant="paced",
                   kinds=frozenset({Kind.ONE, Kind.PACE})),
        Contestant("Andy X", "andyx", "fsync on all copies, on two before each acknowledgement", True, 3,
                   kinds=NATIVE - {Kind.BURSTS}))

    def find(self):
        version = run([str(self.tools.server), "--version"]) if self.tools.server.exists() else ""
        if "unoptimized" in version:
            raise Failed(f"{self.tools.server} is unoptimized, so its speed means nothing; use the build of tools/quickstart")
        for program in (self.tools.server, self.tools.bench, self.tools.cli):
            if not program.exists():
                raise Failed(f"{program} is not built")
        return version.split()[-1]

    def start(self, contestant, directory):
        deployment = deploy(self.tools, contestant, directory)
        deployment.start()
        return deployment

    def stored(self, server, name):
        said = server.cli_json("topic", "describe", name)
        return sum(p["committed_offset"] - p["start_offset"] for p in said["partitions"])

    def syncs(self, server):
        """(syncs, bytes written to what is synced), over all nodes."""
        shards = [shard for node in server.nodes for shard in node.cli_json("node", "status")["storage"]]
        return sum(shard["syncs"] for shard in shards), sum(shard["written_bytes"] for shard in shards)

    def publish(self, server, contestant, name, work):
        words = ["produce", name, "--messages", str(work.messages), "--seconds", str(work.seconds),
                 "--size", str(work.size), "--partitions", str(PARTITIONS), "--producers", str(work.connections)]
        if contestant.nodes > 1:
            words += ["--replication-factor", str(contestant.nodes), "--acks", "quorum"]
        if work.rate:  # no message waits for others, as with the peers
            words += ["--rate", str(work.rate), "--linger", "0"]
        if work.kind == Kind.BURSTS:
            each, _ = compare_iggy.batches(work.messages, work.size, Iggy.connections, work.rate)
            words += ["--burst", str(each)]
        before = self.syncs(server)
        report = server.bench(*words, *(["--one-at-a-time"] if work.one_at_a_time else []))
        after = self.syncs(server)
        syncs, written = after[0] - before[0], after[1] - before[1]
        return self.counted({"messages": report["messages_acked"], "elapsed_s": report["elapsed_s"],
                             "latency_ms": report["latency_ms"], "stored": self.stored(server, name),
                             "bytes_per_sync": written / syncs if syncs else None},
                            work, work.messages, report["messages_acked"])

    def consume(self, server, name, work, stored):
        report = server.bench("consume", name, "--messages", str(stored), "--seconds", str(work.seconds))
        messages = report["messages_consumed"]
        if round(report["bytes_per_s"] * report["elapsed_s"]) != messages * work.size:
            raise Failed("not every byte came")
        return self.counted({"messages": messages, "elapsed_s": report["elapsed_s"],
                             "stored": self.stored(server, name)}, work, stored, stored)

    def read(self, server: typing.Any, name: str, work: Work, stored: int) -> Result:
        return self.consume_with_go(server, "read", name, work, stored)

    def fill_keys(self, server: typing.Any, name: str, work: Work) -> None:
        server.cli("topic", "create", name, "--replication-factor", str(work.nodes), "--compacted",
                   "--set", "key-index=true")
        super().fill_keys(server, name, work)

    def call_lightly(self, server: typing.Any, name: str, work: Work) -> Result:
        server.cli("topic", "create", name, "--replication-factor", str(work.nodes))
        server.bench("produce", name, "--messages", "1")  # returns when the partition accepts messages
        topic = server.cli_json("topic", "describe", name)
        port = server.nodes[topic["partitions"][0]["main"] - 1].port
        result = json.loads(run([str(self.tools.load), "andyx", "publish", "--port", str(port),
                                 "--topic-id", str(topic["topic_id"]), "--connections", str(work.connections),
                                 "--size", str(work.size), "--messages", str(work.messages),
                                 "--seconds", str(work.seconds)]))
        return self.counted(result | {"stored": self.stored(server, name) - 1}, work, work.messages, result["messages"])


class Baseline(AndyX):
    """Another build of Andy X, loaded by its own andyx-bench. The Go workloads use the Go client of this source."""

    key = "baseline"
    protocol = "andyx"
    installable = False
    contestants = tuple(Contestant("Andy X, baseline", "baseline", "as Andy X", True, nodes,
                                   kinds=NATIVE - {Kind.BURSTS}) for nodes in (1, 3))

    def find(self) -> str:
        folder = self.tools.programs.get(self.key)
        if not folder:
            raise Failed("--program baseline=FOLDER runs the andyx-server, andyx-bench and andyx-cli in that folder")
        self.tools = copy.copy(self.tools)
        for program in ("server", "bench", "cli"):
            setattr(self.tools, program, pathlib.Path(folder) / f"andyx-{program}")
        return super().find()


class Nats(System):
    key = "nats"
    window = 8000  # a stream refuses messages while 10,000 wait
    kinds = BULK | {Kind.CALL, Kind.BACKLOG, Kind.WORKERS, Kind.KEY_GET, Kind.KEY_PUT}
    contestants = (Contestant("NATS JetStream", "nats", "written; synced every 2 minutes (its default)", False,
                              kinds=kinds),
                   # It syncs for each message: what waits in a longer window waits for seconds.
                   Contestant("NATS JetStream, fsync", "nats", "sync_interval: always", True, window=500,
                              variant="fsync", kinds=kinds),
                   Contestant("NATS JetStream", "nats", "3 replicas, a quorum has written (its default)", False, 3,
                              kinds=kinds),
                   Contestant("NATS JetStream, fsync", "nats", "3 replicas, sync_interval: always", True, 3,
                              window=500, variant="fsync", kinds=kinds))

    def install(self):
        if shutil.which("go"):
            programs = self.tools.directory / "programs"
            run(["go", "install", NATS_MODULE], env={**os.environ, "GOBIN": str(programs.resolve())})
        else:
            self.tools.apt_install("nats-server")

    def find(self):
        return run([self.program("nats-server"), "--version"]).split()[-1].lstrip("v")

    def can(self, contestant):
        version = tuple(int(part) for part in re.findall(r"\d+", self.find())[:2])
        if contestant.fsync and version < (2, 10):
            raise Failed("this version has no `sync_interval: always`, which came with 2.10")

    def start(self, contestant, directory):
        ports = [free_port() for _ in range(contestant.nodes)]
        routes = [free_port() for _ in range(contestant.nodes)]
        servers = []
        try:
            for port, route in zip(ports, routes):
                own = directory if contestant.nodes == 1 else directory / str(port)
                own.mkdir(exist_ok=True)
                config = own / "nats.conf"
                config.write_text(self.config(contestant, directory / "data" / str(port), port, route, routes))
                servers.append(Server([self.program("nats-server"), "-c", str(config)], port, own))
            for server in servers:
                server.wait_ready(said="Server is ready")
            if contestant.nodes > 1:
                self.await_leader(servers)
        except Failed:
            for server in servers:
                server.stop()
            raise
        return servers[0] if contestant.nodes == 1 else Group(servers)

    @staticmethod
    def await_leader(servers: list[Server]) -> None:
        """Waits until JetStream's metadata has a leader. Only the leader reliably logs that."""
        end = time.monotonic() + READY_WITHIN_S
        while not any("Self is new JetStream cluster metadata leader" in server.log_path.read_text()
                      for server in servers):
            if time.monotonic() > end:
                raise Failed(f"its nodes elected no leader within {READY_WITHIN_S} s")
            time.sleep(0.1)

    @staticmethod
    def config(contestant, store, port, route, routes):
        # While it syncs it does not read, so that an answer to its ping may come late.
        lines = [f'listen: "{HOST}:{port}"', f'server_name: "{port}"', 'ping_interval: "1h"',
                 f'jetstream {{ store_dir: "{store}"', "sync_interval: always" if contestant.fsync else "", "}"]
        if contestant.nodes > 1:
            others = ", ".join(f'"nats://{HOST}:{other}"' for other in routes)
            lines.append(f'cluster {{ name: compare, listen: "{HOST}:{route}", routes: [{others}] }}')
        return "\n".join(lines) + "\n"


class Redis(System):
    key = "redis"
    connections = 16  # it takes 16 KB of each in a turn, and syncs once for all of them
    contestants = (Contestant("Redis Streams", "redis", "append-only file, synced every second", False,
                              kinds=BULK | {Kind.LIGHT}),
                   Contestant("Redis Streams, fsync", "redis", "appendfsync always", True, variant="fsync",
                              kinds=BULK | {Kind.LIGHT}))

    def install(self):
        self.tools.apt_install("redis-server")

    def find(self):
        return re.search(r"v=(\S+)", run([self.program("redis-server"), "--version"]))[1]

    def start(self, contestant, directory):
        port = free_port()
        server = Server([self.program("redis-server"), "--bind", HOST, "--port", str(port),
                         "--dir", str(directory), "--save", "", "--appendonly", "yes",
                         "--appendfsync", "always" if contestant.fsync else "everysec"], port, directory)
        server.wait_ready()
        return server

    def call_lightly(self, server: typing.Any, name: str, work: Work) -> Result:
        address = ["-h", HOST, "-p", str(server.port)]
        messages = self.messages_to_last(work, 50_000)
        report = next(csv.DictReader(run(["redis-benchmark", *address, "-c", str(work.connections), "-n", str(messages),
                                          "--csv", "XADD", name, "*", "d", "x" * work.size]).splitlines()))
        result = {"messages": messages, "elapsed_s": messages / float(report["rps"]),
                  "latency_ms": {"p50": float(report["p50_latency_ms"]), "p99": float(report["p99_latency_ms"])},
                  "stored": int(run(["redis-cli", *address, "XLEN", name]))}
        return self.counted(result, work, messages, messages)


class KafkaProtocol(System):
    """A system that is loaded by Kafka clients. All such systems get the same clients with the same options."""

    protocol = "kafka"
    one_node_kinds = BULK | (KAFKA_ONLY - PRODUCTION) | {Kind.COLD, Kind.REPLAY}
    # tools/measure/compare_load does not route requests to leaders.
    cluster_kinds = PRODUCTION | {Kind.END_TO_END, Kind.ORDINARY}

    def jars_folder(self) -> pathlib.Path:
        return pathlib.Path(self.tools.programs.get("kafka") or
                            self.tools.directory / "programs" / f"kafka-{KAFKA_VERSION}")

    def java(self, *words: str) -> list[str]:
        if not shutil.which("java") or not any(self.jars_folder().glob("kafka_*.jar")):
            raise Failed("Java or the jars of Kafka are not installed; tools/compare --install brings them")
        return ["java", "-cp", f"{self.jars_folder()}/*", *words]

    def launch(self, contestant: Contestant, directory: pathlib.Path) -> typing.Any:
        """Starts one node and returns immediately. Its port is the Kafka port."""
        raise NotImplementedError

    def measure_start(self, contestant: Contestant, directory: pathlib.Path) -> Result:
        """Returns the time from the start of a new node to its first acknowledgement, and its memory once idle."""
        server = self.launch(contestant, directory)
        began = time.monotonic()
        try:
            for attempt in itertools.count():
                try:
                    socket.create_connection((HOST, server.port), timeout=1).close()
                    self.load(server, "publish", f"{TOPIC}-{attempt}", 1, READY_WITHIN_S)
                    break
                except (OSError, Failed) as error:
                    if server.process.poll() is not None or time.monotonic() - began > READY_WITHIN_S:
                        raise Failed(f"no message was acknowledged: {error}; {server.last_line()}") from error
                    time.sleep(START_POLL_S)
            start_s = time.monotonic() - began
            time.sleep(IDLE_SECONDS)
            return {"start_s": start_s, "idle_bytes": server.rss_bytes()}
        finally:
            server.stop()

    def publish_with_java(self, server: typing.Any, name: str, work: Work) -> Result:
        self.load(server, "publish", name, 1, READY_WITHIN_S)  # creates the topic
        messages = self.messages_to_last(work, PERF_TEST_FIRST_MESSAGES)
        output = run(self.java(*compare_perf_test.arguments(f"{HOST}:{server.port}", name, messages, work.size)))
        result = compare_perf_test.result(output)
        if result is None:
            raise Failed("kafka-producer-perf-test printed no totals")
        stored = self.load(server, "consume", name, 1, READY_WITHIN_S)["stored"] - 1
        return self.counted(result | {"stored": stored}, work, messages, messages)

    def run_production(self, server: typing.Any, contestant: Contestant, name: str, work: Work) -> Result:
        assert contestant.tls
        production = Production(self.java, contestant.tls.client_config, server, work)
        return production.measure_consuming(name) if work.reads else production.measure_publishing(name)

    def deliver(self, server: typing.Any, name: str, work: Work) -> Result:
        result = self.run_scenario(server, name, work)
        return self.counted(result, work, work.messages, result["messages"])

    def run_scenario(self, server: typing.Any, name: str, work: Work) -> Result:
        return dict(json.loads(run(self.scenario_command(server, name, work))))

    def run_ordinary(self, server: typing.Any, name: str, work: Work, lead_in_s: float, backlog: str = "") -> Result:
        command = [*self.scenario_command(server, name, work), f"-groups={work.groups}", f"-commit={work.commits}",
                   f"-lead-in={lead_in_s:.3f}s", f"-replay={backlog}"]
        return compare_ordinary.Ordinary(server, server.data_directories).measure(command, work)

    def scenario_command(self, server: typing.Any, name: str, work: Work) -> list[str]:
        flags = {"scenario": work.kind.value, "port": server.port, "name": name, "partitions": work.partitions,
                 "replicas": work.nodes, "clients": work.connections, "size": work.size, "rate": work.rate,
                 "turn": work.turn, "messages": work.messages, "duration": f"{work.seconds:.3f}s"}
        return [self.tools.go_program("compare_kafka"), *(f"-{key}={value}" for key, value in flags.items())]


class AndyXKafka(KafkaProtocol):
    """Andy X through its Kafka listener."""

    key = "andyx-kafka"
    installable = False
    contestants: tuple[Contestant, ...] = (
        Contestant(KAFKA_REFERENCE, key, "fsync before each acknowledgement", True, kinds=KafkaProtocol.one_node_kinds),
        Contestant(KAFKA_REFERENCE, key, "fsync on all replicas before each acknowledgement", True, 3,
                   kinds=KafkaProtocol.cluster_kinds),
        Contestant(f"{KAFKA_REFERENCE}, no sorting", key, "fsync before each acknowledgement", True, variant="unsorted",
                   kinds=frozenset({Kind.ORDINARY})))

    def find(self) -> str:
        return str(AndyX(self.tools).find())

    def deploy(self, contestant: Contestant, directory: pathlib.Path) -> Node | Cluster:
        deployment = deploy(self.tools, contestant, directory)
        deployment.port, *_ = [node.add_listener("--kafka-listen") for node in deployment.nodes]
        return deployment

    def launch(self, contestant: Contestant, directory: pathlib.Path) -> typing.Any:
        node = self.deploy(contestant, directory).nodes[0]
        node.launch()
        return node

    def start(self, contestant: Contestant, directory: pathlib.Path) -> typing.Any:
        deployment = self.deploy(contestant, directory)
        deployment.start()
        return deployment


class BaselineKafka(AndyXKafka):
    """Another build of Andy X through its Kafka listener."""

    key = "baseline-kafka"
    contestants = tuple(dataclasses.replace(each, name="Andy X, baseline, Kafka protocol", system="baseline-kafka")
                        for each in AndyXKafka.contestants if not each.variant)

    def find(self) -> str:
        baseline = Baseline(self.tools)
        version = baseline.find()
        self.tools = baseline.tools
        return version


class Kafka(KafkaProtocol):
    key = "kafka"
    start_s = 12
    warm_up_factor = 3  # the JVM compiles its hot code only under load
    contestants = tuple(
        contestant for nodes, kinds in ((1, KafkaProtocol.one_node_kinds), (3, KafkaProtocol.cluster_kinds))
        for contestant in (
            Contestant("Apache Kafka", "kafka", "in the page cache (its default)", False, nodes, kinds=kinds),
            Contestant("Apache Kafka, fsync", "kafka", "log.flush.interval.messages=1", True, nodes, variant="fsync",
                       kinds=kinds)))

    def install(self):
        if not shutil.which("java"):
            self.tools.apt_install("default-jre-headless")
        if not shutil.which("mvn"):
            self.tools.apt_install("maven")
        folder = self.jars_folder().resolve()
        folder.mkdir(parents=True, exist_ok=True)
        dependencies = "".join(f"<dependency><groupId>org.apache.kafka</groupId><artifactId>{artifact}</artifactId>"
                               f"<version>{KAFKA_VERSION}</version></dependency>" for artifact in KAFKA_ARTIFACTS)
        (folder / "pom.xml").write_text(
            '<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
            "<groupId>compare</groupId><artifactId>kafka</artifactId><version>1</version>"
            f"<dependencies>{dependencies}</dependencies></project>")
        run(["mvn", "-q", "-B", "dependency:copy-dependencies", f"-DoutputDirectory={folder}",
             "-DincludeScope=runtime"], cwd=folder)

    def find(self):
        self.java()
        return next(self.jars_folder().glob("kafka_*.jar")).stem.split("-", 1)[1]

    def launch_nodes(self, contestant: Contestant, directory: pathlib.Path) -> list[Server]:
        """Formats the directories of the nodes, and starts them. Each one is a broker and a controller."""
        ports = {node: (free_port(), free_port()) for node in range(1, contestant.nodes + 1)}
        voters = ",".join(f"{node}@{HOST}:{controller}" for node, (_, controller) in ports.items())
        listener = "SSL" if contestant.tls else "PLAINTEXT"
        configs = {}
        for node, (port, controller) in ports.items():
            config = configs[port] = directory / f"node-{node}" / "kafka.properties"
            config.parent.mkdir()
            lines = [f"listeners={listener}://{HOST}:{port},CONTROLLER://{HOST}:{controller}",
                     f"advertised.listeners={listener}://{HOST}:{port}", "process.roles=broker,controller",
                     f"node.id={node}", f"controller.quorum.voters={voters}",
                     "controller.listener.names=CONTROLLER",
                     f"log.dirs={data_directories(contestant, directory)[node - 1]}"]
            if contestant.nodes == 1:
                lines += [f"{key}=1" for key in KAFKA_INTERNAL_REPLICAS]
            if contestant.fsync:
                lines.append("log.flush.interval.messages=1")
            if contestant.tls:
                lines += contestant.tls.kafka_properties()
            config.write_text("\n".join(lines) + "\n")
            run(self.java("kafka.tools.StorageTool", "format", "-t", KAFKA_CLUSTER_ID, "-c", str(config)))
        return [Server(self.java(*KAFKA_JVM_OPTIONS, "kafka.Kafka", str(config)), port, config.parent)
                for port, config in configs.items()]

    def launch(self, contestant: Contestant, directory: pathlib.Path) -> Server:
        return self.launch_nodes(contestant, directory)[0]

    def start(self, contestant, directory):
        servers = self.launch_nodes(contestant, directory)
        await_all(servers)
        return servers[0] if contestant.nodes == 1 else KafkaCluster(servers)


class KafkaCluster(Group):
    def stop(self) -> None:
        for server in self.servers:
            server.process.kill()  # in a clean shutdown, the last node waits for a quorum that is gone
        super().stop()


class RabbitServer(Server):
    """The script, and the Erlang machine below it, which is the server."""

    def pids(self):
        script = self.process.pid
        children = pathlib.Path(f"/proc/{script}/task/{script}/children").read_text().split()
        return [int(pid) for pid in children if pathlib.Path(f"/proc/{pid}/comm").read_text() == "beam.smp\n"]


class RabbitCluster(Group):
    """One or more nodes, and their name service."""

    def __init__(self, servers: list[RabbitServer], amqp_port: int, names: Server) -> None:
        super().__init__(servers)
        self.amqp_port = amqp_port
        self.names = names

    def stop(self) -> None:
        for server in self.servers:
            server.process.terminate()  # together, because each takes seconds
        super().stop()
        self.names.stop()


class RabbitMq(System):
    key = "rabbitmq"
    window = 40000  # it stops reading at 50,000
    start_s = 25
    contestants = (Contestant("RabbitMQ streams", "rabbitmq", "written, not synced (its only promise)", False,
                              kinds=BULK | {Kind.FILL, Kind.READ}),
                   Contestant("RabbitMQ streams, fsync", "rabbitmq", "", True, variant="fsync"),
                   *(Contestant("RabbitMQ quorum queues", "rabbitmq", "fsync on a quorum before each confirmation",
                                True, nodes, variant="quorum", kinds=frozenset({Kind.CALL, Kind.WORKERS}))
                     for nodes in (1, 3)))
    scripts = "/usr/lib/rabbitmq/lib/rabbitmq_server-*/sbin"

    def install(self):
        self.tools.apt_install("rabbitmq-server")

    def script(self):
        given = self.tools.programs.get(self.key)
        found = [given] if given else sorted(glob.glob(f"{self.scripts}/rabbitmq-server"))
        if not found:
            raise Failed("rabbitmq-server is not installed; tools/compare --install brings it")
        return found[-1]

    def find(self):
        version = re.search(r"rabbitmq_server-([\d.]+)", self.script())
        return version[1] if version else "unknown"

    def can(self, contestant):
        if contestant.variant == "fsync":
            raise Failed("its streams have no such option: a confirmation says written by a quorum of copies")

    def start(self, contestant, directory):
        names = free_port()
        own = directory / "names"
        own.mkdir()
        # Its own, so that it neither uses nor leaves behind one for the whole machine.
        epmd = Server(["epmd", "-port", str(names), "-address", HOST], names, own)
        amqp_ports = [free_port() for _ in range(contestant.nodes)]
        servers = []
        try:
            epmd.wait_ready()
            for number, amqp in enumerate(amqp_ports):
                servers.append(self.start_node(directory, number, amqp, names))
                servers[-1].wait_ready(said="Server startup complete", within_s=RABBITMQ_READY_WITHIN_S)
            if not all("selected for auto-clustering" in server.log_path.read_text() for server in servers[1:]):
                raise Failed("its nodes have not formed a cluster")
        except Failed:
            for server in (*servers, epmd):
                server.stop()
            raise
        return RabbitCluster(servers, amqp_ports[0], epmd)

    def start_node(self, directory: pathlib.Path, number: int, amqp: int, names: int) -> RabbitServer:
        """Starts a node, which joins node 0. The nodes share HOME, which holds their Erlang cookie."""
        port, own = free_port(), directory / f"node-{number}"
        own.mkdir()
        (own / "enabled_plugins").write_text("[rabbitmq_stream].\n")
        lines = [f"listeners.tcp.1 = {HOST}:{amqp}", f"stream.listeners.tcp.1 = {HOST}:{port}"]
        if number > 0:
            lines += ["cluster_formation.peer_discovery_backend = classic_config",
                      "cluster_formation.classic_config.nodes.1 = compare0@localhost"]
        (own / "rabbitmq.conf").write_text("\n".join(lines) + "\n")
        return RabbitServer([self.script()], port, own, {
            "HOME": str(directory), "ERL_EPMD_PORT": str(names), "ERL_EPMD_ADDRESS": HOST,
            "RABBITMQ_CONF_ENV_FILE": "/dev/null", "RABBITMQ_NODENAME": f"compare{number}@localhost",
            "RABBITMQ_MNESIA_BASE": str(directory / "data"), "RABBITMQ_LOG_BASE": str(own),
            "RABBITMQ_LOGS": "-", "RABBITMQ_PID_FILE": str(own / "pid"),
            "RABBITMQ_CONFIG_FILE": str(own / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(own / "enabled_plugins"),
            "RABBITMQ_DIST_PORT": str(free_port()),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1}"})

    def go_port(self, server: typing.Any) -> int:
        return server.amqp_port

    def fill(self, server: typing.Any, name: str, work: Work, stored: int) -> int:
        return super().fill(server, name, work, 0)  # consuming has emptied the queue


class Iggy(System):
    """Loaded by its own iggy-bench; see compare_iggy."""

    key = "iggy"
    installable = False
    connections = 4  # producers and consumers, each with a batch under way
    window = 0       # as of the batches
    contestants = (Contestant("Apache Iggy", "iggy", "in memory, written from 1,024 messages on (its default)", False,
                              kinds=BULK | {Kind.BURSTS}),
                   Contestant("Apache Iggy, fsync", "iggy", "durability=persisted", True,
                              variant="fsync", kinds=BULK | {Kind.BURSTS}))
    user = "iggy"  # also the password, as iggy-bench has it

    def program(self, name: str) -> str:
        folder = self.tools.programs.get(self.key)
        if not folder:
            raise Failed("its programs come only as source; --program iggy=FOLDER runs the iggy-server and "
                         "iggy-bench in that folder")
        found = pathlib.Path(folder) / name
        if not found.is_file():
            raise Failed(f"there is no {name} in {folder}")
        return str(found)

    def find(self) -> str:
        self.program("iggy-bench")
        return run([self.program("iggy-server"), "--version"]).split()[-1]

    def start(self, contestant: Contestant, directory: pathlib.Path) -> Server:
        self.in_streams: list[int] = []  # messages
        port = free_port()
        settings = {"TCP_ADDRESS": f"{HOST}:{port}", "HTTP_ENABLED": "false", "QUIC_ENABLED": "false",
                    "WEBSOCKET_ENABLED": "false", "PATH": str(directory / "data"),
                    "ROOT_USERNAME": self.user, "ROOT_PASSWORD": self.user}
        server = Server([self.program("iggy-server")], port, directory,
                        {f"IGGY_{name}": value for name, value in settings.items()})
        try:
            server.wait_ready()
        except Failed:
            server.stop()
            raise
        return server

    def bench(self, server: Server, load: list[str], kind: list[str]) -> dict[str, typing.Any]:
        reports = server.directory / "bench"
        shutil.rmtree(reports, ignore_errors=True)
        run([self.program("iggy-bench"), *load, *kind, "tcp", "--nodelay", "--server-address", f"{HOST}:{server.port}",
             "output", "--output-dir", str(reports)])
        return compare_iggy.result(json.loads(next(reports.glob("*/report.json")).read_text()))

    def publish(self, server: Server, contestant: Contestant, name: str, work: typing.Any) -> dict[str, typing.Any]:
        producers = 1 if work.one_at_a_time else self.connections
        first_guess = 2_000 if work.one_at_a_time else 200_000_000 // work.size
        messages = work.messages if work.rate else self.messages_to_last(work, first_guess)
        each, count = compare_iggy.batches(messages, work.size, producers, work.rate)
        if work.one_at_a_time:
            each, count = 1, messages // producers
        pace = ["--rate-limit", f"{work.rate * work.size}B"] if work.rate else []
        result = self.bench(server, ["--message-size", str(work.size), "--messages-per-batch", str(each),
                                     "--message-batches", str(count), *pace,
                                     "--durability", "persisted" if contestant.fsync else "replicated"],
                            ["pinned-producer", "--producers", str(producers)])
        # It has made one stream anew for each producer; the server counts the others, too.
        self.in_streams[:producers] = [each * count] * producers
        result["stored"] -= sum(self.in_streams[producers:])
        reached = result["messages"] / result["elapsed_s"]
        if reached < 0.95 * work.rate:  # its latencies leave out how late a message was sent
            raise Failed(f"iggy-bench, with one batch under way for each of {producers} producers, "
                         f"reached {reached:.0f} messages/s")
        return self.counted(result, work, producers * each * count, result["messages"])

    def consume(self, server: Server, name: str, work: typing.Any, stored: int) -> dict[str, typing.Any]:
        each, _ = compare_iggy.batches(stored, work.size, self.connections)
        result = self.bench(server, ["--messages-per-batch", str(each), "--total-data", f"{stored * work.size}B"],
                            ["pinned-consumer", "--consumers", str(self.connections)])
        if result["payload_bytes"] != result["messages"] * work.size:
            raise Failed("not every byte came")
        return self.counted(result, work, stored, stored)


OURS = (AndyX, Baseline, AndyXKafka, BaselineKafka)
SYSTEMS = (*OURS, Nats, Redis, Kafka, RabbitMq, Iggy)
