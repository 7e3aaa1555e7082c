"""Sends messages through a Kafka listener with kcat."""

import re
import uuid
from collections.abc import Sequence

from release.checks.support import Process, expect, tool
from release.common import Argument, run

ANY_PORT = "--kafka-listen=127.0.0.1:0"


def kafka_address(server: Process) -> str:
    (address,) = re.findall(r"serving Kafka clients .*\blisten=(\S+)", server.log())
    return str(address)


def kafka_round_trip(address: str, *options: str, inside: Sequence[Argument] = ()) -> None:
    """Produces to a new topic and consumes it in a group. `inside` is a command that runs kcat elsewhere."""
    topic = f"kafka-{uuid.uuid4().hex}"
    sent = [f"message {number}" for number in range(1_000)]
    kcat: list[Argument] = ["timeout", "120", *inside, tool("kcat"), "-q", "-b", address, *options]
    run(*kcat, "-P", "-t", topic, "-X", "enable.idempotence=true", stdin="\n".join(sent) + "\n")
    received = run(*kcat, "-G", topic, "-e", "-X", "auto.offset.reset=earliest", topic).splitlines()
    expect(sorted(received) == sorted(sent), f"kcat received {len(received)} of {len(sent)} messages")
    print(f"Kafka round trip through {address}: {len(received)} messages")
