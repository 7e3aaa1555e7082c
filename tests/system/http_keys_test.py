"""Keys over HTTP: lookups, conditional requests, long polls, and acknowledgements with outputs."""

import base64
import json
import select
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPMessage
from typing import Any, NamedTuple
from urllib.parse import quote

import pytest

from support.nodes import Cluster, Node, basic_auth
from support.waiting import PATIENCE_S, wait_for

MAX_WAITS = 400


class Reply(NamedTuple):
    status: int
    headers: HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def etag(self) -> str:
        return self.headers["ETag"]


def receive(connection: HTTPConnection) -> Reply:
    with closing(connection):
        response = connection.getresponse()
        return Reply(response.status, response.headers, response.read())


class Topic:
    """Sends requests below the short path of a topic. An underscore in a header's name stands for a hyphen."""

    def __init__(self, node: Node, name: str) -> None:
        self.node, self.name = node, name

    def create(self, partitions: int = 1) -> Topic:
        self.node.create_topic(self.name, partitions)
        self.node.cli("topic", "settings", self.name, "--set", "key-index=true")
        return self

    def send(self, method: str, path: str, body: Any = None, **headers: str) -> HTTPConnection:
        connection = HTTPConnection(self.node.http_address, timeout=2 * PATIENCE_S)
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(method, f"/api/v3/topics/{self.name}/{path}", data, named)
        return connection

    def __call__(self, method: str, path: str, body: Any = None, **headers: str) -> Reply:
        return receive(self.send(method, path, body, **headers))

    def payloads(self, path: str = "messages") -> list[str | None]:
        return [message["payload"] for message in self("GET", path).json["messages"]]


@pytest.fixture
def keys(node: Node, topic: str) -> Topic:
    return Topic(node, topic).create()


def test_a_key_is_written_read_and_deleted(keys: Topic) -> None:
    assert keys("GET", "keys/color").json["title"] == "unknown_key"
    written = keys("PUT", "keys/color", b"red", Andyx_Header_By="ann")
    assert (written.status, written.json["partition"], written.json["offset"]) == (200, 0, 0)
    found = keys("GET", "keys/color")
    assert (found.body, found.etag) == (b"red", written.etag)
    expected = {"Andyx-Offset": "0", "Andyx-Key": "color", "Andyx-Header-by": "ann", "Cache-Control": "no-store"}
    assert {name: found.headers[name] for name in expected} == expected
    head = keys("HEAD", "keys/color")
    assert (head.status, head.etag, head.headers["Content-Length"]) == (200, written.etag, "3")
    keys("PUT", "keys/color", b"")
    empty = keys("GET", "keys/color")
    assert (empty.status, empty.body) == (200, b"")
    deleted = keys("DELETE", "keys/color")
    assert deleted.json["offset"] == 2
    assert "ETag" not in deleted.headers
    assert keys("GET", "keys/color").status == 404
    assert keys.payloads("keys/color?history=0") == ["red", "", None]
    page = keys("GET", "keys/color?history=0&count=2").json
    assert keys.payloads(f"keys/color?history={page['next']}") == [None]
    assert keys.payloads("keys/color?history=3") == []


def test_a_key_is_any_bytes_and_a_value_can_be_large(node: Node, topic: str) -> None:
    keys = Topic(node, topic).create(3)
    full = Topic(node, f"default/default/default/{topic}")
    names = [b"a/b", b"\0", b"..", b".", b"a+b", b"a b", b"\xff\xfe", b"%2F", b"a\r\nb", b"delete", b"messages"]
    for name in names:
        assert keys("PUT", f"keys/{quote(name, safe='+')}", name).status == 200
    for name in names:
        assert full("GET", f"keys/{quote(name, safe='')}").body == name
    assert keys("GET", "keys/%FF%FE?history=0").json["messages"][0]["key_base64"] == "//4="
    assert full("DELETE", "keys/messages/delete").status == 404  # Its slash is not encoded.
    for method in ("PUT", "GET", "DELETE"):  # This is also the short path of a topic.
        assert "%2F" in keys(method, "keys/a/b").json["remedy"]
    long_path = f"/api/v3/tenants/{topic}/products/keys/components/a/topics/b"
    with closing(HTTPConnection(node.http_address, timeout=PATIENCE_S)) as connection:
        connection.request("PUT", long_path)
        assert connection.getresponse().status == 201
    assert [keys(method, "keys/a/b").status for method in ("PUT", "GET", "DELETE")] == [200, 200, 204]
    assert Topic(node, f"{topic}-missing")("DELETE", "keys/a/b").status == 204
    assert keys("PUT", "keys/a%2Fb", b"b", Content_Range="bytes 2-2/3").status == 400
    assert keys("GET", "keys/a%2Fb").body == b"a/b"
    assert keys("DELETE", "keys/delete").status == 200
    assert keys("PUT", "keys/large", b"x" * 500_000).status == 200
    assert keys("GET", "keys/large").body == b"x" * 500_000
    node.cli("topic", "settings", topic, "--set", "max-message-bytes=2000")
    assert keys("PUT", "keys/large", b"x" * 3_000).status == 413


def test_a_conditional_get_follows_rfc_9110(keys: Topic) -> None:
    old, new = (keys("PUT", "keys/k", value).etag for value in (b"old", b"new"))
    for header in (new, f"W/{new}", "*", f'"a,b", {new} ,{old}'):
        reply = keys("GET", "keys/k", If_None_Match=header)
        assert (reply.status, reply.etag, reply.headers["Cache-Control"]) == (304, new, "no-store")
    for header in (old, '"other"'):
        assert keys("GET", "keys/k", If_None_Match=header).body == b"new"
    assert [keys("GET", "keys/k", If_Match=header).status for header in (new, old, f"W/{new}")] == [200, 412, 412]
    assert keys("GET", "keys/absent", If_None_Match="*", If_Match=new).status == 404


def test_a_conditional_write_follows_rfc_9110(keys: Topic) -> None:
    def rejected_at(**headers: str) -> int | None:
        reply = keys("PUT", "keys/k", b"wrong", **headers)
        assert (reply.status, reply.json["title"], reply.json["stored"]) == (412, "condition_failed", "no")
        offset: int | None = reply.json["offset"]
        return offset

    assert rejected_at(If_Match="*") is None
    first = keys("PUT", "keys/k", b"0", If_None_Match="*").etag
    assert rejected_at(If_None_Match="*") == 0
    second = keys("PUT", "keys/k", b"1", If_Match=first).etag
    for header in (first, f"W/{second}", '"junk"', '"999999-1"', second.replace("-", "-0")):
        assert rejected_at(If_Match=header) == 1, header
    assert rejected_at(If_None_Match=f"W/{second}") == 1
    assert rejected_at(If_Match=second, If_None_Match="*") == 1
    third = keys("PUT", "keys/k", b"2", If_Match=f'"999999-1", {second}, {first}').etag
    assert keys("PUT", "keys/k", b"3", If_None_Match=first).status == 200
    assert keys("PUT", "keys/k", b"4", If_Match="*").status == 200
    assert keys("DELETE", "keys/k", If_Match=third).status == 412
    assert keys("DELETE", "keys/k", If_Match=keys("GET", "keys/k").etag).status == 200
    assert keys("PUT", "keys/k", b"6", If_None_Match="*").status == 200
    assert keys.payloads() == ["0", "1", "2", "3", "4", None, "6"]


def test_an_etag_of_a_deleted_topic_never_matches(keys: Topic) -> None:
    etag = keys("PUT", "keys/k", b"old").etag
    keys.node.http("DELETE", f"/api/v3/topics/{keys.name}")
    offset = keys.create()("PUT", "keys/k", b"new").json["offset"]
    assert offset > 0
    assert keys("GET", "keys/k", If_None_Match=etag).body == b"new"
    assert keys("PUT", "keys/k", b"wrong", If_Match=etag).json["offset"] == offset
    assert keys.payloads() == ["new"]


def test_a_write_ignores_the_conditions_that_do_not_apply_to_it(keys: Topic) -> None:
    date = "Thu, 01 Jan 1970 00:00:00 GMT"
    first = keys("PUT", "keys/k", b"1", If_Modified_Since=date, If_Range=date)
    assert first.status == 200
    statuses = [keys("PUT", "keys/k", b"2", If_Unmodified_Since=date, If_Match=first.etag).status for _ in range(2)]
    assert statuses == [200, 412]


def test_a_malformed_or_unsupported_condition_writes_nothing(keys: Topic) -> None:
    headers = [{"If_Match": value} for value in ("", ",", "0", '"1-0', '"', '*, "1-0"', '"a" "b"', 'w/"a"')]
    headers += [{"If_None_Match": "**"}, {"If_Unmodified_Since": "Fri, 01 Jan 2027 00:00:00 GMT"}, {"If": "(x)"}]
    for header in [*headers, {"Andyx_Key": "other"}]:
        assert [keys(method, "keys/k", **header).status for method in ("PUT", "DELETE")] == [400, 400], header
    assert keys("PUT", "keys/k?if_offset=3", b"v").status == 400
    message = {"key": "k", "payload": "v"}
    conditions: list[dict[str, Any]] = [{"if_offset": value} for value in (None, "3", -1, 0.5, 2**64 - 1, [0])]
    conditions += [{"if_absent": "yes"}, {"if_absent": True, "if_offset": 0}, {"if_ofset": 0}]
    for condition in conditions:
        assert keys("POST", "keys", [message | condition]).status == 400, condition
    assert keys("POST", "keys", [message], If_Match="*").status == 400
    assert keys("POST", "keys?if_end=0", [message]).status == 400
    assert keys("POST", "messages?format=json", [message | {"if_offset": 7}]).status == 400
    assert keys("PUT", "keys/k", b"v", Origin="https://other.example").status == 403
    assert keys.payloads() == []


def test_several_messages_are_stored_together_or_not_at_all(keys: Topic) -> None:
    first = [{"key": key, "payload": key, "headers": {key: "h"}, "if_absent": True} for key in "ab"]
    assert keys("POST", "keys", first).json["offset"] == 0
    assert [one["headers"] for one in keys("GET", "messages").json["messages"]] == [{"a": "h"}, {"b": "h"}]
    stale = keys("POST", "keys", [{"key": key, "payload": "wrong", "if_offset": 0} for key in "ab"])
    assert (stale.status, stale.json["index"], stale.json["offset"]) == (412, 1, 1)
    assert keys("POST", "keys?partition=0&if_end=1", [{"payload": "wrong"}]).json["offset"] == 2
    assert keys("POST", "keys?partition=0&if_end=2", [{"payload": "event"}]).json["offset"] == 2
    assert keys.payloads() == ["a", "b", "event"]


def test_a_repeated_write_is_recognized_before_its_condition(keys: Topic) -> None:
    keys.node.cli("topic", "settings", keys.name, "--set", "dedup-window-ms=600000")
    first, again = (keys("PUT", "keys/k", b"v", If_None_Match="*", Idempotency_Key="one") for _ in range(2))
    assert (again.status, again.json["duplicate"], again.etag) == (200, True, first.etag)


def test_a_topic_without_an_index_names_the_setting(node: Node, topic: str) -> None:
    plain = Topic(node, topic)
    assert plain("PUT", "keys/k", b"v").status == 200
    for reply in (plain("GET", "keys/k"), plain("GET", "keys/k?history=0"), plain("PUT", "keys/k", If_Match="*")):
        assert reply.status == 400
        assert "key-index" in reply.json["remedy"]


def test_a_long_poll_ends_with_a_change(keys: Topic) -> None:
    assert keys("GET", "keys/k?wait_ms=50").status == 404
    creation = keys.send("GET", "keys/k?wait_ms=60000")
    etag = keys("PUT", "keys/k", b"first").etag
    assert receive(creation).body == b"first"
    change = keys.send("GET", "keys/k?wait_ms=60000", If_None_Match=etag)
    # This outlasts one part of the divided wait.
    assert keys("GET", "keys/k?wait_ms=2200", If_None_Match=etag).status == 304
    etag = keys("PUT", "keys/k", b"second").etag
    assert receive(change).body == b"second"
    deletion = keys.send("GET", "keys/k?wait_ms=60000", If_None_Match=etag)
    keys("DELETE", "keys/k")
    assert receive(deletion).status == 404


def test_long_polls_are_bounded_and_end_with_their_connections(keys: Topic) -> None:
    with ExitStack() as stack:
        polls = [stack.enter_context(closing(keys.send("GET", "keys/k?wait_ms=60000"))) for _ in range(MAX_WAITS + 1)]
        (answered,), _, _ = select.select([poll.sock for poll in polls], [], [], PATIENCE_S)
        assert receive(next(poll for poll in polls if poll.sock is answered)).status == 429
        assert keys("PUT", "keys/other", b"v").status == 200
        assert keys("GET", "keys/other?wait_ms=60000").body == b"v"
    wait_for(lambda: keys("GET", "keys/k?wait_ms=200").status == 404, "the abandoned waits to end", seconds=30)


def test_reading_and_writing_need_their_permissions(start_node: Callable[..., Node], topic: str) -> None:
    keys = Topic(start_node("--require-auth"), topic).create()
    password = "a long enough password"
    for role in ("produce", "consume"):
        keys.node.cli("user", "create", role, f"--{role}", "default", stdin=password)
    writer, reader = basic_auth("produce", password), basic_auth("consume", password)
    assert keys("PUT", "keys/k", b"v", If_None_Match="*", **writer).status == 200
    assert keys("GET", "keys/k", **reader).body == b"v"
    for path in ("keys/k", "keys/k?history=0", "keys/k?wait_ms=100"):
        assert (keys("GET", path).status, keys("GET", path, **writer).status) == (401, 403)
    assert (keys("DELETE", "keys/k").status, keys("DELETE", "keys/k", **reader).status) == (401, 403)


def test_a_counter_loses_no_update_through_any_node(cluster: Cluster, topic: str) -> None:
    Topic(cluster[1], topic).create()("PUT", "keys/n", b"0")

    def increment(node: Node) -> None:
        keys = Topic(node, topic)

        def attempt() -> bool:
            found = keys("GET", "keys/n")
            written = keys("PUT", "keys/n", b"%d" % (int(found.body) + 1), If_Match=found.etag)
            assert written.status in {200, 412}, written.body
            return written.status == 200

        for _ in range(10):
            wait_for(attempt, pause_s=0)

    with ThreadPoolExecutor() as pool:
        list(pool.map(increment, cluster))
    assert Topic(cluster[2], topic).payloads("keys/n?history=0") == [str(n) for n in range(31)]


def test_an_acknowledgement_writes_its_outputs_once(keys: Topic) -> None:
    results = Topic(keys.node, f"{keys.name}-results").create()
    keys("PUT", "subscriptions/s", {"type": "queue"})
    keys("PUT", "keys/k", b"input")
    ids = [message["id"] for message in keys("POST", "subscriptions/s/take?wait_ms=30000").json["messages"]]
    large = b"\xff" * 200_000
    output = {"topic": results.name, "key": "k", "payload_base64": base64.b64encode(large).decode()}

    def answer(produce: Any, acknowledge: list[str] = ids) -> Reply:
        return keys("POST", "subscriptions/s/answers", {"produce": produce, "acknowledge": acknowledge})

    assert answer([output, output | {"topic": "missing"}]).json["title"] == "unknown_topic"
    for wrong in ([{"payload": "no topic"}], [output | {"if_absent": True}], "text", output | {"payload_base64": ""}):
        assert answer(wrong).status == 400
    assert [answer([output], others).status for others in ([], ids * 2)] == [400, 400]
    assert answer([output] * 6).status == 413
    assert answer([output]).json == {"confirmed": 1, "late": 0}
    assert answer([output]).json == {"confirmed": 0, "late": 1}
    found = results("GET", "keys/k")
    assert found.body == large
    assert results.node.partitions(results.name)[0]["committed_offset"] == 1


def test_a_request_that_would_be_misunderstood_gets_a_remedy(keys: Topic) -> None:
    keys("PUT", "keys/k", b"v")
    for reply, status, remedy in (
        (keys("POST", "messages", b"x", Andyx_Key="k", If_None_Match="*"), 400, "PUT TOPIC/keys/KEY"),
        (keys("POST", "messages", b"x", Andyx_Key="k", If_Match='"1-7"'), 400, "PUT TOPIC/keys/KEY"),
        (keys("PUT", "keys/k", b"x", Andyx_Ttl_Ms="1000"), 400, "retention"),
        (keys("DELETE", "keys/k", Andyx_Deliver_At="2020-01-01T00:00:00Z"), 400, "retention"),
        (keys("PUT", "keys/k", b"x", If_Match='"0"'), 412, "opaque"),
        (keys("PUT", "keys/k?if_offset=0", b"x"), 400, "If-Match"),
        (keys("POST", "keys", [{"key": "k", "payload": "x", "version": 0}]), 400, "if_offset or if_absent"),
    ):
        assert (reply.status, remedy in reply.json["remedy"]) == (status, True), reply.body
    assert keys.payloads() == ["v"]


def test_a_condition_on_a_key_creates_no_topic(node: Node, topic: str) -> None:
    plain = Topic(node, topic)
    assert plain("PUT", "keys/k", b"x", If_None_Match="*").json["title"] == "unknown_topic"
    assert plain("POST", "messages", b"v").json["offset"] == 0
    assert plain("POST", "messages", b"w", If_None_Match="*").json["offset"] == 1
