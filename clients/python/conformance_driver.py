#!/usr/bin/env python3
"""The driver of this client for the conformance suite (clients/conformance/README.md)."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import pathlib
import sys
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "src"))

import andyx
from andyx import batch as batches
from andyx import frames
from andyx.batch import Extras
from andyx.values import Compression

Request = dict[str, Any]

MOST_LINE_BYTES = 1 << 30


def start_of(told: Any) -> Any:
    """A position, as a request has it."""
    if isinstance(told, dict):
        if "offset" in told:
            return andyx.Start.offset(told["offset"])
        return andyx.Start.time(told["time_us"])
    return told


def out_message(told: Request) -> andyx.OutMessage:
    """A message to be sent."""
    known = dict(told)
    for name in ("payload", "key", "message_id"):
        if known.get(name) is not None:
            known[name] = bytes.fromhex(known[name])
    known["headers"] = [(name, bytes.fromhex(value)) for name, value in told.get("headers") or ()]
    known.setdefault("payload", b"")
    if known.pop("tombstone", False):
        known["payload"] = andyx.NULL
    delay_ms = known.pop("delay_ms", 0)
    message = andyx.OutMessage(**known)
    return message.delayed(delay_ms) if delay_ms else message


def message_told(message: andyx.Message | andyx.Job) -> Request:
    """A message that was received."""
    told: Request = {
        "partition": message.partition,
        "offset": message.offset,
        "payload": message.payload.hex(),
        "headers": [[name, value.hex()] for name, value in message.headers],
        "time_us": message.time_us,
        "append_time_us": message.append_time_us,
    }
    if message.key is not None:
        told["key"] = message.key.hex()
    if message.first_delivered_us:
        told["redelivered"] = message.delivery_count - 1
    return told


def take_condition(told: Request) -> Request:
    """Removes the condition of a write, and returns it as keyword arguments."""
    names = ("if_offset", "if_absent", "if_present")
    return {name: told.pop(name) for name in names if name in told}


def entry_told(entry: andyx.KeyEntry) -> Request:
    """Describes the message of a key."""
    assert entry.message is not None
    return message_told(entry.message) | ({} if entry.exists else {"tombstone": True})


def written_told(written: andyx.KeyWritten) -> Request:
    """Describes the result of a write of keys."""
    return {name: getattr(written, name) for name in ("partition", "offset", "duplicate")}


def error_told(reason: andyx.Error) -> Request:
    """An error."""
    told = {"code": reason.code, "message": reason.message, "retriable": reason.retriable}
    if isinstance(reason, (andyx.NotStored, andyx.MaybeStored)):
        told["stored"] = reason.stored
    for name in ("offset", "index"):
        if getattr(reason, name) is not None:
            told[name] = getattr(reason, name)
    return told


def outcome_told(outcome: Any) -> Request:
    """What has become of a message that was sent."""
    if isinstance(outcome, andyx.Error):
        return {"error": error_told(outcome)}
    return {
        "partition": outcome.partition,
        "offset": outcome.offset,
        "duplicate": outcome.duplicate,
        "copies": outcome.copies,
    }


class Warnings(logging.Handler):
    """Collects the codes of the warnings that the client logs."""

    def __init__(self) -> None:
        super().__init__()
        self.codes: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        if hasattr(record, "code"):
            self.codes.append(record.code)
        else:
            print(record.getMessage(), file=sys.stderr)


class Work:
    """A call of `work` whose handlers wait until the scenario decides their outcomes."""

    def __init__(self, client: andyx.Client, options: Request) -> None:
        self.started = 0
        self.running: list[tuple[andyx.Job, asyncio.Queue[Request]]] = []
        self.stop = asyncio.Event()
        self.call = asyncio.create_task(client.work(handler=self.handle, stop=self.stop, **options))

    async def handle(self, job: andyx.Job) -> None:
        self.started += 1
        outcomes: asyncio.Queue[Request] = asyncio.Queue()
        self.running.append((job, outcomes))
        told = None
        while told is None:
            with contextlib.suppress(asyncio.CancelledError):
                told = await outcomes.get()
        text = told.get("text", "")
        if told["outcome"] == "fail":
            raise RuntimeError(text)
        if told["outcome"] == "retry":
            raise andyx.Retry(text, delay_ms=told.get("delay_ms", 0))
        if told["outcome"] == "reject":
            raise andyx.Reject(text)
        for one in told.get("outputs") or ():
            job.outputs.append(andyx.Output(one.pop("topic"), out_message(one)))

    def finish(self, request: Request) -> None:
        for job, outcomes in self.running:
            if (job.partition, job.offset) == (request.get("partition", 0), request["offset"]):
                self.running.remove((job, outcomes))
                outcomes.put_nowait(request)
                return
        raise andyx.Error("bad_argument", "the job is not running")

    async def end(self) -> None:
        self.stop.set()
        while self.running or not self.call.done():
            while self.running:
                self.running.pop()[1].put_nowait({"outcome": "fail", "text": "the input has ended"})
            await asyncio.wait({self.call}, timeout=0.05)
        self.call.exception()


class Driver:
    """One method for each request."""

    def __init__(self) -> None:
        self.named: dict[str, Any] = {}
        self.sent: dict[str, list[Any]] = {}
        self.warnings = Warnings()
        logging.getLogger("andyx").addHandler(self.warnings)

    async def answer(self, request: Request) -> Request:
        """The line that answers one."""
        act = getattr(self, "do_" + request.pop("do"), None)
        if act is None:
            return {"error": {"code": "lacks", "message": "", "retriable": False}}
        on = request.pop("on", None)
        try:
            told = await (act(request) if on is None else act(self.named[on], on, request))
            return {"ok": told or {}}
        except andyx.Error as reason:
            return {"error": error_told(reason)}

    async def do_hello(self, request: Request) -> Request:
        return {"client": "python", "version": andyx.__version__, "lacks": []}

    async def do_connect(self, request: Request) -> None:
        options = dict(request.get("options") or {})
        tls = {
            "ca_file": options.pop("tls_ca", ""),
            "certificate_file": options.pop("tls_certificate", ""),
            "key_file": options.pop("tls_key", ""),
        }
        if any(tls.values()):
            options["tls"] = andyx.Tls(**tls)
        self.named[request["as"]] = await andyx.connect(**options)

    async def do_warnings(self, client: Any, on: str, request: Request) -> Request:
        return {"warnings": self.warnings.codes}

    async def do_close(self, part: Any, on: str, request: Request) -> None:
        await part.close()

    # ---- Administration ----

    async def do_create_topic(self, client: Any, on: str, request: Request) -> Request:
        return self.topic_told(await client.admin.create_topic(**request))

    async def do_alter_topic(self, client: Any, on: str, request: Request) -> Request:
        return self.topic_told(await client.admin.alter_topic(**request))

    def topic_told(self, info: andyx.TopicInfo) -> Request:
        return {"topic": info.topic, "partitions": len(info.partitions)}

    async def do_delete_topic(self, client: Any, on: str, request: Request) -> None:
        await client.admin.delete_topic(**request)

    async def do_list_topics(self, client: Any, on: str, request: Request) -> Request:
        return {"topics": [one.topic for one in await client.admin.list_topics(**request)]}

    async def do_describe_topic(self, client: Any, on: str, request: Request) -> Request:
        info = await client.admin.describe_topic(**request)
        names = ("partition", "main", "start_offset", "committed_offset")
        partitions = [{name: getattr(one, name) for name in names} for one in info.partitions]
        return {"topic": info.topic, "partitions": partitions}

    async def do_cancel_message(self, client: Any, on: str, request: Request) -> None:
        await client.admin.cancel_message(**request)

    async def do_create_subscription(self, client: Any, on: str, request: Request) -> None:
        if "start" in request:
            request["start"] = start_of(request["start"])
        request["key"] = request.pop("filter_key", None)
        await client.admin.create_subscription(**request)

    async def do_alter_subscription(self, client: Any, on: str, request: Request) -> None:
        request["key"] = request.pop("filter_key", None)
        await client.admin.alter_subscription(**request)

    async def do_pause_subscription(self, client: Any, on: str, request: Request) -> None:
        await client.admin.pause_subscription(**request)

    async def do_resume_subscription(self, client: Any, on: str, request: Request) -> None:
        await client.admin.resume_subscription(**request)

    async def do_delete_subscription(self, client: Any, on: str, request: Request) -> None:
        await client.admin.delete_subscription(**request)

    async def do_list_subscriptions(self, client: Any, on: str, request: Request) -> Request:
        found = await client.admin.list_subscriptions(**request)
        return {"subscriptions": [one.name for one in found]}

    async def do_describe_subscription(self, client: Any, on: str, request: Request) -> Request:
        info = await client.admin.describe_subscription(**request)
        names = ("partition", "floor", "lag_messages")
        counts = ("dead_lettered", "filtered", "ttl_expired", "cancelled")
        pause = ("paused_at_unconfirmed_acks", "paused_by_own_limit")
        return {
            "type": info.type.word,
            "mode": info.mode.word,
            "key_ordered": info.key_ordered,
            "ack_timeout_ms": info.ack_timeout_ms,
            "max_deliveries": info.max_deliveries,
            "backoff_ms": info.backoff_ms,
            "max_backoff_ms": info.max_backoff_ms,
            "where": info.where,
            "filter_key": info.key,
            "delete_after_idle_ms": info.delete_after_idle_ms,
            "max_unconfirmed_acks": info.max_unconfirmed_acks,
            "max_rate": info.max_rate,
            "max_age_ms": info.max_age_ms,
            "dead_letter_expired": info.dead_letter_expired,
            "paused": info.paused,
            "paused_until_us": info.paused_until_us,
            "lag_messages": info.lag_messages,
            "consumers": [one.name for one in info.consumers],
            "partitions": [
                {name: getattr(one, name) for name in names + counts + pause}
                for one in info.partitions
            ],
        }

    async def do_reset_subscription(self, client: Any, on: str, request: Request) -> None:
        request["to"] = start_of(request["to"])
        await client.admin.reset_subscription(**request)

    async def do_lookup_offset(self, client: Any, on: str, request: Request) -> Request:
        request["at"] = start_of(request["at"])
        info = await client.admin.lookup_offset(**request)
        return dict(vars(info))

    async def do_read(self, client: Any, on: str, request: Request) -> Request:
        found = await client.admin.read(**request)
        messages = [message_told(message) for message in found.messages]
        return {"messages": messages, "next_offset": found.next_offset}

    # ---- Producing ----

    async def do_producer(self, client: Any, on: str, request: Request) -> None:
        self.named[request["as"]] = await client.producer(**request["options"])
        self.sent[request["as"]] = []

    async def do_send(self, producer: Any, on: str, request: Request) -> Request | None:
        sent: list[Any] = []
        for told in request["messages"]:
            delay_ms = told.pop("delay_ms", 0)
            try:
                await producer.drain()
                sent.append(producer.send_nowait(**out_message(told)._asdict(), delay_ms=delay_ms))
            except andyx.Error as reason:
                sent.append(reason)
        if not request.get("wait", True):
            self.sent[on] += sent
            return None
        return await self.outcomes(sent)

    async def do_results(self, producer: Any, on: str, request: Request) -> Request:
        sent, self.sent[on] = self.sent[on], []
        return await self.outcomes(sent)

    async def outcomes(self, sent: list[Any]) -> Request:
        results = []
        for one in sent:
            try:
                results.append(outcome_told(one if isinstance(one, andyx.Error) else await one))
            except andyx.Error as reason:
                results.append(outcome_told(reason))
        return {"results": results}

    async def do_flush(self, producer: Any, on: str, request: Request) -> None:
        await producer.flush()

    # ---- Consuming ----

    async def do_subscribe(self, client: Any, on: str, request: Request) -> None:
        options = dict(request["options"])
        if "start" in options:
            options["start"] = start_of(options["start"])
        self.named[request["as"]] = await client.subscribe(**options)

    async def do_receive(self, consumer: Any, on: str, request: Request) -> Request:
        loop = asyncio.get_running_loop()
        deadline = loop.time() + request["within_ms"] / 1000
        messages = []
        while len(messages) < request["count"]:
            left_ms = (deadline - loop.time()) * 1000
            message = await consumer.receive(max(left_ms, 0))
            if message is not None:
                messages.append(message_told(message))
            elif left_ms <= 0:
                break
        return {"messages": messages}

    async def do_answer(self, consumer: Any, on: str, request: Request) -> None:
        delay_ms, reason = request.get("delay_ms", 0), request.get("reason", "")
        for partition, first, last in request["messages"]:
            consumer.answer(request["kind"], partition, first, last, delay_ms, reason)

    async def do_acknowledge(self, consumer: Any, on: str, request: Request) -> None:
        outputs = [andyx.Output(one.pop("topic"), out_message(one)) for one in request["outputs"]]
        message = andyx.Message.of(request.get("partition", 0), request["offset"], b"")
        await consumer.acknowledge_with_outputs(message, outputs)

    async def do_flush_answers(self, consumer: Any, on: str, request: Request) -> None:
        await consumer.flush_answers()

    async def do_assigned(self, consumer: Any, on: str, request: Request) -> Request:
        return {"partitions": consumer.assigned}

    # ---- Workers ----

    async def do_work_start(self, client: Any, on: str, request: Request) -> None:
        self.named[request["as"]] = Work(client, request["options"])

    async def do_work_status(self, work: Work, on: str, request: Request) -> Request:
        jobs = sorted((job for job, _ in work.running), key=lambda job: (job.partition, job.offset))
        running = [message_told(job) | {"cancelled": job.cancelled.is_set()} for job in jobs]
        return {"started": work.started, "running": running}

    async def do_work_finish(self, work: Work, on: str, request: Request) -> None:
        work.finish(request)

    async def do_work_stop(self, work: Work, on: str, request: Request) -> None:
        work.stop.set()

    async def do_work_wait(self, work: Work, on: str, request: Request) -> None:
        await work.call

    # ---- Dead letters ----

    async def do_list_dead_letters(self, client: Any, on: str, request: Request) -> Request:
        names = ("subscription", "reason", "source_partition", "source_offset", "deliveries")
        messages = [
            message_told(letter.message) | {name: getattr(letter, name) for name in names}
            async for letter in client.dead_letters(request.pop("topic")).list(**request)
        ]
        return {"messages": messages}

    async def do_redrive_dead_letters(self, client: Any, on: str, request: Request) -> Request:
        return {"count": await client.dead_letters(request.pop("topic")).redrive(**request)}

    async def do_discard_dead_letters(self, client: Any, on: str, request: Request) -> Request:
        return {"count": await client.dead_letters(request.pop("topic")).discard(**request)}

    # ---- Keys ----

    async def do_key_get(self, client: Any, on: str, request: Request) -> Request:
        entry = await client.keys(request["topic"]).get(bytes.fromhex(request["key"]))
        return {"message": entry_told(entry)}

    async def do_key_put(self, client: Any, on: str, request: Request) -> Request:
        keys, condition = client.keys(request.pop("topic")), take_condition(request)
        one = out_message(request)
        return written_told(await keys.put(one.key, one.payload, one.headers, **condition))

    async def do_key_delete(self, client: Any, on: str, request: Request) -> Request:
        keys, key = client.keys(request["topic"]), bytes.fromhex(request["key"])
        return written_told(await keys.delete(key, **take_condition(request)))

    async def do_key_write(self, client: Any, on: str, request: Request) -> Request:
        keys, messages = client.keys(request.pop("topic")), []
        for one in request.pop("messages"):
            condition = take_condition(one)
            messages.append(andyx.KeyWrite(out_message(one), **condition))
        return written_told(await keys.write(messages, **request))

    async def do_key_history(self, client: Any, on: str, request: Request) -> Request:
        keys, key = client.keys(request["topic"]), bytes.fromhex(request["key"])
        found = keys.history(key, request.get("from", 0))
        return {"messages": [entry_told(entry) async for entry in found]}

    async def do_key_watch(self, client: Any, on: str, request: Request) -> None:
        keys = client.keys(request["topic"])
        self.named[request["as"]] = keys.watch(bytes.fromhex(request["key"]))

    async def do_key_next(self, watch: Any, on: str, request: Request) -> Request:
        entry = await watch.next(request["timeout_ms"])
        if entry is None or not entry.exists:
            return {"changed": entry is not None}
        return {"changed": True, "message": entry_told(entry)}

    async def do_key_update(self, client: Any, on: str, request: Request) -> None:
        keys, key = client.keys(request["topic"]), bytes.fromhex(request["key"])

        async def work() -> None:
            for _ in range(request["times"]):
                await keys.update(key, lambda current: b"%d" % (int(current.value or 0) + 1))

        await asyncio.gather(*[work() for _ in range(request["workers"])])

    # ---- Bytes ----

    async def do_partition_of(self, request: Request) -> Request:
        key = bytes.fromhex(request["key"])
        return {"partition": andyx.partition_of(key, request["partitions"])}

    async def do_encode_batch(self, request: Request) -> Request:
        messages = [out_message(one) for one in request["messages"]]
        extras = {}
        for i, one in enumerate(messages):
            extras[i] = Extras(
                one.key,
                0 if one.key is None else batches.hash_key(one.key),
                batches.encode_headers(list(one.headers or ())),
                one.time_us,
                one.deliver_at_us,
                batches.hash_message_id(one.message_id) if one.message_id else 0,
            )
        compression = Compression.of(request.get("compression", "none"))
        made = batches.encode([one.payload for one in messages], extras, 0, compression)
        names = ("producer_id", "producer_epoch", "sequence")
        batches.stamp(made, *[request.get(name, 0) for name in names])
        return {"batch": made.hex()}

    async def do_decode_batch(self, request: Request) -> Request:
        columns = batches.Columns()
        for batch in batches.read_run(memoryview(bytes.fromhex(request["batch"]))):
            batch.read(columns, 0, 2**64 - 1)
        messages = andyx.MessageBatch(0, columns)
        return {"messages": [message_told(message) for message in messages]}

    async def do_decode_frame(self, request: Request) -> Request:
        reply = frames.Reply(bytes.fromhex(request["frame"])[4:])
        told = {"correlation_id": reply.correlation_id, "body": reply.body}
        return told | frame_told(reply)


def frame_told(reply: frames.Reply) -> Request:
    """What some bodies say."""
    table = reply.table
    if reply.body == "ErrorReply":
        reason = frames.error_of(table)
        names = ("code", "message", "stored", "retriable", "retry_after_ms", "node")
        told = {name: getattr(reason, name) for name in names}
        return {**told, "duplicates": [list(one) for one in reason.duplicates]}
    if reply.body == "HelloReply":
        return {
            "version": table.Version(),
            "cluster_id": (table.ClusterId() or b"").decode(),
            "node_id": table.NodeId(),
            "max_frame_bytes": table.MaxFrameBytes(),
        }
    if reply.body == "Deliver":
        redeliveries = [table.Redeliveries(i) for i in range(table.RedeliveriesLength())]
        return {
            "stream": table.Stream(),
            "ranges": [list(one) for one in reply.structs(1, frames.RANGE)],
            "taken_back": [list(one) for one in reply.structs(5, frames.RANGE)],
            "redeliveries": [[one.Offset(), one.Count()] for one in redeliveries],
            "charged_bytes": table.ChargedBytes(),
        }
    if reply.body == "Assigned":
        count = table.PartitionsLength()
        return {
            "subscription_id": table.SubscriptionId(),
            "attach_epoch": table.AttachEpoch(),
            "partitions": [table.Partitions(i) for i in range(count)],
            "partition_epochs": [table.PartitionEpochs(i) for i in range(count)],
        }
    if reply.body == "ProduceReply":
        return {
            "base_offset": table.BaseOffset(),
            "duplicate": table.Duplicate(),
            "copies": table.Copies(),
            "main_epoch": table.MainEpoch(),
        }
    return {}


async def main() -> None:
    """Answers each line; ends with the input."""
    loop = asyncio.get_running_loop()
    lines = asyncio.StreamReader(limit=MOST_LINE_BYTES)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    driver = Driver()
    while line := await lines.readline():
        answer = await driver.answer(json.loads(line))
        print(json.dumps(answer), flush=True)
    await asyncio.gather(*[one.end() for one in driver.named.values() if isinstance(one, Work)])
    for part in driver.named.values():
        if isinstance(part, andyx.Client):
            await part.close()


if __name__ == "__main__":
    asyncio.run(main())
