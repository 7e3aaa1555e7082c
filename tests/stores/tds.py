"""The server's side of TDS 7.4, as far as mock_sql_server.py needs it. Microsoft specifies the protocol in [MS-TDS]."""

import enum
import io
import select
import socket
import ssl
from dataclasses import dataclass

Value = int | str | bytes | None

PACKET_BYTES = 4096
HEADER_BYTES = 8
LATIN1_COLLATION = bytes([0x09, 0x04, 0xD0, 0x00, 0x34])
UNLIMITED = 0xFFFF  # the declared size of a (MAX) type, whose values are sent in chunks
CHUNK_BYTES = 8000


class Message(enum.IntEnum):
    BATCH = 0x01
    RPC = 0x03
    RESPONSE = 0x04
    ATTENTION = 0x06
    LOGIN = 0x10
    PRELOGIN = 0x12


class Type(enum.IntEnum):
    IMAGE = 0x22
    INTEGER = 0x26
    NTEXT = 0x63
    VARBINARY = 0xA5
    VARCHAR = 0xA7
    NVARCHAR = 0xE7


class Done(enum.IntEnum):
    BATCH = 0xFD
    PROCEDURE = 0xFE
    STATEMENT = 0xFF


class Status(enum.IntFlag):
    FINAL = 0
    MORE = 0x01
    ERROR = 0x02
    CANCELED = 0x20


def little(number: int, size: int) -> bytes:
    return number.to_bytes(size, "little", signed=number < 0)


def counted(text: str, size: int = 1) -> bytes:
    encoded = text.encode("utf-16-le")
    return little(len(encoded) // 2, size) + encoded


class Channel:
    """Exchanges messages with one client. Raises EOFError if the client has disconnected."""

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection
        self._tls: ssl.SSLObject | None = None
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()

    def receive(self) -> tuple[Message, bytes]:
        payload = bytearray()
        while True:
            header = self._read(HEADER_BYTES)
            payload += self._read(int.from_bytes(header[2:4], "big") - HEADER_BYTES)
            if header[1] & 1:
                return Message(header[0]), bytes(payload)

    def send(self, payload: bytes, kind: Message = Message.RESPONSE) -> None:
        room = PACKET_BYTES - HEADER_BYTES
        for start in range(0, len(payload), room):
            body = payload[start : start + room]
            is_last = start + room >= len(payload)
            packet = bytes([kind, is_last]) + (HEADER_BYTES + len(body)).to_bytes(2, "big") + bytes(4) + body
            if self._tls:
                self._tls.write(packet)
                packet = self._outgoing.read()
            self._socket.sendall(packet)

    def has_input_within(self, seconds: float) -> bool:
        return bool(select.select([self._socket], [], [], seconds)[0])

    def start_tls(self, context: ssl.SSLContext) -> None:
        """The handshake is carried in messages. After it, the messages are carried in TLS."""
        tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        while not self._tls:
            self._incoming.write(self.receive()[1])
            try:
                tls.do_handshake()
            except ssl.SSLWantReadError:
                self.send(self._outgoing.read(), Message.PRELOGIN)
            else:
                self.send(self._outgoing.read(), Message.PRELOGIN)
                self._tls = tls

    def _read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            try:
                more = (self._tls.read if self._tls else self._socket.recv)(size - len(data))
            except ssl.SSLWantReadError:
                if more := self._socket.recv(65536):
                    self._incoming.write(more)
                    continue
            if not more:
                raise EOFError
            data += more
        return data


# ---- Requests ----


def requires_encryption(prelogin: bytes) -> bool:
    encryption_option, on, required = 1, 1, 3
    at = 0
    while prelogin[at] != encryption_option:
        at += 5
    return prelogin[int.from_bytes(prelogin[at + 1 : at + 3], "big")] in (on, required)


@dataclass
class Login:
    password: str
    database: str


def parse_login(payload: bytes) -> Login:
    def field(at: int) -> bytes:
        start, characters = (int.from_bytes(payload[i : i + 2], "little") for i in (at, at + 2))
        return payload[start : start + 2 * characters]

    # The client has swapped the halves of each byte, and then applied the mask.
    unmasked = (divmod(byte ^ 0xA5, 16) for byte in field(44))
    password = bytes(low * 16 + high for high, low in unmasked)
    return Login(password.decode("utf-16-le"), field(68).decode("utf-16-le"))


@dataclass
class Request:
    sql: str
    declarations: str
    parameters: list[Value]


class Reader(io.BytesIO):
    def number(self, size: int) -> int:
        return int.from_bytes(self.read(size), "little")

    def sized(self, size: int) -> bytes | None:
        length = self.number(size)
        return None if length == 256**size - 1 else self.read(length)

    def chunked(self) -> bytes | None:
        if self.number(8) == 2**64 - 1:
            return None
        value = bytearray()
        while chunk := self.sized(4):
            value += chunk
        return bytes(value)

    def parameter(self) -> Value:
        self.read(2 * self.number(1))  # the name
        self.read(1)  # the status
        kind = Type(self.number(1))
        if kind == Type.INTEGER:
            self.read(1)
            digits = self.sized(1)
            return int.from_bytes(digits, "little", signed=True) if digits else None
        size = 4 if kind in (Type.IMAGE, Type.NTEXT) else 2
        declared = self.number(size)
        encoding = {Type.VARCHAR: "cp1252", Type.NVARCHAR: "utf-16-le", Type.NTEXT: "utf-16-le"}.get(kind)
        if encoding:
            self.read(len(LATIN1_COLLATION))
        data = self.chunked() if (size, declared) == (2, UNLIMITED) else self.sized(size)
        return data.decode(encoding) if encoding and data is not None else data


def parse_request(kind: Message, payload: bytes) -> Request:
    """Accepts a batch, or a call of sp_executesql."""
    reader = Reader(payload)
    reader.seek(reader.number(4))  # behind the headers
    if kind == Message.BATCH:
        return Request(reader.read().decode("utf-16-le"), "", [])
    by_number, sp_executesql = 0xFFFF, 10
    if (reader.number(2), reader.number(2)) != (by_number, sp_executesql):
        raise ValueError("only sp_executesql is implemented")
    reader.read(2)  # the options
    values = []
    while reader.tell() < len(payload):
        values.append(reader.parameter())
    return Request(str(values[0]), str(values[1]), values[2:])


# ---- Responses ----


def prelogin_response(encrypts: bool) -> bytes:
    version, encryption, instance, mars = 0, 1, 2, 4
    options = {version: bytes([16, 0, 0, 0, 0, 0]), encryption: bytes([1 if encrypts else 2]), instance: b"\0", mars: b"\0"}
    directory, data = b"", b""
    for option, value in options.items():
        directory += bytes([option]) + (5 * len(options) + 1 + len(data)).to_bytes(2, "big") + len(value).to_bytes(2, "big")
        data += value
    return directory + b"\xff" + data


def _with_length(token: int, *fields: bytes) -> bytes:
    return bytes([token]) + little(sum(map(len, fields)), 2) + b"".join(fields)


def done(kind: Done, status: Status = Status.FINAL) -> bytes:
    return bytes([kind]) + little(status, 2) + bytes(10)


def error(number: int, text: str) -> bytes:
    state, severity, line = 1, 16, 1
    origin = counted("mock") + counted("") + little(line, 4)
    return _with_length(0xAA, little(number, 4), bytes([state, severity]), counted(text, 2), origin)


def login_response(database: str) -> bytes:
    change, acknowledgment = 0xE3, 0xAD
    return b"".join(
        [
            _with_length(change, bytes([1]), counted(database), counted("")),
            _with_length(change, bytes([7, len(LATIN1_COLLATION)]), LATIN1_COLLATION, bytes(1)),
            _with_length(acknowledgment, bytes([1, 0x74, 0, 0, 4]), counted("Microsoft SQL Server"), bytes([16, 0, 0, 0])),
            _with_length(change, bytes([4]), counted(str(PACKET_BYTES)), counted(str(PACKET_BYTES))),
            done(Done.BATCH),
        ]
    )


def _column(example: Value) -> bytes:
    if isinstance(example, bytes):
        kind = bytes([Type.VARBINARY]) + little(UNLIMITED, 2)
    elif isinstance(example, str):
        kind = bytes([Type.VARCHAR]) + little(128, 2) + LATIN1_COLLATION
    else:
        kind = bytes([Type.INTEGER, 8])
    user_type, nullable = bytes(4), little(1, 2)
    return user_type + nullable + kind + counted("")


def _cell(value: Value) -> bytes:
    if isinstance(value, bytes):
        chunks = (value[start : start + CHUNK_BYTES] for start in range(0, len(value), CHUNK_BYTES))
        return little(len(value), 8) + b"".join(little(len(chunk), 4) + chunk for chunk in chunks) + little(0, 4)
    if isinstance(value, str):
        return little(len(value), 2) + value.encode("cp1252")
    return bytes(1) if value is None else bytes([8]) + little(value, 8)


def table(columns: int, rows: list[list[Value]]) -> bytes:
    """Derives the types of the columns from the first row."""
    description = b"\x81" + little(columns, 2) + b"".join(_column(rows[0][i] if rows else None) for i in range(columns))
    return description + b"".join(b"\xd1" + b"".join(map(_cell, row)) for row in rows)
