"""Record batches against the golden files of the protocol, and at their edges."""

import dataclasses
import re
import struct

import pytest
from conftest import REPOSITORY

from andyx import batch
from andyx.errors import Error
from andyx.inbox import MessageBatch
from andyx.values import Compression

GOLDEN = REPOSITORY / "tests/protocol/golden"
TIME_US = 1_704_164_645_000_000
PRODUCER = (0x1122334455667788, 7, 42)


@dataclasses.dataclass
class Sample:
    payload: bytes = b""
    key: bytes | None = None
    headers: tuple = ()
    time_us: int = TIME_US
    deliver_at_us: int = 0
    message_id: bytes = b""


PLAIN = [Sample(b"hello")]
RICH = [
    Sample(b'{"id":1}', b"order-1", (("type", b"created"),)),
    Sample(b"\0\xff", b"", time_us=TIME_US + 250),
    Sample(b"", "Grüße".encode(), (("a", b""), ("trace", b"00-ab-01")), TIME_US - 70),
    Sample(b"x" * 200, time_us=TIME_US + 90_000_000),
]
DELAYED = [dataclasses.replace(one) for one in RICH]
DELAYED[1].deliver_at_us = TIME_US + 60_000_000
DELAYED[3].deliver_at_us = TIME_US + 3_600_000_000
IDENTIFIED = [dataclasses.replace(one) for one in DELAYED]
IDENTIFIED[0].message_id = b"order-1/created"
IDENTIFIED[3].message_id = b"x"
MANY = [
    Sample(
        b"message number %d" % i,
        b"key-%d" % (i % 5),
        (("n", b"%d" % i),),
        TIME_US + i * 1_000,
    )
    for i in range(40)
]


def encode(samples, compression=Compression.NONE, producer=PRODUCER):
    extras = {}
    for i, one in enumerate(samples):
        extras[i] = batch.Extras(
            one.key,
            0 if one.key is None else batch.hash_key(one.key),
            batch.encode_headers(one.headers),
            one.time_us,
            one.deliver_at_us,
            batch.hash_message_id(one.message_id) if one.message_id else 0,
        )
    made = batch.encode([one.payload for one in samples], extras, TIME_US, compression)
    batch.stamp(made, *producer)
    return made


def read_all(data):
    return read(data, 0, 2**64)


def read(data, first, last):
    columns = batch.Columns()
    for one in batch.read_run(memoryview(data)):
        one.read(columns, first, last)
    return list(MessageBatch(0, columns))


def as_stored(made):
    """With the fields that the server fills."""
    struct.pack_into("<IQq", made, 4, 3, 1000, TIME_US + 1_500)
    return bytes(made)


@pytest.mark.parametrize(
    ("name", "samples"),
    [
        ("plain", PLAIN),
        ("keys_and_headers", RICH),
        ("deliver_at", DELAYED),
        ("message_ids", IDENTIFIED),
    ],
)
def test_batches_are_the_golden_bytes(name, samples):
    assert as_stored(encode(samples)) == (GOLDEN / f"{name}.bin").read_bytes()


@pytest.mark.parametrize(
    ("name", "samples"),
    [
        ("plain", PLAIN),
        ("plain_with_key_hashes", PLAIN),
        ("keys_and_headers", RICH),
        ("deliver_at", DELAYED),
        ("message_ids", IDENTIFIED),
        ("lz4", MANY),
        ("zstd", MANY),
    ],
)
def test_golden_batches_are_read(name, samples):
    messages = read_all((GOLDEN / f"{name}.bin").read_bytes())
    assert [message.offset for message in messages] == list(range(1000, 1000 + len(samples)))
    for message, sample in zip(messages, samples):
        assert message.payload == sample.payload
        assert message.key == sample.key
        assert tuple(message.headers) == sample.headers
        assert message.time_us == sample.time_us
        assert message.deliver_at_us == sample.deliver_at_us
        assert message.append_time_us == TIME_US + 1_500


@pytest.mark.parametrize("compression", [Compression.LZ4, Compression.ZSTD])
def test_compressed_batches_read_as_they_were_written(compression):
    made = encode(MANY, compression)
    assert made[40] == compression
    assert [message.payload for message in read_all(made)] == [one.payload for one in MANY]


def test_a_body_that_does_not_shrink_stays_as_it_is():
    assert encode(PLAIN, Compression.LZ4)[40] == Compression.NONE


@pytest.mark.parametrize(
    "payloads",
    [[b"a"], [b"", b"", b""], [b"a" * 100] * 50, [b"x" * (i * 7 % 300) for i in range(99)]],
)
def test_bare_messages_take_the_short_way_to_the_same_bytes(payloads):
    short = batch.encode(payloads, {}, TIME_US)
    long = batch.encode(payloads, {0: batch.Extras()}, TIME_US)
    assert short == long
    batch.stamp(short, 0, 0, 0)
    assert [message.payload for message in read_all(short)] == payloads


def test_only_the_messages_asked_for_are_read():
    made = as_stored(encode(MANY))
    assert [message.offset for message in read(made, 990, 1001)] == [1000, 1001]
    assert [message.offset for message in read(made, 1038, 2000)] == [1038, 1039]
    assert read(made, 1040, 2000) == []
    assert read(made, 1039, 1039)[0].payload == MANY[39].payload


@pytest.mark.parametrize("at", [*range(24, 88), 90, 100, 300])
def test_each_changed_byte_is_noticed(at):
    made = encode(MANY)
    made[at] ^= 0x55
    with pytest.raises(Error) as caught:
        read_all(made)
    assert caught.value.code in ("bad_checksum", "bad_batch")


def test_damaged_records_with_a_right_checksum_are_refused():
    made = encode(RICH)
    accepted = []
    for at in range(88, len(made)):
        broken = bytearray(made)
        broken[at] |= 0xF0
        batch.stamp(broken, *PRODUCER)
        try:
            read_all(broken)
            accepted.append(at)
        except Error as error:
            assert error.code == "bad_batch"
    # Damage to a key's hash or to the bytes of a text cannot be noticed, unlike that to these.
    positions = [88 + 8 * record + byte for record in range(len(RICH)) for byte in range(4)]
    lengths = [made.index(text) - 1 for text in (b"order-1", b"type", b"created", b"trace")]
    assert set(accepted).isdisjoint(positions + lengths)


def test_keys_go_to_the_partitions_of_the_page():
    page = (REPOSITORY / "docs/protocol.md").read_text()
    row = re.compile(
        r"^\| .* \| `?([0-9a-f]*)`? \| `([0-9a-f]{16})` \| `[0-9a-f]{8}` \| (.*) \|$", re.M
    )
    rows = row.findall(page)
    assert len(rows) >= 8
    for key, whole, partitions in rows:
        key = bytes.fromhex(key)
        assert batch.hash_key(key) == int(whole, 16)
        found = [batch.partition_of(key, count) for count in (1, 2, 3, 4, 16)]
        assert found == [int(one) for one in partitions.split(" | ")]


def test_impossible_headers_are_refused():
    for headers in [[("", b"")], [("n" * 1025, b"")], [("n", b"")] * 1001]:
        with pytest.raises(Error, match="bad_argument"):
            batch.encode_headers(headers)


def test_the_size_of_a_message_counts_its_bytes_alone():
    headers = batch.encode_headers([("a", b"12"), ("é", b"")] * 70)
    assert batch.Extras(b"key", 1, headers).size_bytes() == 3 + 70 * (1 + 2 + 2)
    assert batch.NO_EXTRAS.size_bytes() == 0
