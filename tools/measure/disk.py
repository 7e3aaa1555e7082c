"""Prepares the disk and the page cache for a measurement, and measures the device."""

import collections
import concurrent.futures
import contextlib
import ctypes
import fcntl
import mmap
import os
import pathlib
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterable, Iterator

from reporting import Failed

MOST_S = 15  # that is waited
LOOK_EVERY_S = 0.5
AT_REST_BYTES = 1_000_000  # written and discarded between two looks, at most
SECTOR_BYTES = 512
READERS, READ_BYTES = 8, 1 << 20
DEFAULT_DIRTY_EXPIRY_S = 30  # of Linux
SYNC_FILE_RANGE_WRITE = 2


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


def _statistics_of(directory: pathlib.Path) -> pathlib.Path:
    device = os.stat(directory).st_dev
    return pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")


def _bytes_done(directory):
    """Bytes written and discarded since the machine's start; None: not on a block device."""
    if not _statistics_of(directory).exists():
        return None
    done = traffic([directory])
    return done["written_bytes"] + done["discarded_bytes"]


def parse_traffic(statistics: str) -> collections.Counter[str]:
    """Returns the counters in the `stat` file of a block device.

    A flush without data also counts as a write. The flushes around a journal's commit block do not, so subtracting
    all flushes would hide real writes.
    """
    fields = collections.Counter(dict(enumerate(map(int, statistics.split()))))  # older kernels have fewer
    return collections.Counter(reads=fields[0], read_bytes=fields[2] * SECTOR_BYTES, writes=fields[4], flushes=fields[15],
                               written_bytes=fields[6] * SECTOR_BYTES, discarded_bytes=fields[13] * SECTOR_BYTES)


def traffic(directories: Iterable[pathlib.Path]) -> collections.Counter[str]:
    """Returns what the devices of these directories have done for all processes. Each device counts once."""
    total: collections.Counter[str] = collections.Counter()
    for statistics, directory in {_statistics_of(each): each for each in directories}.items():
        if not statistics.exists():
            raise Failed(f"{directory} is not on a block device, so its writes cannot be counted; choose another --dir")
        total.update(parse_traffic(statistics.read_text()))
    return total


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


def dirty_expiry_s() -> float:
    """Returns the age at which this kernel writes a dirty page back."""
    return int(pathlib.Path("/proc/sys/vm/dirty_expire_centisecs").read_text()) / 100


@contextlib.contextmanager
def usual_writeback(directory: pathlib.Path) -> Iterator[None]:
    """Starts the writeback of a directory as often as Linux does by default, if this kernel is set to wait longer.

    Otherwise, a system that does not sync might never write to the disk while it is measured.
    """
    sync_file_range = ctypes.CDLL(None).sync_file_range
    sync_file_range.argtypes = [ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint]
    ended = threading.Event()

    def repeat() -> None:
        while dirty_expiry_s() > DEFAULT_DIRTY_EXPIRY_S and not ended.wait(DEFAULT_DIRTY_EXPIRY_S):
            for path in files(directory):
                with contextlib.suppress(FileNotFoundError), open(path, "rb", buffering=0) as file:
                    sync_file_range(file.fileno(), 0, 0, SYNC_FILE_RANGE_WRITE)

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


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
