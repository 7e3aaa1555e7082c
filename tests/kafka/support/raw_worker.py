"""A consumer of partition 0 that sends native frames, so that a test controls every answer and its outputs."""

import secrets
import socket
import struct
import time
from collections.abc import Callable
from typing import Any

from andyx import batch, frames

from support.nodes import Node
from support.waiting import PATIENCE_S


def output(topic_id: int, payload: str, partition: int = 0, **extras: Any) -> frames.Table:
    """Returns an output with one message. `extras` are fields of andyx.batch.Extras."""
    encoded = batch.encode([payload.encode()], {0: batch.Extras(**extras)} if extras else {}, time.time_ns() // 1000)
    batch.stamp(encoded, 0, 0, 0)
    return frames.Table("Output", {"topic_id": topic_id, "partition": partition, "batch": encoded})


class RawWorker:
    """Attaches to the existing subscription `s`, whose coordinator and main must be `node`."""

    def __init__(self, node: Node, topic: str, credit: int = 10_000, stream_session: int = 0, **stream_options: Any) -> None:
        host, port = node.native.rsplit(":", 1)
        self._socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self._input = self._socket.makefile("rb")
        self._last_id = 0
        self.responses: dict[int, frames.Reply] = {}
        self.delivered: list[int] = []
        self.taken_back: list[int] = []
        self.is_paused = False
        try:
            self._call("Hello", max_version=3)
            attached = self._call(
                "Subscribe", topic=topic, subscription="s", adopt_type=True, adopt_mode=True, session=secrets.randbits(62) + 1
            )
            self._call(
                "StreamOpen",
                topic_id=attached.TopicId(),
                subscription_id=attached.SubscriptionId(),
                attach_epoch=attached.PartitionEpochs(0),
                stream=1,
                credit_bytes=credit * 1_000,
                credit_messages=credit,
                pipelined=True,
                session=stream_session,
                **stream_options,
            )
        except ConnectionError:
            self.close()
            raise

    def claims(self) -> dict[str, list[tuple[int, int]]]:
        """Returns the ranges of the claims that the server has not accepted."""
        opened = self.responses[3]
        fields = {"lost": 8, "finished": 9, "invalid": 10}
        return {
            name: [(first, last) for first, last in opened.structs(field, frames.RANGE)]
            for name, field in fields.items()
        }

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def send(self, body: str, **fields: Any) -> int:
        """Sends a request, and returns its correlation id."""
        self._last_id += 1
        self._socket.sendall(frames.write(self._last_id, body, fields))
        return self._last_id

    def acknowledge(self, offset: int, *outputs: frames.Table) -> int:
        return self.send("Answer", stream=1, ranges=[frames.Struct("OffsetRange", (offset, offset))], outputs=list(outputs))

    def outcome(self, request: int) -> str:
        """Waits for the response, and returns "done" or the name of its error."""
        self.read_until(lambda: request in self.responses)
        response = self.responses[request]
        return response.table.Name().decode() if response.body == "ErrorReply" else "done"

    def has_dropped(self, request: int) -> bool:
        """Waits for the confirmation, and returns whether it reports dropped outputs."""
        assert self.outcome(request) == "done"
        return bool(self.responses[request].table.OutputsDropped())

    def read_until(self, condition: Callable[[], object]) -> None:
        while not condition():
            length = self._input.read(4)
            if not length:
                raise ConnectionError("the node has closed the connection")
            frame = frames.Reply(self._input.read(struct.unpack("<I", length)[0]))
            if frame.body != "Deliver":
                self.responses[frame.correlation_id] = frame
                continue
            self.is_paused = frame.table.Paused() or (self.is_paused and not frame.table.Resumed())
            for field, offsets in ((1, self.delivered), (5, self.taken_back)):
                for first, last in frame.structs(field, frames.RANGE):
                    offsets.extend(range(first, last + 1))

    def _call(self, body: str, **fields: Any) -> Any:
        request = self.send(body, **fields)
        if (outcome := self.outcome(request)) != "done":
            raise ConnectionError(f"{body}: {outcome}")
        return self.responses[request].table
