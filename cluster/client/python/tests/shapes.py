"""Hypothesis strategies for the types of states, and for what handlers do to them.

Values and changes are drawn as functions, so that each run of a case works on objects of its own.
"""

import dataclasses
import enum
import math
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Annotated, Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import msgspec
import numpy as np
import pydantic
from hypothesis import strategies as st

Change = Callable[[Any], Any]  # returns the value, changed in place, or another one


class Shape(NamedTuple):
    annotation: Any
    new: Callable[[], Any]
    changes: st.SearchStrategy[Change]


class Color(str, enum.Enum):  # noqa: UP042, since users write both kinds
    RED = "red"
    BLUE = "blue"


def leaf(annotation: Any, *values: Any) -> Shape:
    """A shape of immutable values. The first is the default."""
    return Shape(annotation, lambda: values[0], st.sampled_from(values).map(lambda value: lambda _: value))


def changed(annotation: Any, new: Callable[[], Any], *changes: Change) -> Shape:
    return Shape(annotation, new, st.sampled_from(changes))


def done(_: object, value: Any) -> Any:
    """Lets a lambda change a value in place, and return it."""
    return value


AMBIGUOUS = datetime(2024, 10, 27, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
KEYS = st.sampled_from(["a", "b", "", "$millstream", "$value", ".a"])

SURVIVING = [
    leaf(int, 0, -1, 2**70),
    leaf(float, 0.5, -0.0, 0.0, math.inf, -math.inf, math.nan, 1e308),
    leaf(float | None, None, math.inf, 1.0),
    leaf(str, "", "Infinity", "null", '"$millstream"'),
    leaf(Decimal, Decimal(0), Decimal("1.10")),
    leaf(Color, *Color),
    leaf(bytes, b"abcd", b"", b"null"),
    leaf(bytes | None, None, b"", b"abcd"),
    leaf(UUID, UUID(int=0), UUID(int=2**127)),
    leaf(timedelta, timedelta(0), timedelta(days=-1, microseconds=1)),
    leaf(date, date.min, date.max),
    leaf(frozenset[int], frozenset(), frozenset([1])),
    leaf(Any, None, 1, 1.0, True, "NaN", -math.inf),
    leaf(datetime, datetime(2024, 1, 1), AMBIGUOUS, AMBIGUOUS.replace(fold=1), datetime(2024, 1, 1, tzinfo=timezone(timedelta(0), "GMT"))),
    changed(set[int], set, lambda s: done(s.add(len(s)), s)),
    changed(Counter[str], Counter, lambda c: done(c.update("abb"), c), lambda c: done(c.subtract("c"), c)),
    changed(defaultdict[int, list[int]], lambda: defaultdict(list), lambda d: done(d[len(d) % 2].append(1), d)),
    changed(dict[str, int], dict, lambda d: defaultdict(int, d), lambda d: Counter(d), lambda d: {"z": 1, **d}, lambda d: OrderedDict(d)),
    changed(
        np.ndarray,
        lambda: np.zeros(2),
        lambda a: np.append(a, a),
        lambda _: np.array([[0.1, math.inf], [math.nan, -0.0]], "float32"),
        lambda _: np.zeros((0, 3), "uint8"),
        lambda _: np.array([2**64 - 1], "uint64"),
        lambda _: np.array(["2024-01-01T00:00:00.000000001", "NaT"], "datetime64[ns]"),
        lambda _: np.array(["é", ""], "U5"),
    ),
]
SURVIVING_IN_MODELS = [leaf(pydantic.SecretStr, *map(pydantic.SecretStr, ["", "tok-123"]))]

# Each of these may be refused, or get a warning.
DOUBTFUL = [
    leaf(Any, None, (1, 2), AMBIGUOUS, Color.RED, frozenset([1])),
    leaf(bytes, b"", b"\xff", "abcd"),
    leaf(Any, None, b"abcd", Decimal(1)),
    leaf(int, 0, True, 2.0, 2.5),
    leaf(str, "", Color.RED),
    leaf(list[int], (), (1,)),
    changed(dict, dict, lambda d: {**d, 1: 2}, lambda d: {**d, "a": deque([1], 2)}, lambda d: {**d, "a": np.ones(2, "int8")}),
    changed(defaultdict[str, int], lambda: defaultdict(lambda: 7), lambda d: done(d["a"], d), lambda d: defaultdict(lambda: 8, d)),
    changed(np.ndarray, lambda: np.zeros(1), lambda _: np.array([None]), lambda _: np.array([1j]), lambda a: np.ma.array(a)),
]
DOUBTFUL_IN_MODELS = [
    leaf(Annotated[int, pydantic.AfterValidator(lambda n: 2 * n)], 0, 1),
    leaf(Annotated[int, pydantic.Field(exclude=True)], 0, 1),
]


def sequence_of(item: Shape, annotation: Any, new: Callable[[], Any]) -> Shape:
    def append(change: Change) -> Change:
        return lambda items: done(items.append(change(item.new())), items)

    def change_last(change: Change) -> Change:
        return lambda items: done(items.append(change(items.pop() if items else item.new())), items)

    def repeat_first(items: Any) -> Any:
        return done(items.append(items[0] if items else item.new()), items)

    return Shape(annotation, new, item.changes.map(append) | item.changes.map(change_last) | st.just(repeat_first))


def dict_of(item: Shape) -> Shape:
    def at(key: str, change: Change) -> Change:
        return lambda items: done(items.update({key: change(items.pop(key) if key in items else item.new())}), items)

    return Shape(dict[str, item.annotation], dict, st.builds(at, KEYS, item.changes))


def containers_of(item: Shape) -> st.SearchStrategy[Shape]:
    pair = item.changes.map(lambda change: lambda old: (old[0] + 1, change(old[1])))
    return st.sampled_from(
        [
            sequence_of(item, list[item.annotation], list),
            sequence_of(item, deque[item.annotation], lambda: deque(maxlen=2)),
            sequence_of(item, deque[item.annotation], deque),
            dict_of(item),
            Shape(tuple[int, item.annotation], lambda: (0, item.new()), pair),
        ]
    )


def class_of(kind: str, parts: list[Shape]) -> Shape:
    """A class with a field for each part, and a twin of the first, which may come to hold the same object."""
    fields = {f"f{index}": part for index, part in enumerate(parts)} | {"twin": parts[0]}
    name = f"C{len(repr([part.annotation for part in parts]))}_{id(fields)}"
    if kind == "struct":
        made = msgspec.defstruct(name, [(key, part.annotation, msgspec.field(default_factory=part.new)) for key, part in fields.items()])
    elif kind in ("dataclass", "slots"):
        declared = [(key, part.annotation, dataclasses.field(default_factory=part.new)) for key, part in fields.items()]
        made = dataclasses.make_dataclass(name, declared, slots=kind == "slots", namespace={"__module__": __name__})
    else:
        body = {
            key: pydantic.Field(default_factory=part.new, alias=key.upper() if kind == "aliases" else None) for key, part in fields.items()
        }
        fields["_hidden"] = sequence_of(SURVIVING[1], deque[float], lambda: deque(maxlen=2))
        body["_hidden"] = pydantic.PrivateAttr(default_factory=fields["_hidden"].new)
        annotations = {key: part.annotation for key, part in fields.items()}
        made = type(name, (pydantic.BaseModel,), body | {"__annotations__": annotations, "model_config": {"arbitrary_types_allowed": True}})

    def of_field(key: str) -> st.SearchStrategy[Change]:
        return fields[key].changes.map(lambda change: lambda value: done(setattr(value, key, change(getattr(value, key))), value))

    return Shape(made, made, st.one_of(*map(of_field, fields), st.just(lambda value: done(setattr(value, "twin", value.f0), value))))


@st.composite
def shapes(draw: st.DrawFn, *, doubtful: bool) -> Shape:
    """Without `doubtful`, the state is a class, and everything in it must survive."""
    with_models = draw(st.booleans())
    leaves = SURVIVING + SURVIVING_IN_MODELS * 3 * with_models + (DOUBTFUL + DOUBTFUL_IN_MODELS * with_models) * doubtful
    roots = ["model", "aliases"] if with_models else ["dataclass", "slots", "struct"]

    def any_class(kinds: list[str], depth: int) -> Shape:
        return class_of(draw(st.sampled_from(kinds)), [any_shape(depth - 1) for _ in range(draw(st.integers(1, 3)))])

    def any_shape(depth: int) -> Shape:
        form = draw(st.sampled_from(["leaf", "container", "class"])) if depth else "leaf"
        if form == "container":
            return draw(containers_of(any_shape(depth - 1)))
        return any_class([*roots, "dataclass"], depth) if form == "class" else draw(st.sampled_from(leaves))

    return any_shape(3) if doubtful else any_class(roots, 3)


def describe(value: Any, seen: list[Any]) -> Any:
    """Returns all that a handler can see of a value. It shares no code with the package's comparison."""
    if isinstance(value, datetime):
        return [value.isoformat(), value.fold, value.tzname(), getattr(value.tzinfo, "key", None)]
    if isinstance(value, pydantic.SecretStr):
        return ["secret", value.get_secret_value()]
    if value is None or isinstance(value, (int, float, str, bytes, Decimal, UUID, date, timedelta, frozenset)):
        return repr(value)
    if not isinstance(value, tuple):
        for index, earlier in enumerate(seen):
            if earlier is value:
                return ["the same as", index]
        seen.append(value)
    facts: list[Any] = [type(value).__name__, getattr(value, "maxlen", None)]
    if isinstance(value, np.ndarray):
        return [*facts, str(value.dtype), list(value.shape), repr(value.tolist())]
    if isinstance(value, set):
        return [*facts, sorted(value)]
    if isinstance(value, defaultdict):
        facts.append(repr(value.default_factory and value.default_factory()))
    if isinstance(value, pydantic.BaseModel):
        facts.append(sorted(value.model_fields_set))
        parts = [*value, ("_hidden", value._hidden)]
    elif isinstance(value, (dict, list, tuple, deque)):
        parts = value.items() if isinstance(value, dict) else enumerate(value)
    else:
        parts = [(name, getattr(value, name)) for name in type(value).__match_args__]
    return [*facts, [[repr(key), describe(part, seen)] for key, part in parts]]
