"""Goal: handlers have the documented semantics. Method: small applications on the driver."""

import asyncio
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

import numpy as np
import pytest

from millstream import App, Client, Context, LimitError, MillstreamError, PermanentError, RefusedError, Security, ServerError, UsageError
from millstream.testing import Driver


@pytest.fixture
def app() -> App:
    return App("test")


@pytest.fixture
def driver(app: App) -> Driver:
    return Driver(app)


@pytest.mark.parametrize(
    ("error", "attempts", "dead"), [(KeyError, 3, 1), (SystemExit, 3, 1), (PermanentError, 1, 1), (RefusedError, 1, 0)]
)
def test_message_that_raises_has_no_effect(app: App, driver: Driver, error: type, attempts: int, dead: int) -> None:
    calls = []

    @app.actor(topics=["in"], on_error="dead_letter")
    def log(ctx: Context[list[int]], n: int) -> None:
        calls.append(n)
        ctx.state.append(n)
        ctx.emit("out", ctx.state)
        if n == 2:
            ctx.timer("t", after=1)
            ctx.send(log, "b", 9)
            raise error

    driver.publish_all("in", [("a", 1), ("a", 2), ("a", 3)])
    assert driver.emitted("out") == [("a", [1]), ("a", [1, 3])]
    assert (driver.timers(log, "a"), calls.count(2), len(driver.dead_letters)) == ({}, attempts, dead)


def test_retry_blocks_only_its_actor(app: App, driver: Driver) -> None:
    broken = {"a"}

    @app.actor(topics=["in"], on_error="retry")
    def copy(ctx: Context, n: int) -> None:
        assert ctx.id not in broken
        ctx.emit("out", n)

    driver.publish_all("in", [("a", 1), ("a", 2), ("b", 3)])
    broken.clear()
    driver.advance(1)
    assert driver.emitted("out") == [("b", 3), ("a", 1), ("a", 2)]


def test_timers_are_replaced_and_cancelled_and_delay_expiry(app: App, driver: Driver) -> None:
    start = driver.now

    @app.actor(expire_after=10)
    def alarm(ctx: Context[int], seconds: int) -> None:
        ctx.state += 1
        ctx.timer("ring", at=start + timedelta(seconds=seconds), payload=seconds)
        ctx.timer("never", after=1)
        ctx.cancel_timer("never")

    @alarm.on_timer
    def ring(ctx: Context[int], payload: int) -> None:
        ctx.emit("out", [ctx.timer_name, payload, (ctx.now - start).seconds, ctx.state])

    driver.send(alarm, "a", 5)
    driver.send(alarm, "a", 60)
    driver.advance(69)
    assert (driver.emitted("out"), driver.state(alarm, "a")) == ([("a", ["ring", 60, 60, 2])], 2)
    driver.advance(1)
    assert driver.state(alarm, "a") is None


def test_timer_without_a_handler(app: App, driver: Driver, caplog: pytest.LogCaptureFixture) -> None:
    actor = app.actor(lambda ctx, name: ctx.timer(name, after=1), name="a")
    driver.send(actor, "a", "ring")
    driver.advance(1)
    assert "@a.on_timer" in caplog.text
    actor.on_timer("ring")(lambda ctx: None)
    with pytest.raises(UsageError, match="'rnig' has no handler"):
        driver.send(actor, "a", "rnig")


def test_async_handler_within_a_running_loop(app: App, driver: Driver) -> None:
    @app.actor
    async def double(ctx: Context, n: int) -> None:
        await asyncio.sleep(0)
        ctx.reply(2 * n)

    async def main() -> int:
        return driver.call(double, "a", 4)

    assert asyncio.run(main()) == 8


def test_batch_handler_can_treat_states_as_an_array(app: App, driver: Driver) -> None:
    sizes = []

    @app.batch_actor(topics=["in"])
    def total(contexts: list[Context[float]], values: list[float]) -> None:
        sizes.append(len(values))
        for ctx, value in zip(contexts, np.array([ctx.state for ctx in contexts]) + values, strict=True):
            ctx.state = value

    driver.publish_all("in", [("a", 1), ("b", 2), ("a", 4), ("c", 8)])
    assert (sizes, driver.state(total, "a")) == ([3, 1], 5)


def test_large_results_are_split(app: App, driver: Driver) -> None:
    app.actor(lambda ctx, n: ctx.emit("out", bytes([n]) * 800_000), name="a", topics=["in"])
    driver.publish_all("in", [("a", n) for n in range(30)])
    assert [record.value[0] for record in driver.records("out")] == list(range(30))


def test_context_ends_with_its_handler(app: App, driver: Driver) -> None:
    kept = []
    driver.send(app.actor(lambda ctx, _: kept.append(ctx), name="a"), "a", 1)
    with pytest.raises(UsageError, match="has ended"):
        kept[0].emit("out", 1)


@pytest.mark.parametrize(
    ("body", "kind", "error"),
    [
        (lambda ctx: 1, UsageError, "use ctx.reply"),
        (lambda ctx: ctx.send("b", "a", 1), UsageError, "no actor type 'b'"),
        (lambda ctx: ctx.send("a", 1, 1), UsageError, r"str\(\)"),
        (lambda ctx: ctx.emit({}, "out"), UsageError, "topic first"),
        (lambda ctx: ctx.timer("t"), UsageError, "after= or at="),
        (lambda ctx: ctx.timer("t", at=datetime(2030, 1, 1)), UsageError, "time zone"),
        (lambda ctx: ctx.reply(1) or ctx.reply(2), UsageError, "only once"),
        (lambda ctx: ctx.emit("out", bytes(1 << 20)), LimitError, "message has"),
        (lambda ctx: ctx.state.append("x" * (1 << 20)), LimitError, "state has"),
        (lambda ctx: any(ctx.emit("out", n) for n in range(10**9)), LimitError, "effects"),
        (lambda ctx: any(ctx.emit("out", bytes(800_000)) for _ in range(30)) or None, LimitError, "one message exceed"),
        (lambda ctx: ctx.send("a", "a", 1), MillstreamError, "for ever"),
    ],
)
def test_mistakes_in_handlers(app: App, driver: Driver, body: Any, kind: type, error: str) -> None:
    app.actor(lambda ctx, _: body(ctx), name="a", state=list)
    with pytest.raises(kind, match=error):
        driver.call("a", "a", 1)


@dataclass
class NoDefault:
    n: int


def noop(ctx: Context, message: object) -> None:
    pass


@pytest.mark.parametrize(
    ("mistake", "error"),
    [
        (lambda app: app.run(), "no actor types"),
        (lambda app: app.actor("payments"), "options have names"),
        (lambda app: app.actor(lambda message: None), r"must take \(ctx, message\)"),
        (lambda app: app.actor(noop, topics="a"), "must be a list"),
        (lambda app: app.actor(noop, topic=["a"]), "no option topic"),
        (lambda app: app.actor(noop, on_error="ignore"), "one of fail"),
        (lambda app: app.actor(noop, state=NoDefault), "every field a default"),
        (lambda app: app.actor(noop, state={}), "not a value"),
        (lambda app: app.actor(noop, state=list[complex]), "complex has no JSON form"),
        (lambda app: app.actor(noop) and app.actor(noop), "already has"),
        (lambda app: app.batch_actor()(noop), "two lists"),
        (lambda app: Client("a", "http://localhost:7070"), "without a scheme"),
        (lambda app: Client("localhost:7070"), "comes first"),
        # Creating a client opens no connection.
        (lambda app: Client("a", "node.invalid:7070", security=Security(token="t")), "plain text"),
        (lambda app: Security(user="a"), "go together"),
    ],
)
def test_mistakes_in_declarations(app: App, mistake: Any, error: str) -> None:
    with pytest.raises(UsageError, match=error):
        mistake(app)


def test_invalid_call_does_not_stop_the_application(app: App, driver: Driver) -> None:
    @app.actor
    def typed(ctx: Context, message: NoDefault) -> None:
        pass

    with pytest.raises(ServerError, match=r"INVALID_RECORD.*`n`"):
        driver.call(typed, "a", {})


def test_secrets_are_not_printed() -> None:
    assert "secret" not in repr([Security(user="a", password="secret"), Security(token="secret")])
