"""Goal: all forms of a handler give the same results, on the driver and on a node. Method: seeded scenarios, compared for each actor."""

import asyncio
import random
from collections.abc import Callable
from typing import Any

import pytest
from processes import Node, until

from millstream import App, Client, Context, RefusedError, Reply, ServerError
from millstream.testing import Driver

FORMS = ["plain", "threads", "async", "batch", "batch-all"]
OPERATIONS = ["add", "add", "add", "delete", "raise", "refuse", "send", "set", "cancel"]
IDS = [f"é{n}" for n in range(12)]


def handle(ctx: Context[list[int]], message: tuple[str, int]) -> None:
    operation, n = message
    ctx.emit("out", [operation, ctx.has_state, ctx.is_call, ctx.state])
    ctx.state.append(n)
    ctx.reply(sum(ctx.state))
    match operation:
        case "delete":
            ctx.delete_state()
        case "raise":
            raise KeyError(n)
        case "refuse":
            raise RefusedError("no")
        case "send":
            ctx.send("delay", f"{ctx.id}/{n}", n)  # an actor of its own, so that the result does not depend on timing
        case "set":
            ctx.timer(f"t{n % 3}", after=3600)
        case "cancel":
            ctx.cancel_timer(f"t{n % 3}")


async def handle_async(ctx: Context[list[int]], message: tuple[str, int]) -> None:
    await asyncio.sleep(0)
    handle(ctx, message)


def handle_batch(contexts: list[Context[list[int]]], messages: list[tuple[str, int]]) -> None:
    for ctx, message in zip(contexts, messages, strict=True):
        handle(ctx, message)


def build(form: str) -> App:
    app = App("agree")
    options = {"name": "log", "topics": ["in"], "on_error": "dead_letter", "attempts": 1}
    if form.startswith("batch"):
        app.batch_actor(distinct=form == "batch", **options)(handle_batch)
    else:
        app.actor(handle_async if form == "async" else handle, concurrency=1 if form == "plain" else 4, **options)

    @app.actor(expire_after=1)
    def delay(ctx: Context[str], n: int) -> None:
        ctx.state = "/".join(ctx.sender)
        ctx.timer("first", after=-1, payload=n)
        ctx.timer("cancelled", after=0.01)
        ctx.timer("last", after=1.5)

    @delay.on_timer
    def due(ctx: Context[str], payload: int | None) -> None:
        ctx.cancel_timer("cancelled")
        ctx.emit("out", [ctx.timer_name, payload, ctx.state])
        if ctx.timer_name == "last":
            for n in range(4):
                ctx.ask(invert, ctx.id, n, tag=str(n))

    @app.actor(on_error="skip")
    def invert(ctx: Context, n: int) -> None:
        if n == 1:
            raise RefusedError("no")
        if n != 3:
            ctx.reply(1 / n)

    @delay.on_reply(invert)
    def inverted(ctx: Context[str], reply: Reply[float]) -> None:
        ctx.emit("out", [ctx.sender, reply.tag, reply.value, reply.error is None])

    return app


def scenario(seed: int) -> tuple[list[Any], list[Any]]:
    """Returns records and calls. Some cannot be decoded, and each actor's last record leaves -1 in its state."""
    rng = random.Random(seed)
    messages = [(rng.choice(IDS), [rng.choice(OPERATIONS), n] if rng.random() < 0.97 else "invalid") for n in range(400)]
    return messages[:350] + [(id, ["add", -1]) for id in IDS], [*messages[350:], (IDS[0], "invalid")]


def call_and_inspect(target: Driver | Client, calls: list[Any]) -> dict[str, Any]:
    def reply(call: Callable[..., Any], *arguments: object) -> Any:
        try:
            return call("log", *arguments)
        except ServerError as error:
            return error.code

    replies = [reply(target.call, *call) for call in calls]
    return {"replies": replies} | {id: (target.state("log", id), set(target.timers("log", id))) for id in IDS}


def by_key(records: list[Any]) -> list[Any]:
    return sorted(records, key=lambda record: record[0])


def on_driver(form: str, records: list[Any], calls: list[Any]) -> dict[str, Any]:
    driver = Driver(build(form))
    driver.publish_all("in", records)
    outcome = call_and_inspect(driver, calls)
    driver.advance(60)
    assert all(driver.state("delay", key) is None for key, _ in driver.emitted("out"))
    return outcome | {"out": by_key(driver.emitted("out")), "dead": sorted(failure.actor.id for failure in driver.dead_letters)}


@pytest.mark.parametrize("seed", range(3))
def test_forms_agree(seed: int) -> None:
    expected = on_driver("plain", *scenario(seed))
    for form in FORMS[1:]:
        assert on_driver(form, *scenario(seed)) == expected, form


def test_comparison_finds_a_duplicate() -> None:
    records, calls = scenario(0)
    assert on_driver("plain", records + records[-1:], calls) != on_driver("plain", records, calls)


@pytest.mark.node
@pytest.mark.parametrize(("seed", "form"), list(enumerate(FORMS)))
def test_node_agrees(node: Node, seed: int, form: str) -> None:
    records, calls = scenario(seed)
    expected = on_driver(form, records, calls)
    node.create("in", "out")
    node.publish("in", records)
    with node.serving(build(form)) as client:
        until(lambda: all(-1 in (client.state("log", id) or []) for id in IDS))
        outcome = call_and_inspect(client, calls)
        keys = {key for key, _ in node.read("out", len(expected["out"]))}
        until(lambda: all(client.state("delay", key) is None for key in keys))
        dead = node.cli("consume", "agree-dead-letter", "--read-committed", "--exit-at-end", "-f", r"%k\n").split()
        assert outcome | {"out": by_key(node.read("out")), "dead": sorted(dead)} == expected
