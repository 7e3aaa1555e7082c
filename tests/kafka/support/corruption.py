"""Corrupts messages in the files of a stopped node."""

from support.nodes import Node


def corrupt_value(node: Node, value: bytes) -> None:
    """Overwrites 16 bytes of a random value. A block of the WAL can end inside them, so there are two candidates."""
    middle = len(value) // 2
    parts = value[middle - 16 : middle], value[middle : middle + 16]
    has_found = False
    for path in node.data.rglob("*"):
        content = path.read_bytes() if path.is_file() and path.name != "reserve" else b""
        if found := [part for part in parts if part in content]:
            path.write_bytes(content.replace(found[0], bytes(16)))
            has_found = True
    assert has_found
