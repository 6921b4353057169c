"""Goal: no hook, new type or edit takes a placeholder for a value. Method: one type stores a state on the driver, and another reads it."""

import copy
import json
import math
from collections import deque
from datetime import datetime
from typing import Annotated, Any
from zoneinfo import ZoneInfo

import numpy as np
import pydantic
import pytest
from processes import PATIENCE, Node
from pydantic import Field, RootModel, SecretBytes, SecretStr
from test_state import Card, Session

from millstream import App, Context, EncodingError

pytestmark = pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")

SECRET = SecretStr("AAA")
BERLIN = ZoneInfo("Europe/Berlin")
TIMES = np.array(["2024-01-01"], "datetime64[ns]")


class Base(pydantic.BaseModel, arbitrary_types_allowed=True):
    pass


def model(**fields: Any) -> Any:
    return pydantic.create_model("State", __base__=Base, **{name: (kind | None, None) for name, kind in fields.items()})


def stored(kind: Any, **values: Any) -> bytes:
    card = Card(kind)
    card.set(**values)
    return card.stored


def shown(value: Any) -> str:
    if isinstance(value, list):
        return str([shown(item) for item in value])
    return f"secret {value.get_secret_value()!r}" if hasattr(value, "get_secret_value") else repr(value)


def check(card: Card, name: str, expected: Any, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    assert [shown(getattr(card.do(), name)) for _ in range(2)] == [shown(expected)] * 2
    assert [warning in line for line in caplog.messages] == [True] * bool(warning)
    assert "AAA" not in caplog.text


@pytest.mark.parametrize(
    ("old", "value", "change", "new", "expected", "warning"),
    [
        (SecretStr, SECRET, lambda a: a, SecretStr, SECRET, ""),
        (SecretStr, SECRET, lambda a: "Bearer " + a, SecretStr, SecretStr("Bearer AAA"), ""),
        (SecretStr, SECRET, lambda a: [a, a.lower()], list[SecretStr], [SECRET, SecretStr("aaa")], ""),
        (SecretStr, SECRET, lambda a: a, str, "AAA", "no longer hides"),
        (SecretStr, SECRET, lambda a: "Bearer " + a, str, "Bearer AAA", "no longer hides"),
        (SecretStr, SECRET, lambda a: RootModel[SecretStr](a), SecretStr, SECRET, ""),
        (SecretStr, SECRET, len, int, 3, ""),
        (SecretStr, SECRET, str.encode, SecretBytes, SecretBytes(b"AAA"), ""),
        (SecretBytes, SecretBytes(b"\xff"), lambda a: a + b"!", SecretBytes, SecretBytes(b"\xff!"), ""),
        (SecretBytes, SecretBytes(b"AAA"), lambda a: a, bytes, b"AAA", "no longer hides"),
        (RootModel[list[SecretStr]], RootModel[list[SecretStr]]([SECRET]), lambda a: a[0], SecretStr, SECRET, ""),
        (dict[bool, SecretStr], {True: SECRET}, lambda a: a["true"], SecretStr, SECRET, ""),
        (float, math.inf, lambda a: -a, float, -math.inf, ""),
        (float, math.nan, math.isnan, bool, True, ""),
        (np.ndarray, np.ones(1, "int8"), lambda a: a * 2, np.ndarray, np.array([2], "int8"), ""),
        (np.ndarray, TIMES, lambda a: a, np.ndarray, TIMES, ""),
        (np.ndarray, np.ones(1, "int8"), lambda a: a.tolist(), list[int], [1], ""),
        (deque[int], deque([1], 3), lambda a: a, deque[int], deque([1], 3), ""),
        (deque[int], deque([1], 3), lambda a: deque(a, 5), deque[int], deque([1], 5), ""),
        (deque[int], deque([1], 3), copy.deepcopy, deque[int], deque([1]), "has no maxlen"),
        (deque[int], deque([1], 3), lambda a: a, list[int], [1], "loses its maxlen"),
    ],
)
def test_hook(old: Any, value: Any, change: Any, new: Any, expected: Any, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    card = Card(model(x=new), stored(model(a=old), a=value))
    card.actor.migrate(lambda state: {"x": change(state["a"])} if "a" in state else state)
    check(card, "x", expected, warning, caplog)


@pytest.mark.parametrize(
    ("old", "value", "new", "expected", "warning"),
    [
        (SecretStr, SECRET, str, "AAA", "no longer hides"),
        (SecretStr, SECRET, SecretBytes, SecretBytes(b"AAA"), ""),
        (SecretStr, SecretStr("12"), int, 12, "no longer hides"),
        (list[SecretStr], [SECRET], list[str], ["AAA"], "no longer hides"),
        (float, math.inf, str | float, math.inf, ""),
        (deque[int], deque([1], 3), list[int], [1], "loses its maxlen"),
        (np.ndarray, np.ones(1, "int8"), list[int], [1], "loses its dtype"),
    ],
)
def test_new_type(old: Any, value: Any, new: Any, expected: Any, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    check(Card(model(a=new), stored(model(a=old), a=value)), "a", expected, warning, caplog)


@pytest.mark.parametrize(("value", "new"), [(SECRET, int), (SecretBytes(b"AAA"), str), (SecretBytes(b"AAA"), SecretStr), (math.inf, str)])
def test_new_type_that_does_not_fit(value: Any, new: Any) -> None:
    with pytest.raises(EncodingError) as error:
        Card(model(a=new), stored(model(a=type(value)), a=value)).do()
    assert "AAA" not in str(error.value)


def test_aliased_field_and_shared_list(caplog: pytest.LogCaptureFixture) -> None:
    class Old(Base):
        first: Annotated[list[SecretStr], Field(alias="First")] = []
        second: list[SecretStr] = []

    shared = [SECRET]
    card = Card(model(x=SecretStr), data := stored(Old, first=shared, second=shared))
    card.actor.migrate(lambda state: {"x": state["First"][0] + state["second"][0]} if "First" in state else state)
    check(card, "x", SecretStr("AAAAAA"), "", caplog)
    edited = json.dumps(json.loads(data) | {"second": ["new"]}).encode()
    check(Card(Old, edited), "second", [SecretStr("new")], "", caplog)


def test_root_models_share_notes_with_their_roots(caplog: pytest.LogCaptureFixture) -> None:
    root = RootModel[list[int]]
    card, shared, whole = Card(model(a=list[int], b=root, c=root, d=root, e=list[int])), [1], root([2])
    card.set(a=shared, b=root.model_construct(shared), c=whole, d=whole, e=whole.root)
    state = card.do()
    assert (state.b.root is state.a, state.c is state.d, state.e is state.c.root, caplog.text) == (True, True, True, "")


def test_hook_never_gets_stars_for_a_secret_that_has_no_place() -> None:
    card = Card(model(x=str), b'{"renamed":"**********","$millstream":{".a":{"secret":"AAA"}}}')
    card.actor.migrate(lambda state: state)
    with pytest.raises(EncodingError, match="millstream actor edit"):
        card.do()


def test_hook_that_changes_nothing(caplog: pytest.LogCaptureFixture) -> None:
    card = Card(Session)
    card.set(token=SECRET, key=SecretBytes(b"\xff"), _seen=3, _cache={"a": deque([math.inf], 2)})
    before = json.loads(card.stored)
    card.actor.migrate(lambda state: copy.deepcopy(state))
    card.do()
    assert (json.loads(card.stored), caplog.text) == (before, "")


def test_shared_deque_passes_a_hook(caplog: pytest.LogCaptureFixture) -> None:
    kind, shared = model(a=deque[int], b=deque[int]), deque([1], 2)
    card = Card(kind, stored(kind, a=shared, b=shared))
    card.actor.migrate(lambda state: state)
    state = card.do()
    assert (state.a is state.b, state.b.maxlen, caplog.text) == (True, 2, "")


def test_private_attributes(caplog: pytest.LogCaptureFixture) -> None:
    class Old(Base):
        _low: float = 0
        _seen: int = 0

    class New(Base):
        low: float = 0
        _count: int = 0

    card = Card(New, data := stored(Old, _low=math.inf, _seen=3))
    card.actor.migrate(lambda state: {"low": state["_low"], "_count": state["_seen"]} if "_low" in state else state)
    check(card, "low", math.inf, "", caplog)
    check(card, "_count", 3, "", caplog)
    check(Card(Old, json.dumps(json.loads(data) | {"_seen": 4}).encode()), "_seen", 4, "", caplog)
    check(Card(New, stored(Old, _seen=3)), "_count", 0, "attribute _seen, which New lacks", caplog)


@pytest.mark.parametrize(
    ("kind", "value", "edit", "expected", "warning"),
    [
        (SecretStr, SECRET, {"a": "new"}, SecretStr("new"), ""),
        (SecretBytes, SecretBytes(b"\xff"), {"a": "new"}, SecretBytes(b"new"), ""),
        (SecretStr, SECRET, {"a": None}, None, ""),
        (SecretStr, SECRET, {"$millstream": {}}, SecretStr("**********"), "has stars"),
        (list[SecretStr], [SECRET, SecretStr("B")], {"a": ["**********"]}, [SECRET], "go by position"),
        (float, math.inf, {"a": 1.5}, 1.5, ""),
        (deque[int], deque([1], 1), {"a": [1, 2]}, deque([1, 2]), "more items than"),
        (np.ndarray, np.ones(1, "int8"), {"a": [2, 3]}, np.array([2, 3], "int8"), ""),
        (np.ndarray, np.ones(1, "int8"), {"a": [1.5]}, np.array([1.5]), "do not fit its dtype"),
        (np.ndarray, np.array(["a"]), {"a": ["long"]}, np.array(["long"]), "do not fit its dtype"),
    ],
)
def test_edit(kind: Any, value: Any, edit: dict[str, Any], expected: Any, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    state = model(a=kind)
    check(Card(state, json.dumps(json.loads(stored(state, a=value)) | edit).encode()), "a", expected, warning, caplog)


@pytest.mark.node
def test_migration_on_a_node(node: Node) -> None:
    def assign(ctx: Context[Any], _: int) -> None:
        ctx.state.a = ctx.state.b = SECRET

    def read(ctx: Context[Any], _: int) -> None:
        ctx.reply([secret.get_secret_value() for _, secret in ctx.state])

    app = App("secrets", version="1")
    app.actor(assign, name="card", state=model(a=SecretStr, b=SecretStr), partitions=1)
    with node.serving(app) as client:
        client.call("card", "a", 0)
        client.call("card", "edited", 0)
        for state, is_refused in (('{"a": "new"}', True), ('{"a": "new", "$millstream": {}}', False)):
            edit = node.start_cli("actor", "edit", "secrets", "card", "edited", state)
            assert (edit.wait(PATIENCE) != 0, "private attributes" in edit.log) == (is_refused, is_refused)
    app = App("secrets", version="2")
    card = app.actor(read, name="card", state=model(x=SecretStr, b=SecretStr), partitions=1)
    card.migrate(lambda state: {"x": "Bearer " + state["a"], "b": state["b"]} if "a" in state else state)
    with node.serving(app) as client:
        assert [client.call("card", "a", 0) for _ in range(2)] == [["Bearer AAA", "AAA"]] * 2


@pytest.mark.parametrize(
    ("change", "is_shared", "warning"),
    [
        (lambda a, b: {"x": a, "y": b}, True, ""),
        (lambda a, b: {"x": b, "y": a}, True, ""),
        (lambda a, b: {"x": a}, False, ""),
        (lambda a, b: {"x": a.append(2) or a, "y": b}, False, "were one object"),
        (lambda a, b: {"x": list(a), "y": list(b)}, False, "were one object"),
    ],
)
def test_hook_moves_a_shared_object(change: Any, is_shared: bool, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    shared = [1]
    card = Card(model(x=list[int], y=list[int]), stored(model(a=list[int], b=list[int]), a=shared, b=shared))
    card.actor.migrate(lambda state: change(state["a"], state["b"]) if "a" in state else state)
    assert [(state := card.do()).x is state.y for _ in range(2)] == [is_shared] * 2
    assert [warning in line for line in caplog.messages] == [True] * bool(warning)


@pytest.mark.parametrize(
    ("change", "zone", "warning"),
    [
        (lambda a: a, BERLIN, ""),
        (lambda a: datetime.fromisoformat(a).astimezone(BERLIN), BERLIN, ""),
        (lambda a: datetime.fromisoformat(a), None, "has no time zone"),
        (lambda a: a.replace("2024", "2025"), None, "has no time zone"),
    ],
)
def test_hook_moves_a_zoned_time(change: Any, zone: ZoneInfo | None, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    card = Card(model(x=datetime), stored(model(a=datetime), a=datetime(2024, 7, 1, tzinfo=BERLIN)))
    card.actor.migrate(lambda state: {"x": change(state["a"])} if "a" in state else state)
    assert [getattr(card.do().x.tzinfo, "key", None) for _ in range(2)] == [zone and zone.key] * 2
    assert [warning in line for line in caplog.messages] == [True] * bool(warning)


@pytest.mark.parametrize(
    ("edited", "warning"),
    [
        (b'{"a":["AAA"]}', "SQL has shown it"),
        (b'{"a":["AAA"],"$millstream":{".a":{".0":{"secret":"old"}}}}', ""),
        (b'{"a":["**********"],"$millstream":{".a":{".0":{"secret":"AAA"}}}}', ""),
    ],
)
def test_edit_adds_a_secret(edited: bytes, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    check(Card(model(a=list[SecretStr]), edited), "a", [SECRET], warning, caplog)
