"""The window of a producer: alone with a simulated server, and in drain()."""

import asyncio
import os
import signal
from collections import deque

from conftest import Server, condition, connect, coroutine

from andyx.send_window import SendWindow

BATCH = 64 * 1024


def keep_busy(window, begin, span, each, far):
    """Sends all it may to a server that stores a batch in `each`, whose answers travel for `far`.

    Of the second half of `span`: how busy the server was, and the longest wait.
    """
    flights, waits = deque(), []
    now = stored = begin
    while now < begin + span or flights:
        while now < begin + span and window.has_room and len(flights) < 512:
            flights.append(window.sealed(0, BATCH, now))
        first = flights.popleft()
        stored = max(stored, first.sealed_at) + each
        now = stored + far
        window.answered(first, True, now)
        if span / 2 <= now - begin < span:
            waits.append(now - first.sealed_at)
    return 2 * each * len(waits) / span, max(waits)


def test_a_changing_server_is_kept_busy_and_waits_are_short():
    window = SendWindow(BATCH)
    for begin, span, each, far, most in [
        (0, 0.04, 0.0001, 0.001, 0.03),  # a burst
        (60, 30, 0.003, 0.001, 0.04),
        (120, 30, 0.001, 0.05, 0.25),
        (180, 30, 0.0005, 0.001, 0.03),
    ]:
        busy, longest = keep_busy(window, begin, span, each, far)
        assert busy > 0.95 and longest < most, begin


def test_a_new_producer_reaches_the_servers_rate_within_seconds_at_every_round_trip() -> None:
    for far in 0.001, 0.06, 0.2:
        window = SendWindow(BATCH)
        busy, _ = keep_busy(window, 0, 5, 0.0013, far)
        assert busy > 0.8, far
        assert window.is_distant == (far > 0.001)


def test_producers_that_share_a_server_do_not_drive_each_others_waiting_up():
    windows, queue, now, longest = [], deque(), 0.0, 0.0
    while now < 40:
        if len(windows) <= min(now / 0.7, 15):
            windows.append(SendWindow(BATCH))
        for window in windows:
            while window.has_room:
                queue.append((window, window.sealed(0, BATCH, now)))
        synced = min(len(queue), 16)
        now += 0.0002 + 0.00016 * synced
        for window, flight in (queue.popleft() for _ in range(synced)):
            window.answered(flight, True, now)
            if now > 30:
                longest = max(longest, now - flight.sealed_at)
    assert longest < 0.04


def test_a_partition_that_is_away_takes_no_room_from_the_others():
    window = SendWindow(BATCH)
    stuck = window.sealed(0, 16 * BATCH, 0)
    window.tick(0.05)
    assert not window.has_room
    window.tick(0.1)
    assert not window.has_room  # the server may be busy
    window.answered(window.sealed(1, 1, 0.1), True, 0.101)
    window.sealed(0, 16 * BATCH, 0.101)
    assert window.has_room
    window.answered(stuck, False, 1)  # which gives no room a second time, nor a rate
    window.sealed(1, 4 * BATCH, 1)
    assert not window.has_room


def test_a_busy_server_is_waited_for_longer_than_a_lost_one():
    window = SendWindow(BATCH)
    window.sealed(0, 16 * BATCH, 0)
    window.tick(1)
    assert not window.has_room
    window.main_is_away(1)
    window.tick(1)
    assert window.has_room


def test_a_producer_that_comes_to_a_long_queue_does_not_triple_it():
    window = SendWindow(0)
    window.answered(window.sealed(0, 1_000_000, 0), True, 1)
    window.sealed(0, 1_200_000, 1)
    assert not window.has_room


def test_small_batches_of_many_partitions_have_room():
    window = SendWindow(BATCH)
    for partition in range(1_000):
        window.sealed(partition, BATCH // 4, 0)
    assert window.has_room


@coroutine
async def test_drain_waits_for_the_window_but_not_for_a_server_that_is_away(own_server, topic):
    async with connect(own_server) as client, client.producer(topic, linger_ms=60_000) as producer:
        own_server.kill()
        producer.send_nowait(bytes(8 * BATCH))
        producer.send_nowait(b"is not held back")
        cancelled, waiting = (asyncio.ensure_future(producer.drain()) for _ in range(2))
        await asyncio.sleep(0)
        held = not waiting.done()
        cancelled.cancel()
        await waiting
        own_server.start()
    assert held and producer.stats.messages_acked == 2


@coroutine
async def test_a_batch_for_a_distant_server_grows_until_it_can_be_sent(own_server: Server) -> None:
    async with (
        connect(own_server) as client,
        client.producer("t", max_in_flight_batches=1) as producer,
    ):
        own_server.process.send_signal(signal.SIGSTOP)
        await asyncio.to_thread(os.waitpid, own_server.process.pid, os.WUNTRACED)
        producer.send_nowait(bytes(BATCH))
        await asyncio.sleep(0.06)  # the round trip
        own_server.process.send_signal(signal.SIGCONT)
        await producer.flush()
        for _ in range(1 + 16 + 3):
            producer.send_nowait(bytes(BATCH))
        await condition(lambda: producer.stats.messages_acked == 21)
        assert producer.stats.batches_acked == 4
