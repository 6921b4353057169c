"""Goal: the next message sees the state that the last one left, also across versions. Method: examples on the driver."""

import enum
import functools
import json
import math
import threading
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Annotated, Any, Literal
from zoneinfo import ZoneInfo

import msgspec
import numpy as np
import numpy.typing as npt
import pydantic
import pytest
from processes import PATIENCE, Node, Processes, until

from millstream import Actor, App, Context, EncodingError, UsageError
from millstream.context import Address
from millstream.testing import Driver

pytestmark = pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")

ADDRESS = Address("card", "a")
BERLIN = datetime(2024, 10, 27, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))


class Card:
    """One actor, whose state is loaded from its bytes for each message."""

    def __init__(self, kind: Any, stored: bytes = b"", **options: Any) -> None:
        app = App("test")
        self.actor: Actor = app.actor(lambda ctx, _: self._handle(ctx), name="card", state=kind, **options)
        self.driver = Driver(app)
        self.driver._states[ADDRESS] = stored

    def do(self, change: Callable[[Any], object] = lambda _: None) -> Any:
        """Returns the state that the next message would see."""
        self._handle = lambda ctx: (change(ctx.state), None)[1]
        self.driver.send(self.actor, "a", 0)
        return self.driver.state(self.actor, "a")

    def set(self, **fields: Any) -> Any:
        return self.do(lambda state: [setattr(state, *each) for each in fields.items()])

    @property
    def stored(self) -> bytes:
        return self.driver._states[ADDRESS]


@dataclass
class Detector:
    last: deque[float] = field(default_factory=lambda: deque(maxlen=3))
    low: float = math.inf
    mean: npt.NDArray[np.float32] = field(default_factory=lambda: np.zeros(2, "float32"))


@dataclass
class Factories:
    nested: defaultdict[str, defaultdict[str, int]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(lambda: 7)))
    windows: defaultdict[str, deque[int]] = field(default_factory=lambda: defaultdict(functools.partial(deque, maxlen=2)))


class Window(pydantic.BaseModel):
    last: deque[int] = pydantic.Field(default_factory=lambda: deque(maxlen=3))


class Cached(pydantic.BaseModel):
    _cache: str = ""


class Open(pydantic.BaseModel, extra="allow"):
    pass


class Session(pydantic.BaseModel):
    open: Open = Open()
    token: pydantic.SecretStr | None = None
    key: pydantic.SecretBytes | None = None
    twice: Annotated[int, pydantic.AfterValidator(lambda n: 2 * n)] = 0
    excluded: int = pydantic.Field(0, exclude=True)
    _seen: int = 0
    _cache: Any = None

    @pydantic.computed_field
    def has_token(self) -> bool:
        return self.token is not None


@dataclass
class Animal:
    legs: int = 4


class Dog(Animal):
    pass


@dataclass
class Bird(Animal):
    wings: int = 2


class Level(enum.IntEnum):
    LOW = 1


@dataclass
class Plain:
    count: int = 0
    total: float = 0
    at: datetime | None = None
    pet: Animal = field(default_factory=Animal)
    a: list[int] = field(default_factory=list)
    b: list[int] = field(default_factory=list)
    ignored: Any = field(default=None, compare=False)


def test_stored_form() -> None:
    card = Card(Detector)
    card.do(lambda state: state.last.extend([1.5, -math.inf]))
    plain = {"last": [1.5, "-Infinity"], "low": "Infinity", "mean": [0, 0]}
    notes = {".last": {"maxlen": 3, ".1": {"float": True}}, ".low": {"float": True}, ".mean": {"dtype": "float32"}}
    assert json.loads(card.stored) == plain | {"$millstream": notes}
    assert card.driver.state("card", "a", Any) == plain
    assert card.driver.state("card", "a", Detector).last.maxlen == 3


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (float, math.inf),
        (float, -0.0),
        (deque[int], deque([1], 5)),
        (Counter[str], Counter("aab")),
        (defaultdict[str, Animal], defaultdict(Animal)),
        (np.ndarray, np.eye(2, dtype="int16")),
        (dict[str, deque[int]], {"$millstream": deque([1], 2)}),
        (dict, {"$value": 1, "$millstream": {"maxlen": 1}}),
        (dict, {"a": np.ones(2, "int8"), "b": deque([math.nan], 2)}),
        (list[Window], [Window()]),
    ],
)
def test_as_the_state_itself(kind: Any, value: Any, caplog: pytest.LogCaptureFixture) -> None:
    card = Card(kind, initial=lambda: value)
    card.do()
    assert (repr(card.do()), caplog.text) == (repr(value), "")


def test_union_and_dataclass_around_a_model() -> None:
    @dataclass
    class Idle:
        kind: Literal["idle"] = "idle"

    @dataclass
    class Busy(Detector):
        kind: Literal["busy"] = "busy"

    @dataclass
    class Mixed(Detector):
        window: Window = field(default_factory=Window)

    for card, initial in ((Card(Idle | Busy, initial=Busy), Busy), (Card(Mixed), Mixed)):
        assert repr(card.do()) == repr(initial())


def test_factories_come_from_the_defaults() -> None:
    card = Card(list[Factories])
    card.do(lambda state: state.append(Factories()) or state[0].nested["a"])
    [state] = card.do(lambda state: state[0].windows["a"].extend([1, 2, 3]))
    assert (state.nested["a"]["x"], state.nested["b"]["x"], state.windows["a"], state.windows["b"].maxlen) == (7, 7, deque([2, 3]), 2)


def test_what_pydantic_does_not_serialize(caplog: pytest.LogCaptureFixture) -> None:
    card = Card(Session)
    card.set(token=pydantic.SecretStr("tok-123"), key=pydantic.SecretBytes(b"\xff"), _seen=3, _cache={"a": 1}, open=Open(note=[math.inf]))
    state = card.do()
    assert (state.token.get_secret_value(), state.key.get_secret_value()) == ("tok-123", b"\xff")
    assert (state._seen, state._cache, state.open.note) == (3, {"a": 1}, [math.inf])
    assert (state.model_dump(exclude_unset=True).keys() & Session.model_fields.keys(), caplog.text) == ({"open", "token", "key"}, "")


def test_subclass_zone_alias_and_attribute(caplog: pytest.LogCaptureFixture) -> None:
    @dataclass
    class Counting(Plain):
        def __post_init__(self) -> None:
            self.calls = 0

    card, shared = Card(Counting), [1]
    card.set(pet=Dog(), at=BERLIN, a=shared, b=shared, calls=2)
    state = card.do(lambda state: state.a.append(2))
    assert (type(state.pet), repr(state.at), state.b, state.calls, caplog.text) == (Dog, repr(BERLIN), [1, 2], 2, "")


@pytest.mark.parametrize(
    ("kind", "fields", "error"),
    [
        (Factories, {"nested": defaultdict(lambda: 1)}, "state.nested would lose its default_factory"),
        (Detector, {"mean": np.array([None])}, "an array of object is not supported"),
        (Detector, {"mean": np.ma.array([1])}, "numpy.asarray"),
        (Detector, {"last": [1.0]}, "list is read back as a different deque"),
        (Session, {"twice": 1}, "state.twice would change.*validators"),
        (Session, {"excluded": 1}, "state.excluded would change.*excluded"),
        (Plain, {"pet": Bird()}, "state.pet.wings would be lost"),
        (Plain, {"a": (1,)}, "tuple is read back as a different list"),
        (Plain, {"count": True}, "count"),
    ],
)
def test_refused_for_the_message(kind: type, fields: dict[str, Any], error: str) -> None:
    with pytest.raises(EncodingError, match=error):
        Card(kind).set(**fields)


def test_refused_at_the_start() -> None:
    with pytest.raises(UsageError, match="SecretStr has no JSON form"):
        Card(dict[str, pydantic.SecretStr])
    with pytest.raises(EncodingError, match="array of complex128"):
        Card(np.ndarray, initial=lambda: np.array([1j]))


@pytest.mark.parametrize(
    ("kind", "change", "warning"),
    [
        (Plain, lambda s: setattr(s, "count", Level.LOW), "Plain.count would change when it is stored: this Level"),
        (list[Plain], lambda s: s.append(Plain(ignored=(1,))), "Plain.ignored would change"),
        (Window, lambda s: s.last.append(True), "this bool is read back as a different int"),
        (Session, lambda s: setattr(s, "_cache", threading.Lock()), "Session._cache is not stored"),
        (Cached, lambda s: setattr(s, "_cache", "x" * (1 << 20)), "Cached._cache is not stored"),
        (dict, lambda s: s.update(secret=Counter("a")), "state[] would change when it is stored: this Counter"),
        (list[datetime], lambda s: s.append(BERLIN.replace(day=1, fold=0)), "not its time zone"),
    ],
)
def test_what_the_last_release_accepted_gets_one_warning(kind: Any, change: Any, warning: str, caplog: pytest.LogCaptureFixture) -> None:
    card = Card(kind)
    card.do(change)
    card.do(change)
    [line] = caplog.messages
    assert line.startswith("card 'a': ")
    assert warning in line
    if kind in (dict, list[datetime]):
        assert b"$millstream" not in card.stored  # a rollback would take it for data


def test_ordinary_states_are_plain_json(processes: Processes, caplog: pytest.LogCaptureFixture) -> None:
    card = Card(Plain)
    card.set(count=np.int64(1), total=2)
    assert (card.stored, caplog.text) == (b'{"count":1,"total":2,"at":null,"pet":{"legs":4},"a":[],"b":[],"ignored":null}', "")

    # Unlike this file, the program does not ask which fields are set.
    (processes.folder / "program.py").write_text(
        "import millstream.testing, pydantic\n"
        "app, Model = millstream.App('a'), pydantic.create_model('Model', n=(int, 0))\n"
        "app.actor(lambda ctx, _: ctx.state and None, name='a', state=Model)\n"
        "driver = millstream.testing.Driver(app)\n"
        "driver.send('a', 'a', 0)\n"
        "print(driver.state('a', 'a', bytes))\n"
    )
    program = processes.python("program.py")
    assert (program.wait(PATIENCE), program.log) == (0, """b'{"n":0}'\n""")


def test_reserved_names_in_data() -> None:
    card = Card(dict)
    card.do(lambda state: state.update(a="$millstream", b={"$millstream": {}}))
    assert card.stored == b'{"a":"$millstream","b":{"$millstream":{}}}'


def test_unusual_classes_get_no_warning(caplog: pytest.LogCaptureFixture) -> None:
    @dataclass
    class Farm:
        animals: list[Animal] = field(default_factory=lambda: [Animal(), Animal()])

        def __post_init__(self) -> None:
            self.path = Path("farm")
            for index, animal in enumerate(self.animals):
                animal.farm, animal.neighbour = self, self.animals[index - 1]

    class Numbers(pydantic.RootModel):
        root: list[int] = [1]

        def __iter__(self) -> Any:
            return iter(self.root)

    class Constants(Window, ser_json_inf_nan="constants"):
        low: float = math.inf

    farm = Card(Farm).do(lambda state: setattr(state.animals[0], "legs", 3))
    assert (farm.animals[1].neighbour.legs, farm.animals[1].farm is farm) == (3, True)
    assert list(Card(list[Numbers]).do(lambda state: state.append(Numbers([1, 2])))[0]) == [1, 2]
    assert (repr(Card(Constants).do()), caplog.text) == (repr(Constants()), "")


def test_deque_of_the_last_release_is_read_as_before(caplog: pytest.LogCaptureFixture) -> None:
    assert Card(Window, b'{"last":[1,2,3,4,5]}').do().last == deque([1, 2, 3, 4, 5])
    assert "Window.last has no maxlen" in caplog.text


def test_notes_that_do_not_fit_are_ignored() -> None:
    """As after an edit, or after the package of 0.3.0 has changed the fields and kept the notes."""
    notes = {".total": {"float": True}, ".b": {"same": [".a"]}, ".at": {"zone": "Europe/Berlin"}, ".gone": {"maxlen": 1}}
    card = Card(Plain, json.dumps({"total": 1.5, "a": [1], "b": [2], "$millstream": notes}).encode())
    assert card.do() == Plain(total=1.5, a=[1], b=[2])
    assert b"$millstream" not in card.stored


def test_unknown_fields_keep_their_notes() -> None:
    class Older(msgspec.Struct):
        low: float = 0

    newer = Card(Detector)
    newer.do()
    older = Card(Older, newer.stored)
    older.set(low=1.0)
    assert repr(Card(Detector, older.stored).do()) == repr(Detector(low=1.0))


@dataclass
class Renamed:
    count: int = 0


@pytest.mark.parametrize("unknown_fields", ["keep", "drop"])
def test_rename_gets_one_warning(unknown_fields: str, caplog: pytest.LogCaptureFixture) -> None:
    for stored in (b"{}", b'{"count":1,"removed":2}'):
        Card(Renamed, stored, unknown_fields=unknown_fields).do()
    assert caplog.text == ""
    card = Card(Renamed, b'{"total":3}', unknown_fields=unknown_fields)
    card.driver._states[Address("card", "b")] = b'{"total":4}'
    card.do()
    card.driver.send("card", "b", 0)
    [line] = caplog.messages
    assert line.startswith("card 'a': the stored state has total, which its class lacks, and lacks count")
    assert "@card.migrate" in line


def test_migration(caplog: pytest.LogCaptureFixture) -> None:
    @dataclass
    class Newer:
        window: deque[float] = field(default_factory=deque)
        lows: list[float] = field(default_factory=list)

    older = Card(Detector)
    older.do(lambda state: state.last.append(1.0))
    card = Card(Newer, older.stored)

    @card.actor.migrate
    def rename(stored: dict[str, Any]) -> dict[str, Any]:
        return {"window": stored["last"], "lows": [stored["low"]]} if "last" in stored else stored

    expected = repr(Newer(deque([1.0], 3), [math.inf]))
    assert (repr(card.driver.state("card", "a")), repr(card.do()), repr(card.do()), caplog.text) == (expected, expected, expected, "")
    assert b"last" not in card.stored


@pytest.mark.parametrize(("hook", "error"), [(lambda s: None, "must return"), (lambda s: {"count": 100 * s["count"]}, "already migrated")])
def test_mistakes_in_migrations(hook: Any, error: str) -> None:
    card = Card(Renamed, b'{"count":1}')
    card.actor.migrate(hook)
    with pytest.raises(UsageError, match=error):
        card.do()
    assert card.stored == b'{"count":1}'


@pytest.mark.node
@pytest.mark.parametrize("secure", [False, True])
def test_warning_reaches_the_application_log(processes: Processes, secure: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node(processes, *["--secure"] * secure)
    if secure:
        folder: Path = node.data / "security"
        for name, value in {"TLS_CA": folder / "ca.pem", "USER": "admin", "PASSWORD_FILE": folder / "admin.password"}.items():
            monkeypatch.setenv("MILLSTREAM_" + name, str(value))

    def touch(ctx: Context[Any], _: int) -> None:
        assert ctx.state

    for version, kind in enumerate([Detector, Renamed]):
        app = App("renamed", version=str(version))
        app.actor(touch, name="card", state=kind, partitions=1)
        with node.serving(app) as client:
            client.call("card", "4242", 0)
            assert client.state("card", "4242", Detector).low == math.inf
            if kind is Renamed:
                until(lambda: "lacks count" in node.cli("app", "logs", "renamed", "--http", node.http))
    assert ("'4242'" in node.cli("app", "logs", "renamed", "--http", node.http)) != secure
    assert '"Infinity"' in node.cli("actor", "state", "renamed", "card", "4242")
