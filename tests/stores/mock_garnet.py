"""A proxy that makes a Redis server look like Garnet.

usage: mock_garnet.py PORT REDIS_PORT [SETTING=VALUE...]

It responds to INFO, CONFIG GET, COMMITAOF and SAVE itself, and forwards all other commands. Database 1 stands for
what Garnet would recover after a crash. The command MOCK imitates the losses of Garnet 2.2.13:

  MOCK CRASH-IN-EXEC      leaves an open transaction in the append-only file; restarts drop what follows it
  MOCK SPLIT-CHECKPOINT   takes a checkpoint inside a transaction; restarts drop what follows it
  MOCK TORN-WRITE         restarts find nothing
  MOCK RESTART            returns to the recoverable state
  MOCK CRASH              disconnects all clients and restarts; from then on, only checkpoints are recoverable, so each
                          crash loses everything since the previous crash or checkpoint

After the first three, SAVE makes later writes recoverable again. It takes a second, or lasts from MOCK HOLD-CHECKPOINTS
until MOCK RELEASE-CHECKPOINTS, and a concurrent SAVE fails. The SAVE of a client that has written a repair arrives late,
so that other nodes get ahead of it.
"""

import socket
import socketserver
import sys
import threading
import time
from typing import BinaryIO

PORT, REDIS_PORT = int(sys.argv[1]), int(sys.argv[2])
SETTINGS = dict(argument.encode().partition(b"=")[::2] for argument in sys.argv[3:])
INFO = b"# Server\r\ngarnet_version:2.1.4\r\nredis_mode:standalone\r\nrole:master\r\n"
CHECKPOINT_SECONDS, LATE_SECONDS = 1.0, 0.3

checkpoint = threading.Lock()
checkpoints_may_end = threading.Event()
checkpoints_may_end.set()
crashes: list[float] = []


def bulk(value: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(value), value)


def array(*values: bytes) -> bytes:
    return b"*%d\r\n" % len(values) + b"".join(map(bulk, values))


def read_value(stream: BinaryIO) -> bytes:
    """Returns the encoded bytes of the next value, or nothing at the end of the stream."""
    line = stream.readline()
    if line.startswith(b"*"):
        return line + b"".join(read_value(stream) for _ in range(int(line[1:])))
    if line.startswith(b"$") and int(line[1:]) >= 0:
        return line + stream.read(int(line[1:]) + 2)
    return line


def recovery_script(command: bytes) -> bytes:
    """Returns Lua code, so that Redis runs each command atomically. Database 2 has the state of the file."""
    steps = {
        b"COMMITAOF": b"if redis.call('EXISTS', 'broken', 'crashed') == 0 then copy(0, 1) end",
        b"SAVE": b"redis.call('DEL', 'broken') copy(0, 1)",
        b"CRASH-IN-EXEC": b"redis.call('SET', 'broken', 1)",
        b"SPLIT-CHECKPOINT": b"redis.call('SET', 'broken', 1) copy(0, 1)",
        b"TORN-WRITE": b"redis.call('SET', 'broken', 1) copy(3, 1)",
        b"RESTART": b"copy(1, 0)",
        b"CRASH": b"redis.call('SET', 'crashed', 1) copy(1, 0)",
    }
    script = b"""
        local function copy(from, to)
          redis.call('SELECT', to) redis.call('FLUSHDB') redis.call('SELECT', from)
          for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('COPY', key, key, 'DB', to) end
        end
        redis.call('SELECT', 2) %s return redis.status_reply('OK')"""
    return script % steps[command]


class Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True
    has_written_repair = False

    def handle(self) -> None:
        earlier_crashes = len(crashes)
        with socket.create_connection(("127.0.0.1", REDIS_PORT)) as self.redis:
            requests, self.replies = self.connection.makefile("rb"), self.redis.makefile("rb")
            while (request := read_value(requests)) and len(crashes) == earlier_crashes:
                self.wfile.write(self.respond(request))

    def respond(self, request: bytes) -> bytes:
        words = request.split(b"\r\n")[2::2]
        match words:
            case [b"INFO", *_]:
                return bulk(INFO)
            case [b"CONFIG", _, name, *_]:
                return array(name, SETTINGS[name]) if name in SETTINGS else array()
            case [b"SAVE"]:
                return self.save()
            case [b"MOCK", b"HOLD-CHECKPOINTS"]:
                checkpoints_may_end.clear()
                return b"+OK\r\n"
            case [b"MOCK", b"RELEASE-CHECKPOINTS"]:
                checkpoints_may_end.set()
                return b"+OK\r\n"
            case [b"MOCK", event] | [b"COMMITAOF" as event]:
                if event == b"CRASH":
                    crashes.append(time.monotonic())
                return self.imitate(event)
            case [b"HSET", *_, b"unsaved", b"1"]:
                self.has_written_repair = True
        return self.forward(request)

    def save(self) -> bytes:
        if self.has_written_repair:
            self.has_written_repair = False
            time.sleep(LATE_SECONDS)
        if not checkpoint.acquire(blocking=False):
            return b"-ERR checkpoint already in progress\r\n"
        try:
            reply = self.imitate(b"SAVE")
            time.sleep(CHECKPOINT_SECONDS)
            checkpoints_may_end.wait()
            return reply
        finally:
            checkpoint.release()

    def imitate(self, event: bytes) -> bytes:
        return self.forward(array(b"EVAL", recovery_script(event), b"0"))

    def forward(self, request: bytes) -> bytes:
        self.redis.sendall(request)
        return read_value(self.replies)


# The port can still have connections of an earlier test in TIME_WAIT.
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", PORT), Handler).serve_forever()
