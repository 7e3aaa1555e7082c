"""The blocking face: plain calls, from any thread."""

import queue
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import ENVIRONMENT

import andyx
from andyx import blocking


def test_messages_go_and_come(server, topic):
    with blocking.connect(server.address) as client:
        client.admin.create_topic(topic, 2)
        with client.producer(topic) as producer:
            assert producer.send(b"0", key=b"k").offset == 0
            sent = [producer.send_nowait(b"%d" % i) for i in range(1, 1_000)]
            assert len({(one.result().partition, one.result().offset) for one in sent}) == 999
            assert len(producer.send_many([b"x"] * 1_000)) == 1_000
            with pytest.raises(andyx.NotStored, match="unknown_partition"):
                producer.send(b"", partition=5)
            with pytest.raises(andyx.NotStored, match="unknown_partition"):
                producer.send_nowait(b"", partition=5).result()
        options = {"start": "earliest", "mode": "nonresilient"}
        with client.subscribe(topic, "s", **options) as consumer:
            got = 0
            for message in consumer:
                consumer.acknowledge(message)
                got += 1
                if got == 1_500:
                    break
            while got < 2_000:
                batch = consumer.poll(5_000)
                consumer.acknowledge(batch)
                got += len(batch)
            consumer.flush_answers()
            assert not consumer.poll(0)
        assert client.admin.describe_subscription(topic, "s").lag_messages == 0
    assert not [one for one in threading.enumerate() if one.name == "andyx"]
    client.close()
    for call in (
        lambda: consumer.acknowledge(message),
        client.admin.list_topics,
        producer.flush,
        lambda: producer.send_nowait(b""),
    ):
        with pytest.raises(andyx.Closed):
            call()


def test_drain_with_room_does_not_wait_for_the_clients_thread(server, topic):
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        release = threading.Event()
        producer._thread.post(lambda: release.wait(30))
        with ThreadPoolExecutor(1) as pool:
            try:
                producer.send_nowait(b"x")
                pool.submit(producer.drain).result(10)
            finally:
                release.set()
        for _ in range(200):  # more than may wait for that thread
            producer.drain()
            producer.send_nowait(bytes(100_000))
    with pytest.raises(andyx.Closed):
        producer.drain()


def test_send_nowait_copies_its_key_and_headers(server, topic):
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        release = threading.Event()
        producer._thread.post(lambda: release.wait(30))
        key, headers = bytearray(b"first"), {"trace": b"first"}
        try:
            sent = producer.send_nowait(b"x", key, headers)
            key[:] = headers["trace"] = b"later"
        finally:
            release.set()
        sent.result()
        with client.subscribe(topic, "s", start="earliest") as consumer:
            message = consumer.receive(30_000)
            assert (message.key, dict(message.headers)) == (b"first", {"trace": b"first"})


def test_threads_may_share_a_producer(server, topic):
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        with ThreadPoolExecutor(8) as pool:
            sent = list(pool.map(producer.send, [b"x"] * 500))
        assert sorted(one.offset for one in sent) == list(range(500))


def test_an_iteration_ends_when_another_thread_closes_the_consumer(server, topic):
    with blocking.connect(server.address) as client:
        client.admin.create_topic(topic)
        consumer = client.subscribe(topic, "s")
        with ThreadPoolExecutor(1) as pool:
            taking = pool.submit(list, consumer)
            consumer.close()
            assert taking.result(10) == []


def test_without_a_server_nothing_is_left_behind():
    with pytest.raises(andyx.Unavailable, match="unreachable"):
        blocking.connect("127.0.0.1:1", connect_timeout_ms=200)
    assert not [one for one in threading.enumerate() if one.name == "andyx"]


def public(kind):
    """What a class has for programs, not for other classes of the package."""
    for name, member in vars(kind).items():
        text = getattr(member, "__doc__", "") or ""
        if not name.startswith("_") and not text.startswith("For internal use"):
            yield name


@pytest.mark.parametrize(
    "name", ["Admin", "Client", "Consumer", "Producer", "Scopes", "Sent", "Users"]
)
def test_names_are_those_of_the_asyncio_classes(name):
    inside = {"is_full", "is_key_ordered"}
    missing = set(public(getattr(andyx, name))) - set(dir(getattr(blocking, name)))
    assert missing - inside == set()


def test_callbacks_and_reading_are_there_without_asyncio(server, topic):
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        called = queue.SimpleQueue()
        for one in (b"0", b"1"):
            producer.send_nowait(one).add_done_callback(called.put)
        assert [called.get(timeout=10).result().offset for _ in range(2)] == [0, 1]
        refused = producer.send_nowait(b"", deliver_at_us=2**62)  # says the server
        refused.add_done_callback(called.put)
        assert called.get(timeout=10).exception().code == "bad_argument"
        refused.add_done_callback(called.put)
        assert called.get(timeout=10) is refused
        assert [one.payload for one in client.admin.messages(topic)] == [b"0", b"1"]
        following = client.admin.messages(topic, start=andyx.Start.offset(1), follow=True)
        assert next(following).payload == b"1"
        producer.send(b"2")
        assert next(following).payload == b"2"


FORGETFUL = """
import sys
from andyx import blocking
client = blocking.connect(sys.argv[1])
producer = client.producer(sys.argv[2], linger_ms=60_000)
for i in range(500):
    producer.send_nowait(b"%d" % i)
"""


def run_forgetful(server, topic, then=""):
    return subprocess.run(
        [sys.executable, "-c", FORGETFUL + then, server.address, topic, str(server.process.pid)],
        capture_output=True,
        env=ENVIRONMENT,
        text=True,
        timeout=30,
        check=True,
    ).stderr


def test_a_program_that_closes_nothing_loses_nothing(server, topic):
    told = run_forgetful(server, topic)
    with blocking.connect(server.address) as client:
        assert len(list(client.admin.messages(topic))) == 500
    assert "without closing its producer" in told and "stored" not in told


def test_at_the_end_of_a_program_it_is_told_what_is_lost(own_server, topic):
    then = "import os; os.kill(int(sys.argv[3]), 9); sys.modules['andyx.process'].EXIT_SECONDS = 1"
    told = run_forgetful(own_server, topic, then)
    own_server.process.expect_end(signal.SIGKILL)
    assert "500 messages may not be stored" in told
    assert "Traceback" not in told and "never retrieved" not in told


def test_threads_that_ask_while_the_client_is_closed_all_hear_of_it(server):
    def ask(client):
        while True:
            try:
                client.admin.list_topics()
            except andyx.Closed:
                return True

    for _ in range(8):
        client = blocking.connect(server.address)
        with ThreadPoolExecutor(8) as pool:
            asking = [pool.submit(ask, client) for _ in range(8)]
            client.admin.list_topics()
            client.close()
            assert all(one.result(10) for one in asking)


def test_after_a_message_that_is_impossible_the_others_go(server, topic):
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        with pytest.raises(TypeError, match="header"):
            producer.send_nowait(b"bad", headers={1: b"x"})
        with pytest.raises(andyx.NotStored, match="message_too_large"):
            producer.send_nowait(b"x" * 9_000_000)
        producer.send_nowait(b"good")
        producer.flush()
        assert [one.payload for one in client.admin.messages(topic)] == [b"good"]


def test_what_is_refused_later_is_raised_by_flush(server, topic):
    with blocking.connect(server.address) as client:
        producer = client.producer(topic, name="billing", instance="single")
        client.admin.delete_producer(topic, "billing")
        for _ in range(2):  # by the server, then by the client, which knows
            producer.send_nowait(b"x")
            with pytest.raises(andyx.NotStored, match="producer_fenced"):
                producer.flush()
        producer.close()
