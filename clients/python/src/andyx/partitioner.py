"""The partitioners that Kafka clients use. docs/protocol.md has test vectors."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable

_MASK32 = 0xFFFFFFFF
_MURMUR2_SEED = 0x9747B28C
_MURMUR2_MULTIPLIER = 0x5BD1E995


def positive_murmur2(key: bytes) -> int:
    """Returns the low 31 bits of the MurmurHash2 of ``key``, with the seed that Kafka uses."""
    words, rest = divmod(len(key), 4)
    state = _MURMUR2_SEED ^ len(key)
    for word in struct.unpack_from(f"<{words}I", key):
        mixed = word * _MURMUR2_MULTIPLIER & _MASK32
        mixed = (mixed ^ mixed >> 24) * _MURMUR2_MULTIPLIER
        state = (state * _MURMUR2_MULTIPLIER ^ mixed) & _MASK32
    if rest:
        state = (state ^ int.from_bytes(key[-rest:], "little")) * _MURMUR2_MULTIPLIER & _MASK32
    state = (state ^ state >> 13) * _MURMUR2_MULTIPLIER & _MASK32
    return (state ^ state >> 15) & 0x7FFFFFFF


KAFKA_HASHES: dict[int, Callable[[bytes], int]] = {1: positive_murmur2, 2: zlib.crc32}
"""The hash function for each value of TopicMetadata.partitioner. All other values mean XXH3."""
