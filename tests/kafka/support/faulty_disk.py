"""Makes one directory of a node hang or fail."""

from pathlib import Path

from support.compiled import faulty_disk_library
from support.nodes import Node


class FaultyDisk:
    """An empty directory, which misbehaves for `node` from its next start on."""

    def __init__(self, node: Node, path: Path) -> None:
        self.path = path
        self._control = path.with_suffix(".fault")
        path.mkdir(exist_ok=True)
        node.environment |= {"LD_PRELOAD": str(faulty_disk_library()), "FAULTY_DISK_FILE": str(self._control)}

    def hang(self, kinds: str) -> None:
        """The letters are those of programs/faulty_disk.cc."""
        self._control.write_text(f"{kinds} {self.path}")

    def fail(self) -> None:
        self.hang("e")

    def fail_reads(self) -> None:
        self.hang("u")

    def repair(self) -> None:
        self._control.unlink()
