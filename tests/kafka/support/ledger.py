"""Feeds numbered records to a producer, and checks what comes out of a consumer."""

from collections import Counter

from support.clients import Process, Record

KEYS = 31
RECORDS_SHOWN = 6


def key_of(number: int) -> str:
    return f"key-{number % KEYS}"


class Ledger:
    """The value of each record is its number."""

    def __init__(self) -> None:
        self.sent = 0

    def send(self, producer: Process, count: int) -> None:
        producer.write("".join(f"{key_of(number)} {number}\n" for number in range(self.sent, self.sent + count)))
        self.sent += count

    def check(self, acknowledged: list[Record], consumed: list[Record]) -> dict[int, int]:
        """Checks that every record was consumed once and in order, and returns the end offset of each partition."""
        times = Counter(int(record.value) for record in consumed)
        assert [number for number in range(self.sent) if number not in times] == [], "lost"
        repeated = sorted((each for each in set(consumed) if times[int(each.value)] > 1), key=lambda r: int(r.value))
        copies = Counter(record.value for record in repeated)
        duplicated = [record for record in repeated if copies[record.value] > 1]
        assert not duplicated, f"{len(duplicated)} records are duplicates in the log: {duplicated[:RECORDS_SHOWN]}"
        assert not repeated, f"{len(repeated)} records were reread: {repeated[:RECORDS_SHOWN]}"
        assert len(consumed) == self.sent
        assert [record for record in consumed if record.key != key_of(int(record.value))] == [], "wrong key"
        assert set(acknowledged) - set(consumed) == set(), "acknowledged at another offset"
        ends = Counter(record.partition for record in consumed)
        for partition, end in ends.items():
            records = [record for record in consumed if record.partition == partition]
            assert [record.offset for record in records] == list(range(end))
            assert records == sorted(records, key=lambda record: int(record.value)), "out of order"
        return dict(ends)
