"""Runs librdkafka consumers that validate their positions first. A deadlocked one cannot be closed, hence this process.

Arguments: servers, topic, partitions, consumers. It prints "validating" when every consumer has asked
for the epochs, and exits when every consumer has read a record from each partition.
"""

import logging
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, TopicPartition


def main(servers: str, topic: str, partitions: int, consumers: int) -> None:
    validating = threading.Barrier(consumers, lambda: print("validating", flush=True))

    def consume(_: int) -> None:
        has_asked = threading.Event()

        def watch(line: logging.LogRecord) -> bool:
            if "querying broker for epoch" in line.getMessage():
                has_asked.set()
            return False

        logger = logging.Logger("consumer")
        logger.addFilter(watch)
        options = {"bootstrap.servers": servers, "group.id": "unused", "enable.auto.commit": False}
        consumer = Consumer({**options, "debug": "fetch", "logger": logger})
        consumer.assign([TopicPartition(topic, number, 0, leader_epoch=1) for number in range(partitions)])
        unread = set(range(partitions))
        has_reported = False
        while unread:
            unread -= {record.partition() for record in consumer.consume(partitions, 0.1) if not record.error()}
            if has_asked.is_set() and not has_reported:
                has_reported = True
                validating.wait()
        open_consumers.append(consumer)

    open_consumers: list[Consumer] = []
    with ThreadPoolExecutor(consumers) as pool:
        list(pool.map(consume, range(consumers)))
    os._exit(0)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], *map(int, sys.argv[3:]))
