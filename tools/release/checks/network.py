"""A private network for containers, in which the default ports are free and nothing else is reachable."""

import contextlib
import ctypes
import os
import pathlib
import socket
import threading
from collections.abc import Iterator

from release.checks.support import Skipped, tool
from release.common import Argument, run, write

CLONE_NEWNET = 0x40000000
SUBNET = "10.77.0"
LIBC = ctypes.CDLL(None, use_errno=True)


@contextlib.contextmanager
def new_namespace() -> Iterator[int]:
    """Moves this thread to a new network namespace during a block, and yields a descriptor for it to close."""
    ip = tool("ip")
    with open("/proc/thread-self/ns/net") as previous:
        if LIBC.unshare(CLONE_NEWNET) != 0:
            raise Skipped(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}")
        try:
            run(ip, "link", "set", "lo", "up")
            yield os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        finally:
            if LIBC.setns(previous.fileno(), CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "cannot return to the previous network namespace")


def descriptor_path(descriptor: int) -> str:
    return f"/proc/{os.getpid()}/fd/{descriptor}"


class Network(contextlib.ExitStack):
    """A bridge and a hosts file. This thread is on the bridge until the network is closed."""

    def __init__(self, work: pathlib.Path) -> None:
        super().__init__()
        self.hosts_file = write(work / "hosts", "127.0.0.1 localhost\n")
        self._addresses = {"localhost": "127.0.0.1"}
        self._last_host = 1
        self._namespace = self.enter_context(new_namespace())
        self.callback(os.close, self._namespace)
        self._ip("link add bridge0 up type bridge", f"address add {SUBNET}.1/24 dev bridge0")

    def attach(self, name: str) -> tuple[str, str]:
        """Creates a namespace and returns its path and address. As with a pod, each gets a new address."""
        self._last_host += 1
        address, link = f"{SUBNET}.{self._last_host}", f"veth{self._last_host}"
        with new_namespace() as namespace:
            self.callback(os.close, namespace)
            self._ip(
                f"link add eth0 type veth peer name {link} netns {descriptor_path(self._namespace)}",
                f"address add {address}/24 dev eth0",
                "link set eth0 up",
            )
        self._ip(f"link set {link} master bridge0 up")
        self._addresses[name] = address
        with self.hosts_file.open("r+") as hosts:  # in place, because containers have mounted the file
            hosts.writelines(f"{known} {host}\n" for host, known in self._addresses.items())
            hosts.truncate()
        return descriptor_path(namespace), address

    def map_port(self, address: str, port: int, host_port: int = 0) -> str:
        """Forwards a loopback port (0: a free one) to a container as `docker run -p` does, and returns its address."""
        listener = self.enter_context(socket.create_server(("127.0.0.1", host_port)))
        self.callback(listener.shutdown, socket.SHUT_RDWR)

        def accept() -> None:
            with contextlib.suppress(OSError):
                while True:
                    client = listener.accept()[0]
                    server = socket.create_connection((address, port))
                    for ends in ((client, server), (server, client)):
                        threading.Thread(target=forward, args=ends, daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def resolving_names(self) -> list[Argument]:
        """Returns a command that runs another one with the host names of the containers."""
        return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', self.hosts_file]

    def _ip(self, *commands: str) -> None:
        run(tool("ip"), "-batch", "-", stdin="\n".join(commands) + "\n")


def forward(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
