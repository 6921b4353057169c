"""Goal: a type means the same behind a `type` statement, and an annotation may be deferred. Method: examples on the driver."""

from collections import deque
from dataclasses import dataclass, field
from decimal import Decimal
from typing import TYPE_CHECKING, Literal

import pydantic
import pytest

from millstream import App, Context, EncodingError, UsageError
from millstream._codec import decoder
from millstream.testing import Driver

if TYPE_CHECKING:
    from logging import Logger

type Last[T] = deque[T]
type Tree = list[Tree] | int
type Money = Decimal
type Blob = bytes
type Row[*Ts] = tuple[*Ts]
type Counts[K, V = int] = dict[K, V]


class Price(pydantic.BaseModel):
    amount: Money
    tree: Tree = 0


@dataclass
class Seen:
    prices: Last[Decimal] = field(default_factory=lambda: deque(maxlen=2))


type Added = Literal["add"]


@dataclass
class Add:
    price: Money
    kind: Added = "add"


@dataclass
class Clear:
    kind: Literal["clear"] = "clear"


type Command = Add | Clear
type SeenContext = Context[Seen]
type Commands = list[Command]
type Quote = Price


def test_aliases_of_states_messages_and_contexts() -> None:
    app = App("test")

    @app.actor
    def shop(ctx: SeenContext, command: Command) -> None:
        if isinstance(command, Add):
            ctx.state.prices.append(command.price)

    driver = Driver(app)
    for message in (Add(Decimal("0.10")), Clear(), Add(Decimal("0.20")), Add(Decimal("0.30"))):
        driver.send(shop, "a", message)
    state = driver.state(shop, "a")
    assert state == Seen(deque([Decimal("0.20"), Decimal("0.30")]))
    assert state.prices.maxlen == 2


def test_aliases_of_a_model_and_of_a_batch() -> None:
    app = App("test")

    @app.batch_actor(state=Quote, initial=lambda: Price(amount=Decimal(0)))
    def total(contexts: list[SeenContext], commands: Commands) -> None:
        for ctx, command in zip(contexts, commands, strict=True):
            ctx.state.amount += command.price
            ctx.state.tree = [ctx.state.tree, 1]

    driver = Driver(app)
    for _ in range(2):
        driver.send(total, "a", Add(Decimal("0.10000000000000000001")))
    assert driver.state(total, "a") == Price(amount=Decimal("0.20000000000000000002"), tree=[[0, 1], 1])


def test_alias_that_refers_to_itself_outside_a_model() -> None:
    with pytest.raises(UsageError, match="the state has a type alias that refers to itself"):
        App("test").actor(lambda ctx, message: None, name="tree", state=Tree, initial=list)


def test_alias_of_bytes_stays_json() -> None:
    actor = App("test").actor(lambda ctx, message: None, name="blob", state=Blob, initial=bytes)
    assert actor.definition.state_format == "json"
    assert decoder(Blob, "it")(b'"aGk="') == b"hi"


def test_arguments_of_aliases() -> None:
    assert decoder(Row[int, str], "it")(b'[1,"a"]') == (1, "a")
    assert decoder(Counts[str], "it")(b'{"a":1}') == {"a": 1}
    with pytest.raises(EncodingError):
        decoder(Counts[str], "it")(b'{"a":"x"}')


def test_handler_with_a_name_that_only_a_type_checker_knows() -> None:
    def shop(ctx: Context[None], message: Logger) -> None: ...

    with pytest.raises(UsageError, match="the annotations of shop: name 'Logger' is not defined"):
        App("test").actor(shop)


class Logging(pydantic.BaseModel):
    _total: Decimal = Decimal(0)
    _log: Logger | None = None


def test_attribute_beside_a_name_that_only_a_type_checker_knows() -> None:
    app = App("test")

    @app.actor
    def shop(ctx: Context[Logging], amount: int) -> None:
        ctx.state._total += amount

    driver = Driver(app)
    for amount in (1, 2):
        driver.send(shop, "a", amount)
    assert repr(driver.state(shop, "a")._total) == "Decimal('3')"
