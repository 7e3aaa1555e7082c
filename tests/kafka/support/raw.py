"""Sends single requests at a chosen version, using kafka-python's protocol classes.

    from kafka.protocol.metadata import MetadataRequest
    response = node.request(MetadataRequest(topics=None), version=12)

The classes are in kafka.protocol.admin, .consumer, .metadata, .producer and .sasl, and the .pyi files
next to them list the fields. Names are Kafka's, in snake_case. A nested struct is a member of its
parent, such as ProduceRequest.TopicProduceData.PartitionProduceData. Omitted fields have their defaults.
"""

import collections
import socket
import ssl
import struct
import time
from collections.abc import Iterable, Sequence
from typing import Any, Self

from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords

from support.waiting import PATIENCE_S

CODECS = {"none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}


class Connection:
    """One connection to a Kafka listener. It sends nothing by itself, not even ApiVersions."""

    def __init__(self, address: str, client_id: str | None = "raw", tls: ssl.SSLContext | None = None) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self._client_id = client_id
        self._correlation_id = 0
        self._in_flight: collections.deque[Any] = collections.deque()

    def request(self, request: Any, version: int) -> Any:
        """Sends a request and returns its response."""
        self.send(request, version)
        return self.receive()

    def send(self, request: Any, version: int) -> None:
        """Sends a request without waiting. No response is expected for Produce with acks=0."""
        self.socket.sendall(self.encode(request, version))
        if request.expect_response():
            self._in_flight.append(request.header)

    def encode(self, request: Any, version: int) -> bytes:
        """Returns the frame of a request, with its length and the next correlation id."""
        self._correlation_id += 1
        request.API_VERSION = version
        request.with_header(correlation_id=self._correlation_id, client_id=self._client_id)
        return bytes(request.encode(header=True, framed=True))

    def receive(self) -> Any:
        """Returns the response to the oldest request in flight, and checks its correlation id."""
        header = self._in_flight.popleft()
        response = header.get_response_class().decode(self.receive_frame(), header=True)
        assert response.header.correlation_id == header.correlation_id
        return response

    def receive_frame(self) -> bytes:
        """Returns the next frame without its length. Raises ConnectionError if the server has closed."""
        (length,) = struct.unpack(">i", self._read(4))
        return self._read(length)

    def is_closed_by_server(self) -> bool:
        """Waits until the server closes the connection (true) or sends a byte (false)."""
        try:
            return self.socket.recv(1) == b""
        except ConnectionError:
            return True

    def close(self) -> None:
        self.socket.close()

    def _read(self, length: int) -> bytes:
        data = bytearray()
        while len(data) < length:
            piece = self.socket.recv(length - len(data))
            if not piece:
                raise ConnectionError("the server closed the connection")
            data += piece
        return bytes(data)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def record_batch(
    values: Iterable[bytes | None],
    *,
    key: bytes | None = None,
    headers: Sequence[tuple[str, bytes | None]] = (),
    timestamps_ms: Sequence[int] | None = None,
    codec: str = "none",
    producer_id: int = -1,
    producer_epoch: int = -1,
    sequence: int = -1,
    transactional: bool = False,
) -> bytes:
    """Returns one record batch (magic 2). It stays uncompressed if the codec does not make it smaller."""
    builder = DefaultRecordBatchBuilder(2, CODECS[codec], transactional, producer_id, producer_epoch, sequence, 2**31)
    for index, value in enumerate(values):
        timestamp_ms = timestamps_ms[index] if timestamps_ms else time.time_ns() // 1_000_000
        builder.append(index, timestamp_ms, key, value, list(headers))
    return bytes(builder.build())


def batches_of(data: bytes | None) -> list[Any]:
    """Returns the batches in the `records` of a Fetch response, after checking their checksums."""
    batches = list(MemoryRecords(bytes(data or b"")))
    assert all(batch.validate_crc() for batch in batches)
    return batches


def records_of(data: bytes | None) -> list[Any]:
    """Returns the records of those batches. They have offset, timestamp, key, value and headers."""
    return [record for batch in batches_of(data) for record in batch]
