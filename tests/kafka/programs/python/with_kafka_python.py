"""The commands of support/clients.py, with kafka-python."""

import sys
import threading

from kafka import KafkaConsumer, KafkaProducer


def produce(servers: str, topic: str) -> None:
    producer = KafkaProducer(bootstrap_servers=servers.split(","))
    sent = []
    for line in sys.stdin:
        key, value = line.split()
        sent.append((producer.send(topic, value.encode(), key.encode()), key, value))
    for future, key, value in sent:
        stored = future.get()
        print(stored.partition, stored.offset, key, value)
    producer.close()


def consume(servers: str, topic: str, group: str) -> None:
    consumer = KafkaConsumer(topic, bootstrap_servers=servers.split(","), group_id=group, auto_offset_reset="earliest")
    input_reader = threading.Thread(target=sys.stdin.read, daemon=True)
    input_reader.start()
    while input_reader.is_alive():
        for records in consumer.poll(timeout_ms=1000).values():
            for record in records:
                print(record.partition, record.offset, record.key.decode(), record.value.decode(), flush=True)
    consumer.close()


def transact(servers: str, topic: str) -> None:
    producer = KafkaProducer(bootstrap_servers=servers.split(","), transactional_id=topic)
    producer.init_transactions()
    producer.begin_transaction()
    producer.send(topic, b"value", b"key")
    producer.commit_transaction()


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["produce", *arguments]:
            produce(*arguments)
        case ["consume", *arguments]:
            consume(*arguments)
        case ["transact", *arguments]:
            transact(*arguments)
        case _:
            sys.exit(__doc__)
