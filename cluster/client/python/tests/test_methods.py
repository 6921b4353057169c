"""Goal: the methods of a type share one state, and have their own types. Method: one program on the driver and on a node."""

import asyncio
from collections import deque
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

import pydantic
import pytest
from processes import Node, until

from millstream import Actor, App, AsyncClient, Context, Input, Reply, ServerError, UsageError
from millstream.testing import Driver


@dataclass
class Account:
    euros: Decimal = Decimal(0)
    confirmed: str = ""


@dataclass
class Transfer:
    to: str
    euros: Decimal


def bank() -> tuple[App, Actor]:
    app = App("bank", version="1")
    account = app.actor_type("account", state=Account, topics=[Input("deposits", method="deposit"), "commands"], partitions=2)

    @account.method
    def deposit(ctx: Context[Account], euros: Decimal) -> Decimal:
        ctx.state.euros += euros
        return ctx.state.euros

    @account.method("balance")
    def read(ctx: Context[Account]) -> Account:
        return ctx.state

    @account.method
    def transfer(ctx: Context[Account], order: Transfer) -> None:
        ctx.state.euros -= order.euros
        ctx.ask(account, order.to, order.euros, method="deposit")
        ctx.send(account, "fees", 1, method="deposit")
        ctx.timer("bonus", after=0.01, method="deposit", payload=Decimal("0.5"))

    @account.method
    def crash(ctx: Context[Account], method: str) -> None:
        ctx.state.euros = Decimal(-1)
        ctx.send(account, "fees", 1, method=method)

    @account.on_reply(account, method="deposit")
    def deposited(ctx: Context[Account], reply: Reply[Decimal]) -> None:
        ctx.state.confirmed = f"{ctx.method} {reply.value}"

    return app, account


def use(client: Any, account: Actor) -> None:
    assert client.call(account, "ada", "10.25", method="deposit") == Decimal("10.25")
    assert client.call("account", "ada", None, method="balance") == {"euros": "10.25", "confirmed": ""}
    for method, message, code, text in [
        ("withdraw", 1, "INVALID_RECORD", 'has no method "withdraw", only: balance, crash, deposit, transfer'),
        ("", 1, "INVALID_RECORD", "needs one of: balance, crash, deposit, transfer"),
        ("transfer", 1, "INVALID_RECORD", "does not fit the type Transfer"),
        ("crash", "lend", "ACTOR_FAILED", 'has no method "lend"'),
    ]:
        with pytest.raises(ServerError) as error:
            client.call(account, "ada", message, method=method)
        assert (error.value.code, text in error.value.message) == (code, True), error.value
    client.send(account, "ada", Transfer("bob", Decimal(3)), method="transfer")


def balances(client: Any, account: Actor) -> list[Account]:
    return [client.call(account, id, None, method="balance") for id in ("ada", "bob", "fees", "eve")]


EXPECTED = [Account(Decimal("7.75"), "deposit 3"), Account(Decimal(3)), Account(Decimal(1)), Account(Decimal(6))]


def test_on_the_driver() -> None:
    app, account = bank()
    driver = Driver(app)
    use(driver, account)
    driver.publish("deposits", "eve", 2)
    driver.publish("commands", "eve", 4, headers={"ms-method": "deposit"})
    driver.advance(1)
    assert balances(driver, account) == EXPECTED


@pytest.mark.node
def test_on_a_node(node: Node) -> None:
    async def read() -> Any:
        async with AsyncClient("bank", node.address) as client:
            await client.send(account, "joe", 2, method="deposit")
            return await client.call(account, "joe", 1, method="deposit")

    app, account = bank()
    with node.serving(app) as client:
        use(client, account)
        node.publish("deposits", [("eve", 2)])
        node.cli("produce", "commands", "-k", "eve", "-H", "ms-method=deposit", input="4\n")
        until(lambda: balances(client, account) == EXPECTED)
        assert asyncio.run(read()) == Decimal(3)


def test_methods_beside_a_plain_handler_and_timers() -> None:
    app = App("a")

    @app.actor(state=int)
    def counter(ctx: Context[int], n: int) -> None:
        ctx.state += n

    assert not counter.definition.fail_calls
    counter.method("get")(lambda ctx: ctx.state)
    timed = app.actor_type("timed", state=int, fail_calls=False)
    timed.method("start")(lambda ctx: ctx.timer("t", after=1))
    timed.on_timer(lambda ctx: ctx.send(counter, "a", 5))
    assert [(each.definition.fail_calls, each.definition.methods) for each in (counter, timed)] == [
        (True, ["", "get"]),
        (False, ["", "start"]),
    ]
    driver = Driver(app)
    driver.send(timed, "a", None, method="start")
    driver.advance(1)
    assert driver.call(counter, "a", None, method="get") == 5
    with pytest.raises(ServerError, match="needs one of: start"):
        driver.call(timed, "a", 1)


def test_mistakes() -> None:
    app = App("a")
    empty = app.actor_type("empty", topics=[Input("t", method="gett")])
    with pytest.raises(UsageError, match="has no methods"):
        Driver(app)
    empty.method("get")(lambda ctx: None)
    with pytest.raises(UsageError, match='no method "gett", only: get'):
        Driver(app)
    with pytest.raises(UsageError, match="already has a method"):
        empty.method("get")(lambda ctx: None)


@dataclass
class Savings(Account):
    rate: int = 0


class Login(pydantic.BaseModel):
    token: pydantic.SecretStr


def reply_of(annotation: Any, value: Any, *, with_context: bool) -> Any:
    app = App("a")
    actor = app.actor_type("t")

    @actor.method
    def get(ctx: Context[None]) -> annotation:
        return ctx.reply(value) if with_context else value

    return Driver(app).call(actor, "a", None, method="get")


@pytest.mark.parametrize("with_context", [False, True])
def test_replies_fit_their_return_types(with_context: bool) -> None:
    ambiguous = datetime(2024, 10, 27, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
    for annotation, value, expected in [
        (float, 1, 1.0),
        (Any, {b"a": Decimal(1)}, {"YQ==": "1"}),
        (int | None, None, None),
        (bytes, b"", b""),
        (list[int], deque([1]), [1]),
        (set[str], {"a", "b", "c"}, {"a", "b", "c"}),
        (dict, {"a": (1, 2)}, {"a": [1, 2]}),
        (Account, {"euros": Decimal(1)}, Account(Decimal(1))),
        (datetime, ambiguous, ambiguous.replace(tzinfo=timezone(timedelta(hours=2)))),
    ]:
        assert reply_of(annotation, value, with_context=with_context) == expected
    for annotation, value, error in [
        (int, "1", "does not fit the type int"),
        (int, None, "is null"),
        (int, b"1", "the bytes in reply"),
        (bytes, "text", "the str in reply"),
        (bytes, None, "the NoneType in reply"),
        (bytes | None, b"", "the bytes in reply"),
        (str, Decimal(1), "the Decimal in reply"),
        (float, 2**53 + 1, "the int in reply"),
        (list[bytes], ["abcd"], "the str in reply.0"),
        (dict, {"at": ambiguous}, "the datetime in reply.at"),
        (dict, {1: 2}, "reply.1 is lost"),
        (set[int], [1, 1], "a different set"),
        (Account, Savings(), "reply.rate is lost"),
        (Login, Login(token="tok"), "the SecretStr in reply.token"),
        (Any, [Login(token="tok")], "reply/0/token is a secret"),
    ]:
        with pytest.raises(ServerError, match=error):
            reply_of(annotation, value, with_context=with_context)


def test_method_that_returns_none_may_only_reply_with_its_context() -> None:
    assert reply_of(None, 1, with_context=True) == 1
    with pytest.raises(ServerError, match="its return type is None"):
        reply_of(None, 1, with_context=False)
