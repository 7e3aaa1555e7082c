"""Frames: what is written by templates is what the generated code writes; bad bytes are refused."""

import re
import struct
import subprocess

import pytest
from conftest import HERE

from andyx import frames
from andyx.errors import Error
from andyx.protocol.Body import Body

RANGE = struct.Struct("<QQ")


@pytest.mark.parametrize("size", range(20))
def test_produce_frames_are_those_of_the_generated_code(size):
    batch = bytes(range(size))
    writer = frames.ProduceWriter(topic_id=7, partition=3, main_epoch=9, acks=2)
    for correlation_id in (1, 2**40):
        expected = frames.write(
            correlation_id,
            "Produce",
            {"batch": batch, "topic_id": 7, "partition": 3, "main_epoch": 9, "acks": 2}
            | {"acked_epoch": 8, "acked_end": correlation_id, "acked_span": 1},
        )
        assert writer.write(correlation_id, bytearray(batch), (8, correlation_id, 1)) == expected


@pytest.mark.parametrize("count", [1, 2, 5])
def test_answer_frames_are_those_of_the_generated_code(count):
    ranges = [(10 * i, 10 * i + 4) for i in range(1, count + 1)]
    written = frames.write_answer(8, 5, 2, ranges, 1500)
    structs = [frames.Struct("OffsetRange", one) for one in ranges]
    fields = {"ranges": structs, "kind": 2, "stream": 5, "delay_ms": 1500}
    assert written == frames.write(8, "Answer", fields)
    read = frames.Reply(bytes(written[4:]))
    assert read.structs(2, RANGE) == ranges
    assert (read.table.Stream(), read.table.Kind(), read.table.DelayMs()) == (5, 2, 1500)


def test_credit_frames_say_what_was_given():
    for stream, size, messages in [(1, 2, 3), (2**32 - 1, 2**40, 10**7)]:
        read = frames.Reply(frames.write_credit(77, stream, size, messages)[4:])
        assert read.correlation_id == 77
        table = read.table
        assert (table.Stream(), table.Bytes(), table.Messages()) == (stream, size, messages)


def test_an_error_reply_becomes_an_exception_with_all_it_says():
    frame = frames.write(
        3,
        "ErrorReply",
        {
            "code": 45,
            "name": "not_main",
            "message": "m",
            "remedy": "r",
            "retriable": True,
            "node": 2,
        },
    )
    error = frames.error_of(frames.Reply(bytes(frame[4:])).table)
    assert (error.code, error.message, error.remedy) == ("not_main", "m", "r")
    assert (error.retriable, error.node, error.stored) == (True, 2, "not_stored")


def test_bytes_that_are_no_frame_are_refused():
    good = bytes(frames.write(1, "Subscribe", {"topic": "t", "subscription": "s"})[4:])
    for data in [b"", b"\0" * 8, b"\xff" * 40, good[:9], good[:20]]:
        with pytest.raises(Error, match="bad_frame"):
            frames.Reply(data)


def test_the_generated_code_is_that_of_the_schemas(tmp_path):
    if subprocess.check_output(["flatc", "--version"], text=True).split()[-1] != "2.0.8":
        pytest.skip("the committed code is the output of flatc 2.0.8")
    subprocess.run([HERE / "generate", tmp_path], check=True)
    committed = HERE / "src/andyx/protocol"
    names = {path.name for path in committed.glob("*.py")}
    assert names == {path.name for path in (tmp_path / "protocol").glob("*.py")}
    for name in names:
        made = (tmp_path / "protocol" / name).read_text()
        assert (committed / name).read_text() == made, f"run clients/python/generate: {name}"


def test_every_table_that_the_client_names_is_generated():
    """Modules are imported on first use, so a missing one would otherwise fail only at run time."""
    package = HERE / "src/andyx"
    source = "".join(path.read_text() for path in package.rglob("*.py"))
    bodies = set(re.findall(r'"(\w+)"', source)) & set(vars(Body)) - {"NONE"}
    fields = re.findall(r'(?:\b(?:Table|Struct)\(\s*"|from andyx\.protocol\.)(\w+)', source)
    needed = {name for name in (*bodies, *fields) if name[0].isupper()}
    assert {"TopicCreate", "OffsetRange", "PartitionInfo"} <= needed
    missing = needed - {path.stem for path in (package / "protocol").glob("*.py")}
    assert not missing, "add them to clients/python/wire_types.txt"


def test_numbers_of_many_tables_are_those_of_the_generated_code():
    partitions = [
        frames.Table("PartitionInfo", {"partition": i, "main": i % 3, "main_epoch": 7})
        for i in range(9)
    ]
    partitions[4].fields["bytes"] = 2**40
    topic = frames.Table("TopicInfo", {"topic": "t", "partitions": partitions})
    frame = frames.write(1, "TopicReply", {"topics": [topic]})
    info = frames.Reply(bytes(frame[4:])).table.Topics(0)
    read = [info.Partitions(i) for i in range(9)]
    assert frames.numbers_of(info, 2, (2, 3, 4)) == [
        (one.Main(), one.MainEpoch(), one.Version()) for one in read
    ]
    assert frames.numbers_of(read[0], 5, (1,)) == []
