"""Goal: a value arrives as it was, or an error says why it cannot. Method: the driver, and the standard library's JSON as a reference."""

import contextlib
import enum
import json
import random
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Any, Literal

import numpy as np
import pydantic
import pytest

from millstream import App, Context, EncodingError, InvalidMessageError
from millstream.testing import Driver


class Color(enum.Enum):
    RED = "red"


@dataclass
class Line:
    price: Decimal = Decimal(0)
    note: str | None = None


@dataclass
class Order:
    count: int = 0
    score: float | None = None
    color: Color | None = None
    at: datetime | None = None
    first: Line = field(default_factory=Line)
    lines: list[Line] = field(default_factory=list)
    tags: set[str] = field(default_factory=set)
    by_hour: dict[int, tuple[bytes, timedelta]] = field(default_factory=dict)


class Model(pydantic.BaseModel):
    count: int = pydantic.Field(0, alias="Count", ge=0)
    price: Decimal = Decimal(0)
    score: float | None = None
    lines: list[Line] = []


@dataclass
class Mixed:
    model: Model | None = None


@dataclass
class Open:
    kind: Literal["open"] = "open"


@dataclass
class Close:
    kind: Literal["close"] = "close"


def keeper(kind: Any, **options: Any) -> Driver:
    """Returns a driver whose actor stores and emits each message."""
    app = App("test")

    @app.actor(topics=["in"], state=kind, **options)
    def keep(ctx: Context, message: kind) -> None:
        ctx.state = message
        ctx.emit("out", message)

    return Driver(app)


def random_json(rng: random.Random, depth: int = 0) -> object:
    scalars = [None, True, rng.choice([1, -1]) * rng.getrandbits(rng.choice([8, 54, 63, 64, 65, 66, 200]))]
    scalars += [rng.random() * 10.0 ** rng.randint(-300, 300), "".join(rng.choices(["null", '"', "\\", "\0", "é", "😀"], k=3))]
    if depth > 2:
        return rng.choice(scalars)
    items = [random_json(rng, depth + 1) for _ in range(rng.randrange(4))]
    return rng.choice([rng.choice(scalars), items, {str(i): item for i, item in enumerate(items)}])


AT = datetime(2024, 2, 29, 1, 2, 3, 456789, timezone(timedelta(hours=5, minutes=30)))
ORDER = Order(2**80, 0.1, Color.RED, AT, Line(Decimal("1.10")), [Line(note="é")], {"a", "b"}, {3: (b"\xff", timedelta(1, 2, 3))})


@pytest.mark.parametrize("value", [ORDER, Model(Count=2**80, lines=[Line()]), Mixed(Model(Count=1)), {"a": [1]}, b"\0\xff", "12", 7])
def test_round_trip(value: object) -> None:
    driver = keeper(type(value))
    driver.publish("in", "a", value)
    assert driver.state("keep", "a") == value
    assert driver.emitted("out", type(value)) == [("a", value)]


def test_random_json_agrees_with_the_standard_library() -> None:
    driver = keeper(list)
    values = [[random_json(random.Random(seed))] for seed in range(2000)]
    values.append([n * 10**17 for n in range(-1000, 1000)])  # where 64 bits overflow
    driver.publish_all("in", [("a", json.dumps(value).encode()) for value in values])
    for record, value in zip(driver.records("out"), values, strict=True):
        assert repr(json.loads(record.value)) == repr(value)


@pytest.mark.parametrize("value", [ORDER, Model(lines=[Line()])])
def test_damaged_messages_are_accepted_or_invalid(value: object) -> None:
    driver, rng = keeper(type(value)), random.Random(1)
    driver.publish("in", "a", value)
    for _ in range(1000):
        data = bytearray(driver.records("out")[0].value)
        data[rng.randrange(len(data))] = rng.randrange(256)
        with contextlib.suppress(InvalidMessageError):
            driver.publish("in", "a", data)
    assert 1 < len(driver.records("out")) < 500


def test_deeply_nested_message_is_invalid() -> None:
    with pytest.raises(InvalidMessageError):
        keeper(list).publish("in", "a", b"[" * 400_000)


@pytest.mark.parametrize("kind", [Line, Model])
def test_long_decimal_as_a_json_number(kind: type) -> None:
    driver = keeper(kind)
    driver.publish("in", "a", b'{"price": 0.1234567890123456789012}')
    assert driver.state("keep", "a").price == Decimal("0.1234567890123456789012")


def test_defaults_of_missing_fields_are_written() -> None:
    driver = keeper(Line)
    driver.publish("in", "a", {})
    assert driver.emitted("out") == [("a", {"price": "0", "note": None})]


def test_union_of_dataclasses() -> None:
    driver = keeper(Open | Close, initial=Open)
    driver.publish("in", "a", {"kind": "close"})
    assert driver.state("keep", "a") == Close()
    with pytest.raises(InvalidMessageError, match="kind"):
        driver.publish("in", "a", {"kind": "other"})


def test_null_is_not_empty() -> None:
    app = App("test")

    @app.actor(topics=["in"])
    def copy(ctx: Context, value: bytes | None) -> None:
        ctx.emit("out", value, key=None, headers=ctx.headers)

    driver, headers = Driver(app), [("h", None), ("h", b"")]
    driver.publish_all("in", [("a", None), ("a", b"")], headers=headers)
    assert driver.records("out") == [(None, None, headers), (None, b"", headers)]


@pytest.mark.parametrize(("message", "error"), [(None, r"Order \| None"), (b"text", "`bytes`"), ({"count": 1.5}, r"\$.count")])
def test_invalid_message(message: object, error: str) -> None:
    with pytest.raises(InvalidMessageError, match=error):
        keeper(Order).publish("in", "a", message)


@pytest.mark.parametrize("value", [Order(score=np.nan), Model(score=np.inf), [{"a": -np.inf}], np.array([[1, np.nan]]), np.float32("nan")])
def test_non_finite_numbers_do_not_become_null(value: object) -> None:
    app = App("test")
    app.actor(lambda ctx, _: ctx.emit("out", value), name="a")
    with pytest.raises(EncodingError, match="JSON cannot represent"):
        Driver(app).send("a", "a", 1)


@pytest.mark.parametrize(
    ("kind", "change", "error"),
    [
        (Order, lambda s: setattr(s, "cuont", 1), "state.cuont would be lost"),
        (Order, lambda s: setattr(s.first, "ntoe", 1), "state.first.ntoe would be lost"),
        (Order, lambda s: setattr(s, "count", 0.5), "count"),
        (Order, lambda s: setattr(s, "score", 2**53 + 1), "state.score would change"),
        (dict, lambda s: s.update({1: 2}), "keys of state"),
        (dict, lambda s: s.update(a=AT), "datetime is read back as a different str"),
        (dict, lambda s: s.update(a={1}), "set is read back"),
        (dict, lambda s: s.update(a=object()), "object is not supported"),
    ],
)
def test_state_that_would_change_is_rejected(kind: type, change: Any, error: str) -> None:
    app = App("test")
    app.actor(lambda ctx, _: change(ctx.state), name="a", state=kind)
    with pytest.raises(EncodingError, match=error):
        Driver(app).send("a", "a", 1)


def count_in_new_version(stored: object, kind: type, **options: Any) -> Any:
    driver = keeper(dict)
    driver.publish("in", "a", stored)
    driver.app = App("test")

    @driver.app.actor(topics=["in"], state=kind, **options)
    def keep(ctx: Context, _: int) -> None:
        ctx.state.count += 1

    driver.publish_all("in", [("a", 0), ("a", 0)])
    return driver.state(keep, "a", dict)


def test_unknown_fields_of_stored_state() -> None:
    stored = {"count": 1, "new": [2**70], "first": {"new": None}}
    kept = count_in_new_version(stored, Order)
    assert (kept["count"], kept["new"], kept["first"]) == (3, [2**70], {"price": "0", "note": None, "new": None})
    assert count_in_new_version({"new": 1}, Model)["new"] == 1
    assert "new" not in count_in_new_version(stored, Order, unknown_fields="drop")
    with pytest.raises(EncodingError, match=r"\$.lines .* would lose: new"):
        count_in_new_version({"lines": [{"new": 1}]}, Order)
