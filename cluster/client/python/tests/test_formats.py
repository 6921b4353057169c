"""Goal: values with a schema arrive and leave exactly, or fail one message. Method: SQL writes the inputs, and reads the outputs."""

import contextlib
import json
import struct
import urllib.request
from dataclasses import dataclass, make_dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any

import pydantic
import pytest
from processes import Node, until

from millstream import App, Context, EncodingError, Input, InvalidMessageError, Output, ServerError, UsageError
from millstream.testing import Driver

COLUMNS = "total DECIMAL(24,2), n BIGINT, paid TIMESTAMP, due DATE, raw BYTES, note VARCHAR"
VALUES = "1234567890123456789012.50, 9007199254740993, '2024-03-01T12:30:00.123', '2024-04-01', TO_BYTES('/wA=', 'base64'), NULL"


@dataclass
class Bill:
    total: Decimal
    n: int
    paid: datetime
    due: date
    raw: bytes
    note: str | None


BILL = Bill(
    Decimal("1234567890123456789012.50"),
    2**53 + 1,
    datetime(2024, 3, 1, 12, 30, 0, 123000, UTC),
    date(2024, 4, 1),
    b"\xff\0",
    None,
)


def rows(node: Node, stream: str) -> list[str]:
    return node.cli("sql", "-e", f"SELECT * FROM {stream};").splitlines()


def register(node: Node, subject: str, kind: str, schema: Any) -> None:
    body = json.dumps({"schemaType": kind, "schema": schema if isinstance(schema, str) else json.dumps(schema)}).encode()
    request = urllib.request.Request(f"http://{node.http}/subjects/{subject}/versions", body, {"Content-Type": "application/json"})
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()


def decoded(node: Node, topic: str, count: int) -> list[str]:
    return node.cli("consume", topic, "--read-committed", "--decode", "-f", r"%k %v\n", f"--number={count}").splitlines()


@pytest.mark.node
@pytest.mark.parametrize("format", ["AVRO", "PROTOBUF", "JSON_SR"])
def test_round_trip(node: Node, format: str) -> None:
    create = "".join(
        f"CREATE STREAM {name} (k BIGINT KEY, {COLUMNS}) WITH (FORMAT='{format}', PARTITIONS=2);" for name in ("bills", "copies")
    )
    node.cli("sql", "-e", f"{create} INSERT INTO bills VALUES (7, {VALUES});")
    app, seen = App("billing", version="1"), {}

    @app.actor(topics=[Input("bills", id_from_key=True)], outputs=[Output("copies")], partitions=1)
    def typed(ctx: Context[None], bill: Bill) -> None:
        seen["typed"] = (ctx.id, bill, str(bill.total))
        ctx.emit("copies", bill)

    @app.actor(topics=[Input("bills", id_from_value="n")], partitions=1)
    def plain(ctx: Context[None], bill: dict) -> None:
        seen["plain"] = (ctx.id, bill["total"], bill["raw"])

    @app.actor(topics=[Input("bills", id_from_key=True)], partitions=1)
    def raw(ctx: Context[None], bill: bytes) -> None:
        seen["raw"] = bill[:4]

    with node.serving(app):
        until(lambda: len(seen) == 3)
        assert seen == {"typed": ("7", BILL, str(BILL.total)), "plain": (str(BILL.n), BILL.total, BILL.raw), "raw": bytes(4)}
        assert decoded(node, "copies", 1) == decoded(node, "bills", 1)
        assert rows(node, "copies") == rows(node, "bills")


@pytest.mark.node
def test_bad_records_fail_alone(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    node.cli("sql", "-e", "CREATE STREAM bills (k VARCHAR KEY, total DECIMAL(9,2)) WITH (VALUE_FORMAT='AVRO', PARTITIONS=1);")
    node.cli("sql", "-e", "INSERT INTO bills VALUES ('a', 12.50);")
    app = App("billing", version="1")

    @app.actor(topics=["bills"], initial=list, partitions=1, on_error="dead_letter")
    def bill(ctx: Context[Any], message: dict) -> None:
        ctx.state.append(message)

    app.actor(lambda ctx, _: None, name="customer", topics=[Input("bills", id_from_value="total")], partitions=1)
    with node.serving(app) as client:
        until(lambda: client.state("bill", "a") == [{"total": 12.5}])
        assert "failed" not in caplog.text
        node.cli("produce", "bills", "-k", "a", input='\0\0\0\0\x7fgarbage\n{"other": 1}\n')
        until(lambda: client.state("bill", "a") == [{"total": 12.5}, {"other": 1}])
        reasons = ("has a schema id, and cannot be decoded", "schema 127", 'the value has no field "total"')
        until(lambda: all(reason in node.cli("app", "describe", "billing") for reason in reasons))
        assert "bill 'a' failed" in caplog.text

    app = App("billing", version="2", dropped_types=["customer"])
    app.actor(lambda ctx, _: None, name="bill", topics=[Input("bills", id_from_value="total")], partitions=1)
    with pytest.raises(ServerError, match="have their ids from the key as it is"):
        app.run(node.address)


@pytest.mark.node
def test_source_of_ids_stays_with_the_state(node: Node) -> None:
    def version(name: str, input: Input | str) -> App:
        app = App("ids", version=name)
        app.actor(lambda ctx, _: setattr(ctx, "state", ctx.state + 1), name="count", topics=[input], state=int, partitions=1)
        return app

    def counts(app: App, record: dict[str, str], total: int) -> None:
        with node.serving(app) as client:
            node.publish("in", [("key", record)])
            until(lambda: client.state("count", "ada") == total)

    def is_refused(app: App, source: str) -> None:
        with pytest.raises(ServerError, match=f'have their ids from the field "{source}" of the value'):
            app.run(node.address)

    first = Input("in", id_from_value="customer")
    counts(version("1", first), {"customer": "ada"}, 1)
    node.cli("app", "remove", "ids", "--keep-state")
    is_refused(version("2", "in"), "customer")
    is_refused(version("2", Input("in", id_from_value="client", same_ids_as="in")), "customer")
    counts(version("2", Input("in", id_from_value="client", same_ids_as=first)), {"client": "ada"}, 2)
    is_refused(version("3", first), "client")
    for start_over, field in [(["remove", "ids", "--delete-state"], "a"), (["reset", "ids", "--execute"], "b")]:
        node.cli("app", "remove", "ids", "--keep-state")
        node.cli("app", *start_over)
        counts(version("3", Input("in", id_from_value=field)), {field: "ada"}, 1)


@pytest.mark.node
def test_unrecorded_ids_count_as_keys(node: Node) -> None:
    """A removal records nothing for a type without inputs, so its state is like that of a Go program."""

    def version(*topics: Input) -> App:
        app = App("ids", version="1")
        app.actor(lambda ctx, _: None, name="count", topics=topics, state=int, partitions=1)
        return app

    def leave_state() -> None:
        with node.serving(version()) as client:
            client.call("count", "ada", None)
        node.cli("app", "remove", "ids", "--keep-state")

    leave_state()
    with pytest.raises(ServerError, match="whose ids count as the keys of in"):
        version(Input("in", id_from_value="customer")).run(node.address)
    node.cli("app", "reset", "ids", "--execute")
    with node.serving(version(Input("in", id_from_value="customer"))):
        pass
    node.cli("app", "remove", "ids", "--delete-state")
    leave_state()
    with node.serving(version(Input("in", id_from_value="customer", same_ids_as="in"))):
        pass


@pytest.mark.node
def test_emits_fit_the_schemas_of_other_producers(node: Node) -> None:
    fields = {
        "at": {"type": "long", "logicalType": "timestamp-micros"},
        "total": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
        "kind": {"type": "enum", "name": "Kind", "symbols": ["A", "B"]},
        "ratio": "float",
    }
    register(node, "avro-value", "AVRO", {"type": "record", "name": "R", "fields": [{"name": k, "type": v} for k, v in fields.items()]})
    register(node, "avro-key", "AVRO", {"type": "record", "name": "K", "fields": [{"name": "id", "type": "long"}]})
    register(node, "proto-value", "PROTOBUF", 'syntax = "proto3"; message M { uint64 n = 1; repeated string tags = 2; }')
    register(node, "shared", "JSON", {"type": "object", "properties": {"n": {"type": "integer", "minimum": 0}}, "required": ["n"]})
    app = App("emits", version="1")
    outputs = [Output("avro"), Output("proto"), Output("json", subject="shared"), Output("missing")]

    @app.actor(outputs=outputs, state=int, fail_calls=True, partitions=1)
    def writer(ctx: Context[int], order: tuple[str, Any]) -> None:
        ctx.state += 1
        ctx.emit(*order)

    good = {"at": "2024-03-01T13:30:00.123456+01:00", "total": "1.5", "kind": "B", "ratio": 1 / 3}
    with node.serving(app) as client:
        for topic, value, reason in [
            ("avro", good | {"total": "1.505"}, r"\$.total would be read back as 1.5"),
            ("avro", good | {"total": 123456.784}, r"\$.total would be read back as 123456.78"),
            ("avro", good | {"totl": 1}, r"the schema has no field \$.totl"),
            ("avro", good | {"kind": "C"}, "kind"),
            ("avro", good | {"at": None}, "NULL"),
            ("proto", {"n": -1}, "does not fit the latest schema"),
            ("json", {"n": -1}, "minimum"),
            ("missing", {}, 'subject "missing-value": it has no schema'),
        ]:
            with pytest.raises(ServerError, match=reason):
                client.call(writer, "1", [topic, value])
        for id in ("one", "01"):
            with pytest.raises(ServerError, match='the key for topic "avro"'):
                client.call(writer, id, ["avro", good])
        for order in [("avro", good), ("proto", {"n": 2**64 - 1, "tags": ["x"]}), ("json", {"n": 1, "more": [1]})]:
            client.call(writer, "1", order)
        assert client.state(writer, "1") == 3
    assert [decoded(node, topic, 1)[0] for topic in ("avro", "proto", "json")] == [
        '{"id":1} {"at":"2024-03-01T12:30:00.123456Z","total":1.50,"kind":"B","ratio":0.33333334}',
        '1 {"n":18446744073709551615,"tags":["x"]}',
        '1 {"n":1,"more":[1]}',
    ]


def event(op: str, before: Any = None, after: Any = None) -> dict[str, Any]:
    return {"op": op, "before": before, "after": after, "source": {}}


@pytest.mark.parametrize("on_node", [False, pytest.param(True, marks=pytest.mark.node)])
def test_rows(on_node: bool, request: pytest.FixtureRequest) -> None:
    """The driver and a node agree. tests/workers has a real table."""
    app = App("rows", version="1")

    def note(ctx: Context[Any], row: dict | None) -> None:
        ctx.state.append([ctx.operation, ctx.old_row(), row])

    app.actor(note, name="order", topics=[Input("orders", rows=True)], initial=list, partitions=1)
    app.actor(note, name="customer", topics=[Input("orders", rows=True, id_from_value="of")], initial=list, partitions=1)
    ada, bob = {"id": 1, "of": "ada"}, {"id": 1, "of": "bob"}
    values = [event("c", None, ada), event("u", ada, bob), event("d", bob), None, event("t"), ada, None]
    nobody = {"id": 1, "of": None}
    values += [event("u", nobody, bob), event("u", bob, nobody)]
    expected = [
        [["create", None, ada], ["update", ada, bob], ["delete", bob, None], ["upsert", None, ada], ["delete", None, None]],
        [["create", None, ada], ["delete", ada, None], ["upsert", None, ada]],
        [["create", None, bob], ["delete", bob, None]],
    ]
    expected[0] += [["update", nobody, bob], ["update", bob, nobody]]
    expected[2] *= 2
    actors = [("order", "1"), ("customer", "ada"), ("customer", "bob")]
    if not on_node:
        driver = Driver(app)
        driver.publish_all("orders", [({"id": 1}, value) for value in values])
        assert [driver.state(*actor) for actor in actors] == expected
        assert ["truncated" in str(letter.error) for letter in driver.dead_letters] == [True, True, False]
        return
    node = request.getfixturevalue("node")
    with node.serving(app) as client:
        lines = "".join(json.dumps({"key": '{"id":1}', "value": value and json.dumps(value)}) + "\n" for value in values)
        node.cli("produce", "orders", "--input", "json", input=lines)
        until(lambda: [client.state(*actor) for actor in actors] == expected)
        until(lambda: all(reason in node.cli("app", "describe", "rows") for reason in ("was truncated", "REPLICA IDENTITY FULL")))


def test_rows_that_would_be_misread() -> None:
    @dataclass
    class Small:
        id: int

    def run(annotation: Any, text: Any = "__debezium_unavailable_value", **headers: str) -> None:
        def handler(ctx: Context[None], row: annotation) -> None: ...

        app = App("rows")
        app.actor(handler, topics=[Input("t", rows=True)])
        Driver(app).publish("t", {"id": 1}, event("u", None, {"id": 1, "text": text}), headers=headers)

    run(Small)
    with pytest.raises(InvalidMessageError, match="REPLICA IDENTITY FULL"):
        run(dict)
    notes = {"ms-exact": '{"after":{"text":{"text":"__debezium_unavailable_value"}}}'}
    run(Small, [95, 95], **notes)
    with pytest.raises(InvalidMessageError, match="the column text has a placeholder"):
        run(dict, [95, 95], **notes)
    with pytest.raises(UsageError, match="Base64Bytes"):
        run(TextAsBytes, "abcd")


@pytest.mark.node
def test_many_records_with_misfits_and_a_kill(node: Node) -> None:
    for name, format in (("numbers", "AVRO"), ("copies", "PROTOBUF")):
        node.cli("sql", "-e", f"CREATE STREAM {name} (k VARCHAR KEY, n INT) WITH (VALUE_FORMAT='{format}', PARTITIONS=2);")
    app, numbers = App("many", version="1"), range(2000)

    @app.actor(outputs=[Output("numbers")], partitions=1, fail_calls=True)
    def source(ctx: Context[None], _: None) -> None:
        for n in numbers:
            ctx.emit("numbers", {"n": n}, key=str(n % 7))

    @app.batch_actor(topics=["numbers"], outputs=[Output("copies")], state=int, partitions=2, on_error="dead_letter", distinct=False)
    def total(contexts: list[Context[int]], values: list[dict]) -> None:
        for ctx, value in zip(contexts, values, strict=True):
            ctx.state += value["n"]
            ctx.emit("copies", value if value["n"] % 200 else {"n": 0.5})

    good = [n for n in numbers if n % 200]
    with node.serving(app) as client:
        client.call(source, "a", None)
        until(lambda: client.state(total, "1"))
        node.process.kill()
        node.process.wait()
        node.start()
        until(lambda: sum(client.state(total, str(id)) or 0 for id in range(7)) == sum(good))
        assert sorted(decoded(node, "copies", len(good))) == sorted(f'{n % 7} {{"n":{n}}}' for n in good)
        assert len(decoded(node, "many-dead-letter", 10)) == 10


@dataclass
class Wrapper:
    nested: Any


class PlainBytes(pydantic.BaseModel):
    raw: bytes


class Listed(pydantic.BaseModel):
    raw: list[bytes]


class Secret(pydantic.BaseModel):
    text: pydantic.SecretStr


@pytest.mark.parametrize(
    ("value", "advice"),
    [
        ({"nested": PlainBytes(raw=b"abcd")}, "Base64Bytes"),
        (Wrapper(Listed(raw=[b"abcd"])), "Base64Bytes"),
        (Secret(text="tok"), "get_secret_value"),
        ({b"abcd": 1}, "declare them as str"),
    ],
)
def test_values_that_json_would_change_are_refused_for_a_schema(value: Any, advice: str) -> None:
    app = App("bytes")

    @app.actor(topics=["t"], outputs=[Output("avro")])
    def writer(ctx: Context[None], topic: str) -> None:
        ctx.emit(topic, value)

    Driver(app).publish("t", "1", "plain")
    with pytest.raises((UsageError, EncodingError), match=advice):
        Driver(app).publish("t", "1", "avro")


RAW = b"i\xb7\x1d"  # its base64 is "abcd"


class Model(pydantic.BaseModel):
    text: str
    data: pydantic.Base64Bytes = pydantic.Field(alias="raw")
    parts: list[pydantic.Base64Bytes]


class TextAsBytes(pydantic.BaseModel):
    text: bytes


class BytesAsText(pydantic.BaseModel):
    data: str = pydantic.Field(validation_alias="raw")


class BytesByPath(pydantic.BaseModel):
    data: str = pydantic.Field(validation_alias=pydantic.AliasChoices("absent", pydantic.AliasPath("parts", -1)))


def class_with(**fields: Any) -> type:
    return make_dataclass("Fields", fields.items(), namespace={"__module__": __name__})


@pytest.mark.node
@pytest.mark.parametrize("format", ["AVRO", "PROTOBUF", "JSON_SR"])
def test_bytes_and_text_stay_apart(node: Node, format: str) -> None:
    """Every string in the JSON is "abcd", which is both text and base64."""
    columns = "k BYTES KEY, text VARCHAR, raw BYTES, parts ARRAY<BYTES>"
    node.cli("sql", "-e", f"CREATE STREAM mixed ({columns}) WITH (FORMAT='{format}', PARTITIONS=1);")
    good, model = {"text": "abcd", "raw": RAW, "parts": [RAW]}, Model(text="abcd", raw=b"abcd", parts=[b"abcd"])
    emits = [
        (good | {"text": RAW}, RAW, r"\$.text is bytes, and its field is not"),
        (good | {"raw": "abcd"}, RAW, r"\$.raw is a field of bytes"),
        (good | {"parts": [RAW, Decimal(1234)]}, RAW, r"\$.parts\[1\] is a field of bytes"),
        (json.dumps({"text": "abcd"}).encode(), RAW, "does not fit"),
        (good, "abcd", "the key for topic .* is a field of bytes"),
        (model, RAW, None),
    ]
    app, seen = App("mixed", version="1"), {}

    @app.actor(outputs=[Output("mixed")], fail_calls=True, partitions=1)
    def writer(ctx: Context[None], index: int) -> None:
        ctx.emit("mixed", emits[index][0], key=emits[index][1])

    def read(name: str, annotation: Any, rows: bool = False) -> None:
        def reader(ctx: Context[None], message: annotation) -> None:
            seen[name] = message

        app.actor(reader, name=name, topics=[Input("mixed", id_from_value="text", rows=rows)], partitions=1)

    for name, annotation in {"dict": dict, "model": Model, "utf8": TextAsBytes}.items():
        read(name, annotation)
    read("row", dict[str, Any], rows=True)
    refusals = {
        "/value/text is text in its schema": class_with(text=bytes),
        "/value/parts/0 is bytes in its schema": class_with(parts=list[str]),
        "/value/raw is bytes in its schema": BytesAsText,
        "/value/parts/0 is bytes in its schema, and": BytesByPath,
        "/value/raw would get the letters": PlainBytes,
    }
    for index, annotation in enumerate(refusals.values()):
        read(f"wrong{index}", annotation, rows=index == 0)
    with node.serving(app) as client:
        for index, (_, _, reason) in enumerate(emits):
            with pytest.raises(ServerError, match=reason) if reason else contextlib.nullcontext():
                client.call(writer, "1", index)
        until(lambda: node.cli("app", "describe", "mixed").count("UsageError: /value/parts/0 is bytes") >= 2)
        until(lambda: len(seen) == 4 and all(reason in node.cli("app", "describe", "mixed") for reason in refusals))
    assert seen == {"dict": good, "row": good, "model": model, "utf8": TextAsBytes(text=b"abcd")}


@pytest.mark.node
def test_bytes_of_rows_in_envelopes(node: Node) -> None:
    row = {"type": "struct", "optional": True, "fields": [{"field": "a/b", "type": "bytes"}, {"field": "text", "type": "string"}]}
    schema = {"type": "struct", "fields": [{"field": "op", "type": "string"}, row | {"field": "before"}, row | {"field": "after"}]}
    written = {"a/b": "abcd", "text": "abcd"}
    app, seen = App("envelopes", version="1"), []

    @app.actor(topics=[Input("t", rows=True)], partitions=1)
    def reader(ctx: Context[None], row: dict) -> None:
        seen.append((ctx.old_row(), row, [name for name, _ in ctx.headers]))

    with node.serving(app):
        node.publish("t", [("1", {"schema": schema, "payload": {"op": "u", "before": written, "after": written}})])
        until(lambda: seen)
    assert seen[0] == (written | {"a/b": RAW}, written | {"a/b": RAW}, ["ms-operation", "ms-old-row"])


def test_advice_for_an_old_row() -> None:
    app = App("rows")
    app.actor(lambda ctx, _: ctx.old_row(class_with(id=int, n=int)), name="row", topics=[Input("t", rows=True)])
    for old, is_incomplete in [({"id": 1}, True), ({"id": 1, "n": "one"}, False)]:
        with pytest.raises(InvalidMessageError) as error:
            Driver(app).publish("t", {"id": 1}, event("d", old))
        assert ("REPLICA IDENTITY" in str(error.value)) == is_incomplete


def test_values_that_their_fields_cannot_hold() -> None:
    def read(annotation: Any) -> str:
        def handler(ctx: Context[None], row: annotation) -> None:
            seen.extend([ctx.old_row(annotation), row])

        app, seen = App("rows"), list[Any]()
        app.actor(handler, topics=[Input("t", rows=True)])
        row = {"total": None, "due": None, "parts": [1.5, None, None]}
        notes = {"total": {"text": "NaN"}, "due": {"text": "0000-00-00"}, "parts": {"elements": {"2": "NaN"}}}
        Driver(app).publish("t", {"id": 1}, event("u", row, row), headers={"ms-exact": json.dumps({"before": notes, "after": notes})})
        assert repr(seen[0]) == repr(seen[1])
        return repr(seen[1])

    assert read(dict) == "{'total': nan, 'due': '0000-00-00', 'parts': [1.5, None, nan]}"
    assert read(class_with(total=Decimal | None, due=str)) == "Fields(total=Decimal('NaN'), due='0000-00-00')"
    assert read(class_with(total=float)) == "Fields(total=nan)"
    with pytest.raises(InvalidMessageError, match=r"/value/due is 0000-00-00.*a date as str"):
        read(class_with(due=date | None))


def model_with(**fields: Any) -> type:
    return pydantic.create_model("Fields", **{name: (kind, ...) for name, kind in fields.items()})


def read_row(annotation: Any, row: dict[str, Any], **headers: Any) -> Any:
    def handler(ctx: Context[None], row: annotation) -> None:
        seen.append(row)

    app, seen = App("rows"), list[Any]()
    app.actor(handler, topics=[Input("t", rows=True)])
    Driver(app).publish("t", {"id": 1}, event("c", None, row), headers={f"ms-{name}": json.dumps(each) for name, each in headers.items()})
    return seen[0]


@pytest.mark.parametrize("type_with", [class_with, model_with])
def test_intervals_and_offsets(type_with: Any) -> None:
    for kind, texts in {timedelta: ["P1M", "P10Y", "P0Y2M3D", "PT-1.5S", "P1DT-2H"], time: ["01:02:03+02", "01:02:03.5-02:00:15"]}.items():
        for text in texts:
            with pytest.raises((InvalidMessageError, UsageError), match=r"declare .* as str"):
                read_row(type_with(x=list[kind]), {"x": [text]})
    row = read_row(type_with(x=timedelta, y=str), {"x": "P1DT1M", "y": "P1M"})
    assert (row.x, row.y) == (timedelta(days=1, minutes=1), "P1M")


@pytest.mark.parametrize("type_with", [class_with, model_with])
def test_advice_names_the_rejected_column(type_with: Any) -> None:
    row, exact = {"d": "infinity", "n": None}, {"after": {"n": {"text": "NaN"}}}
    with pytest.raises(InvalidMessageError, match="no infinite date") as error:
        read_row(type_with(d=date), row, exact=exact)
    assert "/value/n" not in str(error.value)
    with pytest.raises(InvalidMessageError, match="/value/n is NaN"):
        read_row(type_with(n=int), row, exact=exact)


def test_bytes_in_other_encodings() -> None:
    for text, types in [("6162", {"b": "hex"}), ("61", {"b": "hex"}), ("abcd-_-_", {}), ("_wA=", {})]:
        for annotation in (class_with(b=bytes), model_with(b=pydantic.Base64Bytes)):
            with pytest.raises((InvalidMessageError, UsageError), match=r"declare .* as str"):
                read_row(annotation, {"b": text}, types=types)
        assert read_row(class_with(b=str), {"b": text}, types=types).b == read_row(dict, {"b": text}, types=types)["b"] == text


def test_hex_is_never_base64() -> None:
    def read_event(kind: Any) -> Any:
        def handler(ctx: Context[None], change: class_with(after=class_with(b=kind))) -> None:
            seen.append(change.after.b)

        app, seen = App("events"), list[Any]()
        app.actor(handler, topics=["t"])
        Driver(app).publish("t", "1", event("c", None, {"b": "cafe"}), headers={"ms-types": '{"b":"hex"}'})
        return seen[0]

    assert read_event(str) == "cafe"
    with pytest.raises(UsageError, match="/value/after/b is hex text"):
        read_event(bytes)
    with pytest.raises(UsageError, match="/value/b is hex text"):
        read_row(model_with(b=pydantic.Base64Str), {"b": "a0d0"}, types={"b": "hex"})


@pytest.mark.parametrize(("kind", "text"), [(timedelta, "P1M"), (pydantic.Base64Bytes, "-__-")])
def test_event_that_pydantic_would_change(kind: Any, text: str) -> None:
    def handler(ctx: Context[None], change: model_with(after=model_with(x=kind))) -> None: ...

    app = App("events")
    app.actor(handler, topics=["t"])
    with pytest.raises(UsageError, match=r"/value/after/x has .* declare it as str"):
        Driver(app).publish("t", "1", event("c", None, {"x": text}), headers={"ms-origin": "shop"})


def test_row_that_refers_to_itself() -> None:
    @dataclass
    class Row:
        b: str
        itself: Any = None

        def __post_init__(self) -> None:
            self.itself = self

    assert read_row(Row, {"b": "cafe"}, types={"b": "hex"}).b == "cafe"
    assert read_row(class_with(inner=Row), {"inner": {"b": "cafe"}}).inner.b == "cafe"


def test_declared_float_without_a_schema() -> None:
    def handler(ctx: Context[None], row: class_with(x=float | None, xs=list[float], word=str)) -> None:
        seen.append(repr(row))

    app, seen = App("rows"), list[str]()
    app.actor(handler, topics=[Input("t", rows=True)])
    Driver(app).publish("t", {"id": 1}, event("c", None, {"x": "NaN", "xs": [1, "-Infinity"], "word": "NaN"}))
    assert seen == ["Fields(x=nan, xs=[1.0, -inf], word='NaN')"]


def test_flattened_array_is_refused() -> None:
    app, notes = App("rows"), {"ms-exact": '{"after":{"grid":{"bounds":[[1,2],[1,1]]}}}'}
    app.actor(lambda ctx, _: None, name="row", topics=[Input("t", rows=True)])
    Driver(app).publish("t", {"id": 1}, event("c", None, {"grid": [[1], [2]]}), headers=notes)
    with pytest.raises(InvalidMessageError, match="has flattened"):
        Driver(app).publish("t", {"id": 1}, event("c", None, {"grid": [1, 2]}), headers=notes)


class Timed(pydantic.BaseModel):
    at: datetime


@pytest.mark.node
def test_nan_and_nanoseconds(node: Node) -> None:
    fields = {"x": "double", "y": "float", "text": "string", "at": {"type": "long", "logicalType": "timestamp-nanos"}}
    register(node, "odd-value", "AVRO", {"type": "record", "name": "R", "fields": [{"name": k, "type": v} for k, v in fields.items()]})
    value = b"\0\0\0\0\1" + struct.pack("<df", float("nan"), float("-inf")) + b"\6NaN" + b"\2"
    app, seen = App("odd", version="1"), {}

    def read(name: str, annotation: Any, rows: bool = False) -> None:
        def reader(ctx: Context[None], message: annotation) -> None:
            seen[name] = repr(message)

        app.actor(reader, name=name, topics=[Input("odd", id_from_value="text", rows=rows)], partitions=1)

    read("row", dict, rows=True)
    for name, annotation in {
        "dict": dict,
        "typed": class_with(x=float, y=float),
        "struct": class_with(at=datetime),
        "model": Timed,
    }.items():
        read(name, annotation)
    app.actor(lambda ctx, _: ctx.emit("odd", value), name="writer", partitions=1)
    with node.serving(app) as client:
        client.call("writer", "1", None)
        until(lambda: len(seen) == 3 and node.cli("app", "describe", "odd").count("UsageError: /value/at has nanoseconds") >= 2)
    plain = "{'x': nan, 'y': -inf, 'text': 'NaN', 'at': '1970-01-01T00:00:00.000000001Z'}"
    assert seen == {"dict": plain, "row": plain, "typed": "Fields(x=nan, y=-inf)"}
