"""Reserves loopback ports by the same protocol as free_port() of the C++ tests."""

import os
import secrets
import socket

HOST = "127.0.0.1"
# Below the ports that Linux gives to outgoing connections, so a port stays free while its server is down.
DEFAULT_RANGE = "10000-31999"
ATTEMPTS = 1_000

_reservations: dict[int, socket.socket] = {}


def free_port() -> int:
    """Returns an unused port that no other test gets until it is released or this process ends."""
    first, last = map(int, (os.environ.get("ANDYX_TEST_PORTS") or DEFAULT_RANGE).split("-"))
    for _ in range(ATTEMPTS):
        port = secrets.choice(range(first, last + 1))
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0andyx-test-port-{port}")
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind((HOST, port))
        except OSError:
            reservation.close()
            continue
        _reservations[port] = reservation
        return port
    raise AssertionError(f"found no free port from {first} to {last}")


def release_ports(ports: list[int]) -> None:
    """Ends the reservations, and empties the list."""
    while ports:
        _reservations.pop(ports.pop()).close()
