"""A proxy that makes a Redis server look like Garnet.

usage: mock_garnet.py PORT REDIS_PORT [SETTING=VALUE...]

It responds to INFO, CONFIG GET, COMMITAOF and SAVE itself, and forwards all other commands. Database 1 stands for
what Garnet would recover after a crash. The command MOCK imitates the losses of Garnet 2.2.13:

  MOCK CRASH-IN-EXEC      leaves an open transaction in the append-only file; restarts drop what follows it
  MOCK SPLIT-CHECKPOINT   takes a checkpoint inside a transaction; restarts drop what follows it
  MOCK TORN-WRITE         restarts find nothing
  MOCK RESTART            returns to the recoverable state

Only SAVE makes later writes recoverable again.
"""

import socket
import socketserver
import sys
from typing import BinaryIO

PORT, REDIS_PORT = int(sys.argv[1]), int(sys.argv[2])
SETTINGS = dict(argument.encode().partition(b"=")[::2] for argument in sys.argv[3:])
INFO = b"# Server\r\ngarnet_version:2.1.4\r\nredis_mode:standalone\r\nrole:master\r\n"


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
        b"COMMITAOF": b"if redis.call('EXISTS', 'broken') == 0 then copy(0, 1) end",
        b"SAVE": b"redis.call('DEL', 'broken') copy(0, 1)",
        b"CRASH-IN-EXEC": b"redis.call('SET', 'broken', 1)",
        b"SPLIT-CHECKPOINT": b"redis.call('SET', 'broken', 1) copy(0, 1)",
        b"TORN-WRITE": b"redis.call('SET', 'broken', 1) copy(3, 1)",
        b"RESTART": b"copy(1, 0)",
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

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", REDIS_PORT)) as redis:
            requests, replies = self.connection.makefile("rb"), redis.makefile("rb")
            while request := read_value(requests):
                words = request.split(b"\r\n")[2::2]
                if words[0] == b"INFO":
                    reply = bulk(INFO)
                elif words[0] == b"CONFIG":
                    name = words[2]
                    reply = array(name, SETTINGS[name]) if name in SETTINGS else array()
                else:
                    if words[0] in (b"COMMITAOF", b"SAVE", b"MOCK"):
                        request = array(b"EVAL", recovery_script(words[-1]), b"0")
                    redis.sendall(request)
                    reply = read_value(replies)
                self.wfile.write(reply)


socketserver.ThreadingTCPServer(("127.0.0.1", PORT), Handler).serve_forever()
