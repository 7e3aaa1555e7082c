"""Prepares the disk and the page cache for a measurement, and measures the device."""

import concurrent.futures
import contextlib
import fcntl
import mmap
import os
import pathlib
import subprocess
import tempfile
import time

MOST_S = 15  # that is waited
LOOK_EVERY_S = 0.5
AT_REST_BYTES = 1_000_000  # written and discarded between two looks, at most
SECTOR_BYTES = 512
READERS, READ_BYTES = 8, 1 << 20


def await_rest(directory):
    """Writes back what is in the kernel's cache, and waits until the disk of `directory` is at rest, MOST_S at most.

    What was deleted goes to the disk as discards, which a file system sends later, in the background; syncs of the
    next run would wait for them.
    """
    os.sync()
    end = time.monotonic() + MOST_S
    before = _bytes_done(directory)
    while before is not None and time.monotonic() < end:
        time.sleep(LOOK_EVERY_S)
        after = _bytes_done(directory)
        if after - before <= AT_REST_BYTES:
            return
        before = after


def _bytes_done(directory):
    """Bytes written and discarded since the machine's start; None: not on a block device."""
    device = os.stat(directory).st_dev
    stat = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    if not stat.exists():
        return None
    fields = [int(word) for word in stat.read_text().split()]
    discarded = fields[13] if len(fields) > 13 else 0
    return (fields[6] + discarded) * SECTOR_BYTES


def files(directory: pathlib.Path) -> list[str]:
    """Returns the regular files under a directory."""
    paths = (os.path.join(parent, name) for parent, _, names in os.walk(directory) for name in names)
    return [path for path in paths if os.path.isfile(path)]


def contains(path: str, marker: bytes) -> bool:
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        return marker in file.read()
    return False


def write_back(directory: pathlib.Path) -> None:
    """Syncs the file system of `directory`, which is much faster than syncing thousands of files."""
    subprocess.run(["sync", "--file-system", directory], check=True)


def evict(paths: list[str]) -> None:
    """Removes the files' clean pages from the page cache. Skips files that no longer exist."""
    for path in paths:
        with contextlib.suppress(FileNotFoundError), open(path, "rb", buffering=0) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def read_rate(directory: pathlib.Path, size_bytes: int) -> float:
    """Returns the bytes per second at which concurrent direct reads get a new file of this size from the device."""
    offsets = range(0, size_bytes, READ_BYTES)
    with tempfile.TemporaryFile(dir=directory) as file, concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        file.writelines([os.urandom(READ_BYTES)] * len(offsets))
        file.flush()
        os.fsync(file.fileno())
        fcntl.fcntl(file, fcntl.F_SETFL, os.O_DIRECT)

        def read(reader: int) -> int:
            with mmap.mmap(-1, READ_BYTES) as aligned:
                return sum(os.preadv(file.fileno(), [aligned], offset) for offset in offsets[reader::READERS])

        started = time.monotonic()
        return sum(pool.map(read, range(READERS))) / (time.monotonic() - started)
