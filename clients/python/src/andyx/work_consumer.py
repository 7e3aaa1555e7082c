"""The consumer under `Client.work`, whose streams are worker streams.

See "Claims and workers" in docs/protocol.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import time
from collections.abc import Callable, Sequence

from .cluster import Cluster
from .consumer import Consumer, ConsumerOptions
from .errors import Error, error
from .frames import Table
from .inbox import FINAL_KINDS, Answers, Inbox, JobNews, Received
from .offsets import Range, ranges_of
from .values import AnswerKind, SubscriptionType

_WAIT_FOR_TOPIC_SECONDS = 0.25
_IMPLIED_LOCK_LIMIT_MS = 5_000  # if the server specifies none
_LEAVE_SECONDS = 2

_log = logging.getLogger("andyx")


class WorkerInbox(Inbox):
    """Never hands out a job that is running, or whose acknowledgement is unconfirmed."""

    is_worker = True

    def add(self, received: Received) -> bool:
        """Returns false if all of these jobs are here already. Their credit is then returned."""
        self.jobs.regain(received.ranges)
        self.queue.append(received)
        running = [r for one in received.ranges for r in self.in_hand.common(*one)]
        finished = [r for one in received.ranges for r in self.answered.common(*one)]
        self.drops_answered = self.drops_answered or bool(finished)
        self._drop_unseen(running + finished)
        return bool(self.queue) and self.queue[-1] is received

    def _put(
        self,
        kind: AnswerKind,
        delay_ms: int,
        ranges: list[Range],
        reason: str = "",
        outputs: Sequence[Table] = (),
    ) -> None:
        super()._put(kind, delay_ms, ranges, reason, outputs)
        if kind in FINAL_KINDS:
            for first, last in ranges:
                self.answered.add(first, last)

    def answers_refused(self, answers: Answers) -> None:
        """Remembers the jobs whose acknowledgements are repeated in smaller requests."""
        super().answers_refused(answers)
        self._remember_answered()

    def answers_again(self, answers: Answers) -> None:
        """Remembers the jobs whose acknowledgements are repeated."""
        super().answers_again(answers)
        self._remember_answered()

    def stream_opened(self) -> None:
        """Only a delivery that is really dropped requires a new stream after a rejection."""
        super().stream_opened()
        self.drops_answered = False


class WorkConsumer(Consumer):
    """Waits out every outage, even at its start, and reports late responses only in the log."""

    _is_worker = True

    def __init__(self, cluster: Cluster, options: ConsumerOptions) -> None:
        super().__init__(cluster, options)
        self.on_news: Callable[[JobNews, int, list[int]], None] = lambda *_: None
        """Called with a partition and the offsets of running jobs that the news applies to."""
        # By partition: when the oldest extension since the last confirmation was due.
        self._unconfirmed_since: dict[int, float] = {}
        self._extended_at: dict[int, float] = {}  # likewise, for the latest extension

    # ---- For the worker ----

    def lock_limit_seconds(self, partition: int) -> float:
        """Returns how long a job may run without a confirmation of its lock."""
        return (self._inboxes[partition].lock_limit_ms or _IMPLIED_LOCK_LIMIT_MS) / 1000

    def extend_running(self, partition: int, offsets: list[int]) -> float:
        """Extends the jobs that are locked, and returns how long extensions have been unconfirmed.

        That time starts with an attempt, so a pause of this process does not count.
        """
        now = time.monotonic()
        locked = self._inboxes[partition].jobs.locked
        ranges = ranges_of([offset for offset in offsets if offset in locked])
        if not ranges:
            return 0
        self._extended_at[partition] = now
        if partition in self._streams:
            confirmed = functools.partial(self._locks_confirmed, partition, now)
            self._streams[partition].answer_apart(AnswerKind.EXTEND, ranges, confirmed)
        return now - self._unconfirmed_since.setdefault(partition, now)

    def _locks_confirmed(self, partition: int, sent_at: float) -> None:
        """A confirmation counts from its request, because it can have been delayed."""
        if sent_at >= self._extended_at.get(partition, 0):
            self._unconfirmed_since.pop(partition, None)
        elif partition in self._unconfirmed_since:
            self._unconfirmed_since[partition] = max(self._unconfirmed_since[partition], sent_at)

    def respond(
        self, kind: AnswerKind, partition: int, offset: int, delay_ms: int = 0, reason: str = ""
    ) -> None:
        """Queues the response to a job, unless the consumer has ended."""
        if self._ended is None:
            inbox = self._inboxes[partition]
            inbox.answer(kind, [(offset, offset)], delay_ms, reason)
            self.work_due(inbox)

    def drain(self, close_within_seconds: float) -> None:
        """Gives back the prefetched jobs and all that arrive later, and grants no more credit.

        `close` stops waiting for the server when this much time has passed from now.
        """
        self._close_by = time.monotonic() + close_within_seconds
        self._is_draining = True
        self._stream_opens = None
        for inbox in self._inboxes:
            self._give_back_unseen(inbox)

    # ---- Differences from a plain consumer ----

    def _new_inbox(self, partition: int) -> Inbox:
        return WorkerInbox(partition)

    def _adopt(self, kind: SubscriptionType, key_ordered: bool) -> None:
        super()._adopt(kind, key_ordered)
        for inbox in self._inboxes:
            inbox.key_ordered = False  # The server keeps the order, so a nack holds nothing back.

    def _is_overdue(self) -> bool:
        return False

    def _credit(self) -> tuple[int, int]:
        return (0, 0) if self._is_draining else super()._credit()

    def _can_wait_for_credit(self, inbox: Inbox) -> bool:
        return self._is_draining or super()._can_wait_for_credit(inbox)

    def _report_late_acknowledgements(self) -> None:
        pass

    async def _detach(self) -> None:
        """Also makes the mains forget the session.

        StreamClose can reach a main that has just been replaced, whose successor would then wait
        for the whole lock limit.
        """
        if self._ended is not None or time.monotonic() >= self._close_by:
            await super()._detach()
            return
        self._drop_streams()
        leaving = [self._leave(inbox.partition) for inbox in self._inboxes if inbox.lock_limit_ms]
        await asyncio.gather(super()._detach(), *leaving)

    async def _leave(self, partition: int) -> None:
        fields = {
            "topic_id": self._topic_id,
            "partition": partition,
            "subscription_id": self._subscription_id,
            "session": self._session,
            "leave": True,
        }
        with contextlib.suppress(TimeoutError, Error):
            async with asyncio.timeout(min(_LEAVE_SECONDS, self._close_by - time.monotonic())):
                await self._cluster.call("StreamOpen", fields, node=self._routes[partition].node)

    async def open(self) -> None:
        """Waits for a server and for the topic, and attaches. The partitions open afterwards."""
        logged = ""
        while True:
            try:
                await self._cluster.topic(self.topic)
                break
            except Error as reason:
                awaited = reason.code in ("unknown_topic", "connection_lost", "timed_out")
                if not (reason.retriable or awaited):
                    self._stop(reason)
                    return
                if reason.code != logged:
                    logged = reason.code
                    _log.warning("the worker is waiting for %s: %s", self.topic, reason.message)
            await asyncio.sleep(_WAIT_FOR_TOPIC_SECONDS)
        self._attach()

    def stream_opened(self, partition: int) -> None:
        """For internal use."""
        if not self._inboxes[partition].takes_claims:
            self._stop(
                error(
                    "subscription_conflict",
                    "the server did not accept the worker's session",
                    remedy="Check that the subscription is a queue, and that it has not reached "
                    "its limit of consumers.",
                )
            )
            return
        self._locks_confirmed(partition, self._streams[partition].requested_at)
        super().stream_opened(partition)

    def outputs_rejected(self, reason: Error) -> None:
        """For internal use."""
        super().outputs_rejected(reason)
        self._unreported = None

    def jobs_changed(self, news: JobNews, inbox: Inbox, offsets: list[int]) -> None:
        """For internal use."""
        super().jobs_changed(news, inbox, offsets)
        self.on_news(news, inbox.partition, offsets)
