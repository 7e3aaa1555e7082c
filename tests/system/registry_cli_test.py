"""The schema commands of andyx-cli, and its options --decode and --encode."""

import base64
import http.server
import json
import threading
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import andyx
import pytest

from support.nodes import Node
from support.registry import Registry, framed, record
from support.waiting import wait_for

pytestmark = pytest.mark.basic

ORDER = record(item="string", total="int")
BOOK = {"item": "book", "total": 3}
BOOK_BYTES = b"\x08book\x06"
PROTO = 'syntax = "proto3";\n// Größe\nmessage First { int32 a = 1; }\nmessage Second { string b = 1; }\n'


def lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines()]


def decoded(node: Node, topic: str) -> list[Any]:
    return lines(node.cli("read", topic, "--decode", "--print", "json"))


def failure(node: Node, status: int, *words: str | Path, stdin: str = "") -> str:
    result = node.try_cli(*words, stdin=stdin)
    assert result.returncode == status, result.stderr
    return result.stdout + result.stderr


def send(node: Node, topic: str, payload: bytes, **more: Any) -> None:
    line = json.dumps({"payload_base64": base64.b64encode(payload).decode(), **more})
    node.cli("produce", topic, "--input", "json", stdin=line)


def new_namespace(node: Node) -> str:
    tenant = f"t{uuid.uuid4().hex[:8]}"
    for kind, path in [("tenant", tenant), ("product", f"{tenant}/p"), ("component", f"{tenant}/p/c")]:
        node.cli(kind, "create", path)
    return f"{tenant}/p/c"


def test_a_subject_is_created_checked_and_deleted(node: Node, topic: str, tmp_path: Path) -> None:
    subject, file = f"{topic}/a b+%?\u202e", tmp_path / "order.avsc"
    file.write_text(json.dumps(ORDER))
    created = node.cli_json("schema", "create", subject, "--file", file)
    assert list(created) == ["subject", "version", "id", "guid", "type", "schema"]
    assert (created["subject"], created["type"], json.loads(created["schema"])) == (subject, "avro", ORDER)
    assert node.cli_json("schema", "describe", subject, "--schema-version", "1") == created
    assert node.cli_json("schema", "describe", "--id", str(created["id"]))["guid"] == created["guid"]
    assert [each["id"] for each in node.cli_json("schema", "list", topic)["subjects"]] == [created["id"]]
    assert "\\u202e" in node.cli("schema", "list")
    assert node.cli_json("schema", "check", subject, "--file", file)["compatible"]

    file.write_text(json.dumps(record(item="string", total="string")))
    assert "total" in failure(node, 3, "schema", "check", subject, "--file", file)
    assert "schema_conflict" in failure(node, 3, "schema", "create", subject, "--file", file)
    file.write_text("{")
    assert "bad_argument" in failure(node, 3, "schema", "create", subject, "--file", file)

    assert "schema_conflict" in failure(node, 3, "schema", "delete", subject, "--permanent")
    assert node.cli_json("schema", "delete", subject, "--schema-version", "1")["versions"] == [1]
    assert node.cli_json("schema", "list", topic, "--deleted")["subjects"][0]["deleted"]
    assert "unknown_schema" in failure(node, 3, "schema", "describe", subject)
    node.cli("schema", "delete", subject, "--permanent", "--yes")
    assert not node.cli("schema", "list", topic, "--deleted", "--names")


def test_settings_can_be_changed_together_with_a_lock(node: Node, topic: str) -> None:
    def settings(*words: str) -> tuple[str, str]:
        shown = node.cli_json("schema", "settings", topic, *words)
        return shown["compatibility"], shown["mode"]

    assert settings("--set", "mode=READONLY", "--set", "compatibility=full") == ("FULL", "READONLY")
    failure(node, 1, "schema", "settings", topic, "--set", "mode=READWRITE", "--set", "compatibility=SOME")
    failure(node, 1, "schema", "settings", "", "--set", "mode=READONLY")
    assert settings() == ("FULL", "READONLY")
    assert settings("--set", "compatibility=", "--set", "mode=") == ("BACKWARD", "READWRITE")


def test_a_protobuf_file_is_the_same_in_every_encoding(node: Node, topic: str, tmp_path: Path) -> None:
    file = tmp_path / "two.proto"
    for encoding, newline in [("utf-16", "\r\n"), ("utf-8-sig", "\r\n"), ("utf-16-be", "\n"), ("utf-8", "\n")]:
        file.write_text(PROTO, encoding, newline=newline)
        assert node.cli_json("schema", "create", f"{topic}-value", "--file", file)["version"] == 1
    node.cli("produce", topic, '{"a":1}', "--encode")
    node.cli("produce", topic, '{"b":"x"}', "--encode", "--message", "Second")
    assert lines(node.cli("read", topic, "--decode")) == [{"a": 1}, {"b": "x"}]


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("lines", json.dumps(BOOK) + "\r\n\r\n"),
        ("jsonl", json.dumps(BOOK)),
        ("file", "\ufeff" + json.dumps(BOOK, indent=2)),
        ("null-separated", json.dumps(BOOK) + "\0"),
        ("tsv", "k\t" + json.dumps(BOOK)),
        ("json", json.dumps({"payload": BOOK})),
        ("csv --number-columns total", "item,total\nbook,3\n"),
        ("csv", "item,total\nbook,3\n"),
    ],
    ids=range(8),
)
def test_every_input_format_is_encoded(node: Node, topic: str, options: str, text: str) -> None:
    schema_id = Registry(node).register(f"{topic}-value", ORDER)
    node.cli("produce", topic, "--encode", "--input", *options.split(), stdin=text)
    node.cli("produce", topic, "--encode", "--tombstone", "--key", "k")
    message, tombstone = decoded(node, topic)
    assert message["decoded"] == BOOK
    assert message["schema"] == {"id": schema_id, "subject": f"{topic}-value", "version": 1}
    assert tombstone["payload"] is None
    assert not {"decoded", "decode_error"} & set(tombstone)


def test_nothing_is_sent_from_a_file_with_an_invalid_line(node: Node, topic: str, tmp_path: Path) -> None:
    node.create_topic(topic)
    file = tmp_path / "orders"
    file.write_text(json.dumps(BOOK) + '\n{"item":"pen","total":"many"}\n')
    assert "unknown_schema" in failure(node, 3, "produce", topic, "--encode", "--file", file)
    Registry(node).register(f"{topic}-value", ORDER)
    assert "total" in failure(node, 1, "produce", topic, "--encode", "--file", file).partition("line 2")[2]
    assert not node.cli("read", topic)


def test_searches_and_consumers_decode_in_the_namespace_of_the_topic(node: Node) -> None:
    namespace = new_namespace(node)
    topic = f"{namespace}/orders"
    Registry(node, namespace).register("order", ORDER)
    options = ["-N", namespace, "--type", "avro", "--file", "-", "--reference", "Order=order:1"]
    for subject in ["another", "orders-value"]:
        node.cli("schema", "create", subject, *options, stdin='{"type":"array","items":"Order"}')
    node.create_topic(topic)
    node.cli("produce", topic, "--encode", stdin=json.dumps([BOOK]) + "\n[]\n")
    send(node, topic, framed(2**31 - 1, b"unknown"))
    send(node, topic, b"plain")
    assert ["decode_error" in each for each in decoded(node, topic)] == [False, False, True, True]
    for option, text, offset in [("--where", "[0].total = 3", 0), ("--grep", "total", 0), ("--grep", "unknown", 2)]:
        found = node.cli_json("read", topic, option, text)
        assert (found["offset"], "decoded" in found) == (offset, False)
    assert lines(node.cli("read", topic, "--decode", "--grep", "book", "--last", "1")) == [[BOOK]]
    consume = ["consume", topic, "--from", "earliest", "--count", "1", "--decode"]
    assert lines(node.cli(*consume, "-s", "a", "--exec", "cat")) == [[BOOK]]
    assert lines(node.cli(*consume, "-s", "b", "--answer", "dead")) == [[BOOK]]
    wait_for(lambda: node.try_cli("dead", "list", topic).stdout, "the dead letter")
    assert node.cli_json("dead", "list", topic, "--decode")["decoded"] == [BOOK]
    assert decoded(node, f"{topic}.dead")[0]["schema"]["subject"] == "orders-value"


def test_a_decoded_dump_is_encoded_without_its_old_schema_header(node: Node, topic: str) -> None:
    registry = Registry(node)
    guid = uuid.UUID(registry.get(f"/schemas/ids/{registry.register(topic, ORDER)}")["guid"])
    send(node, topic, BOOK_BYTES, headers_base64={"__value_schema_id": base64.b64encode(b"\1" + guid.bytes).decode()})
    new_id = registry.register(f"{topic}-value", record(total="long", item="string"))
    result = node.try_cli("produce", topic, "--encode", "--input", "json", stdin=json.dumps(decoded(node, topic)[0]))
    assert (result.returncode, result.stderr) == (0, "")
    copy = decoded(node, topic)[1]
    assert (copy["decoded"], copy["schema"]["id"]) == (BOOK, new_id)


def test_a_native_producer_continues_after_a_violation(node: Node, topic: str) -> None:
    valid = framed(Registry(node).register(f"{topic}-value", ORDER), BOOK_BYTES)
    node.create_topic(topic, 1, "--set", "schema-validation=payload")
    assert "schema_violation" in failure(node, 3, "produce", topic, "plain")
    with node.client() as client, client.producer(topic) as producer:
        for offset in range(2):
            with pytest.raises(andyx.NotStored, match="schema_violation"):
                producer.send(b"plain")
            assert producer.send(valid).offset == offset


def test_an_import_copies_everything_and_can_be_repeated(node: Node) -> None:
    source, namespace = Registry(node, new_namespace(node)), new_namespace(node)
    target = Registry(node, namespace)
    source.call("PUT", "/config", {"compatibility": "NONE"})
    source.register("z/order", '"int"')
    source.register("z/order", ORDER, metadata={"properties": {"owner": "shop"}})
    references = [{"name": "Order", "subject": "z/order", "version": 2}]
    source.register("a", {"type": "array", "items": "Order"}, references=references)
    source.register("proto", PROTO, "PROTOBUF")
    source.call("PUT", "/config/a", {"compatibility": "FULL"})
    for deleted in ["/subjects/z%2Forder/versions/1", "/subjects/proto"]:
        source.call("DELETE", deleted)
        assert node.cli_json("schema", "import", "--from", source.url, "-N", namespace)["versions"] == 4
        for path in ["/schemas?deleted=true", "/schemas", "/config", "/config/a", "/mode"]:
            assert target.get(path) == source.get(path)


def test_an_import_keeps_the_levels_that_were_set_here(node: Node) -> None:
    source, namespace = Registry(node, new_namespace(node)), new_namespace(node)
    target = Registry(node, namespace)
    command = ["schema", "import", "--from", source.url, "-N", namespace]
    source.call("PUT", "/config", {"compatibility": "NONE"})
    assert "no subjects" in failure(node, 0, *command)
    assert target.get("/config") == {"compatibilityLevel": "BACKWARD"}
    source.register("a", PROTO, "PROTOBUF")
    levels = {"/config": "FULL", "/config/a": "BACKWARD"}
    for path, level in levels.items():
        source.call("PUT", path, {"compatibility": "NONE", "normalize": True})
        target.call("PUT", path, {"compatibility": level})
    for _ in range(2):
        assert failure(node, 0, *command).count("keeps its setting") == 2
        assert target.get("/schemas") == source.get("/schemas")
        for path, level in levels.items():
            assert target.get(path) == {"compatibilityLevel": level, "normalize": True}


def test_a_mistaken_file_is_rejected_with_its_remedy(node: Node, topic: str, tmp_path: Path) -> None:
    registry = Registry(node)
    registry.register(f"{topic}-order", ORDER)
    for name, text, remedy in [
        ("saved.json", json.dumps(registry.get(f"/subjects/{topic}-order/versions/1")), "jq -r .schema"),
        ("avro.json", json.dumps(ORDER), "--type avro"),
        ("comment.json", "// License\n{}", "Remove the comment"),
        ("import.proto", 'syntax = "proto3"; import "b.proto"; message A { B b = 1; }', "--reference"),
        ("list.avsc", '{"type":"array","items":"Order"}', "--reference"),
    ]:
        (tmp_path / name).write_text(text)
        assert remedy in failure(node, 3, "schema", "create", topic, "--file", tmp_path / name)
    options = ["--file", str(tmp_path / "list.avsc"), "--reference", f"Order={topic}-order:latest"]
    assert node.cli_json("schema", "create", topic, *options)["references"][0]["version"] == 1
    assert "soft-deleted" in node.cli("schema", "delete", topic)


def test_csv_cells_can_be_json_or_empty(node: Node, topic: str) -> None:
    schema = record(paid="boolean", line=["null", ORDER | {"name": "Line"}], note=["null", "string"])
    Registry(node).register(f"{topic}-value", schema)
    text = 'paid,line,note\ntrue,"{""item"":""book"",""total"":3}",gift\nfalse,,\n'
    command = ["produce", topic, "--encode", "--input", "csv"]
    remedy = failure(node, 1, *command, "--dry-run", stdin=text.replace("true", "yes"))
    assert f"{topic}-value" in remedy
    assert "--json-columns" in remedy
    command += ["--json-columns", "paid,line"]
    assert "is not JSON" in failure(node, 1, *command, "--dry-run", stdin=text.replace("true", "yes"))
    first = {"paid": True, "line": BOOK, "note": "gift"}
    assert lines(node.cli(*command, "--dry-run", stdin=text)) == [first, {"paid": False, "note": ""}]
    node.cli(*command, "--omit-empty", stdin=text)
    assert lines(node.cli("read", topic, "--decode")) == [first, {"paid": False, "line": None, "note": None}]


TYPED_SCHEMAS = {
    "AVRO": record(code="string", count="long", price=["null", "double"], paid="boolean"),
    "PROTOBUF": 'syntax = "proto3"; message Row { string code = 1; int64 count = 2; optional double price = 3; bool paid = 4; }',
    "JSON": {
        "allOf": [{"$ref": "#/definitions/row"}],
        "definitions": {
            "row": {
                "properties": {
                    "code": {"type": "string"},
                    "count": {"type": "integer"},
                    "price": {"oneOf": [{"type": "null"}, {"type": "number"}]},
                    "paid": {"enum": [True, False]},
                }
            }
        },
    },
}


@pytest.mark.parametrize("kind", TYPED_SCHEMAS)
def test_csv_cells_get_the_types_of_the_schema(node: Node, topic: str, kind: str) -> None:
    Registry(node).register(f"{topic}-value", TYPED_SCHEMAS[kind], kind)
    command = ["produce", topic, "--encode", "--input", "csv"]
    headings = "code;count;price;paid\n"
    node.cli(*command, stdin=headings + "007;9007199254740993;19.5;TRUE\n12;-1;;false\n")
    node.cli(*command, "--decimal-comma", stdin=headings + "true;0;1,5;true\n")
    assert "line 2" in failure(node, 1, *command, "--decimal-comma", "--dry-run", stdin=headings + "a;0;1.500;true\n")
    assert "count" in failure(node, 1, *command, "--dry-run", stdin=headings + "a;many;1;true\n").partition("line 2")[2]
    assert [{"price": None} | row for row in lines(node.cli("read", topic, "--decode"))] == [
        {"code": "007", "count": 2**53 + 1, "price": 19.5, "paid": True},
        {"code": "12", "count": -1, "price": None, "paid": False},
        {"code": "true", "count": 0, "price": 1.5, "paid": True},
    ]


def test_csv_cells_can_be_decimals_enums_and_arrays(node: Node, topic: str) -> None:
    amount = {"type": "bytes", "logicalType": "decimal", "precision": 22, "scale": 2}
    state = {"type": "enum", "name": "State", "symbols": ["PAID"]}
    schema = record(amount=amount, state=["null", state], tags={"type": "array", "items": "int"})
    schema["fields"][2]["default"] = [9]
    Registry(node).register(f"{topic}-value", schema)
    text = "amount;state;tags\n12345678901234567890,10;PAID;[1]\n2;;\n"
    command = ["produce", topic, "--encode", "--input", "csv", "--separator", ";", "--decimal-comma"]
    assert "tags" in failure(node, 1, *command, "--dry-run", stdin=text).partition("line 3")[2]
    node.cli(*command, "--omit-empty", stdin=text)
    assert lines(node.cli("read", topic, "--decode")) == [
        {"amount": "12345678901234567890.10", "state": "PAID", "tags": [1]},
        {"amount": "2.00", "state": None, "tags": [9]},
    ]


def test_an_empty_csv_cell_does_not_become_a_default(node: Node, topic: str) -> None:
    schema = 'syntax = "proto3"; message P { string id = 1; int64 amount = 2; bool paid = 3; }'
    Registry(node).register(f"{topic}-value", schema, "PROTOBUF")
    command = ["produce", topic, "--encode", "--input", "csv"]
    for row in "a,,true\n", "a,1,\n":
        assert "--omit-empty" in failure(node, 1, *command, "--dry-run", stdin="id,amount,paid\n" + row)
    node.cli(*command, "--omit-empty", stdin="id,amount,paid\na,,\n")
    assert lines(node.cli("read", topic, "--decode")) == [{"id": "a", "amount": 0, "paid": False}]


def test_encoding_warns_once_of_an_ambiguous_message(node: Node, topic: str) -> None:
    nested = "message A { int64 refund = 1; } message B { int64 charge = 1; }"
    schema = f'syntax = "proto3"; message O {{ map<string, string> m = 1; {nested} }}'
    Registry(node).register(f"{topic}-value", schema, "PROTOBUF")
    for message, field, warnings in ("O.A", "refund", 0), ("O.B", "charge", 1):
        result = node.try_cli("produce", topic, "--encode", "--message", message, stdin=f'{{"{field}":5}}\n' * 2)
        assert result.returncode == 0
        assert result.stderr.count("declare these messages at the top level") == warnings
    node.http("POST", f"/api/v3/topics/{topic}/messages?encode=true&message=O.B", {"charge": 5})
    assert len(lines(node.cli("read", topic, "--print", "json"))) == 5


def test_a_search_that_prints_encoded_matches_suggests_decode(node: Node, topic: str) -> None:
    Registry(node).register(f"{topic}-value", ORDER)
    node.cli("produce", topic, "--encode", stdin=f"{json.dumps(BOOK)}\n" * 2)
    node.cli("produce", topic, '{"total":4}')
    for options, notes in [(["total = 3"], 1), (["total = 3", "--last", "2"], 1), (["total = 3", "--decode"], 0), (["total = 4"], 0)]:
        result = node.try_cli("read", topic, "--where", *options)
        assert result.stdout
        assert result.stderr.count("add --decode") == notes


def test_a_search_counts_what_it_cannot_decode(node: Node, topic: str) -> None:
    schema_id = Registry(node).register(f"{topic}-value", ORDER)
    for payload in [framed(schema_id, BOOK_BYTES), framed(schema_id, b"\x7e"), framed(2**31 - 1, b"x"), b"plain"]:
        send(node, topic, payload)
    for search in [["--where", "total = 4"], ["--grep", "pen", "--last", "1"]]:
        assert failure(node, 0, "read", topic, *search).count("skipped 2 messages") == 1


class MinimalRegistry(http.server.BaseHTTPRequestHandler):
    """Requires a password, and has no /schemas, modes, GUIDs or pages."""

    def do_GET(self) -> None:
        pages: dict[str, Any] = {"/subjects": [":.other:a", "good", "ruled", "taken"]}
        for schema_id, (subject, kind) in enumerate([("good", "int"), ("ruled", "long"), ("taken", "bytes")], 9000):
            pages[f"/subjects/{subject}/versions"] = [1]
            pages[f"/subjects/{subject}/versions/1"] = {"id": schema_id, "schema": f'"{kind}"'}
        pages["/subjects/ruled/versions/1"]["ruleSet"] = {"domainRules": [{"type": "ENCRYPT"}]}
        page = pages.get(self.path.partition("?")[0])
        known = self.headers["Authorization"] == "Basic " + base64.b64encode(b"key:se/cret").decode()
        self.send_response((200 if page else 404) if known else 401)
        self.end_headers()
        self.wfile.write(json.dumps(page).encode())


@pytest.fixture
def minimal() -> Iterator[str]:
    with http.server.HTTPServer(("127.0.0.1", 0), MinimalRegistry) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()


def test_an_import_names_the_credentials_that_its_source_rejects(node: Node, minimal: str) -> None:
    result = node.try_cli("schema", "import", "-N", new_namespace(node), "--from", f"http://key:wrong@{minimal}")
    assert "--from-user" in result.stderr


def test_an_import_reports_what_it_cannot_copy(node: Node, minimal: str, tmp_path: Path) -> None:
    namespace, password = new_namespace(node), tmp_path / "password"
    Registry(node, namespace).register("taken", '"string"')
    password.write_text("se/cret\n")
    from_file = [f"http://{minimal}/", "--from-user", "key", "--from-password-file", str(password)]
    for source in [from_file, [f"http://key:se%2Fcret@{minimal}"]]:
        result = node.try_cli("schema", "import", "-N", namespace, "-o", "json", "--from", *source)
        assert result.returncode == 3, result.stderr
        assert "fresh namespace" in result.stderr
        assert [each["subject"] for each in json.loads(result.stdout)["not_copied"]] == [":.other:a", "ruled", "taken"]
        assert Registry(node, namespace).get("/subjects/good/versions/1")["id"] == 9000


def test_a_failed_import_does_not_print_the_password(node: Node, minimal: str, tmp_path: Path) -> None:
    (tmp_path / "subjects").write_text("[]")
    for status, url in [(3, f"http://key:wrong@{minimal}"), (1, f"ftp://key:wrong@{minimal}"), (1, tmp_path.as_uri())]:
        assert "wrong" not in failure(node, status, "schema", "import", "--from", url)
