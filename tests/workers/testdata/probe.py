"""The worker of the tests named TestReleased…. It may use only what the package of 0.3.0 has."""

import argparse
import os
import signal
from dataclasses import dataclass
from typing import Any

from millstream import App, Context, PermanentError, RefusedError, Reply, Source

parser = argparse.ArgumentParser()
parser.add_argument("address")
parser.add_argument("--version", default="1")
parser.add_argument("--die-at", type=int, help="the number at which the process kills itself")
parser.add_argument("--drop-mirror", action="store_true")
arguments = parser.parse_args()

app = App("probe", version=arguments.version, dropped_types=["mirror"] if arguments.drop_mirror else [])


# A number passes through every kind of message: record → timer → ask → reply → send → emit.
@dataclass
class Sums:
    numbers: int = 0
    squares: int = 0


@app.actor(topics=["numbers"], on_error="dead_letter", attempts=1)
def sums(ctx: Context[Sums], n: int) -> None:
    if n == 0:
        raise RefusedError("zero is refused")
    ctx.state.numbers += n
    ctx.timer(str(n), after=0.2, payload=n)
    if n == arguments.die_at:
        os.kill(os.getpid(), signal.SIGKILL)
    if n < 0:
        raise ValueError("the state and the timer must not stay")
    ctx.reply(ctx.state.numbers)


@sums.on_timer
def due(ctx: Context[Sums], n: int) -> None:
    ctx.ask(square, ctx.id, n, tag=ctx.timer_name)


@app.actor
def square(ctx: Context, n: int) -> None:
    ctx.reply(n * n)


@sums.on_reply(square)
def squared(ctx: Context[Sums], reply: Reply[int]) -> None:
    ctx.state.squares += reply.value
    ctx.send(report, reply.tag, reply.value)


@app.actor(outputs=["squares"])
def report(ctx: Context, value: int) -> None:
    ctx.emit("squares", value, key=f"{ctx.sender.id}/{ctx.id}")


def mirror(ctx: Context, value: Any) -> None:
    """Emits what it knows of a record, and then the value and the headers without a key."""
    ctx.emit("mirrored", [value, *ctx.source, round(ctx.timestamp.timestamp() * 1000), ctx.is_call, ctx.sender])
    ctx.emit("copies", value, key=None, headers=ctx.headers)


if not arguments.drop_mirror:
    app.actor(mirror, topics=["originals"])


@app.actor
def greedy(ctx: Context[bytes], limit: str) -> None:
    """Goes up to a limit of docs/process/actors.md and docs/process/worker-protocol.md."""
    match limit:
        case "state":
            ctx.state = bytes(900 << 10)
        case "result":
            for _ in range(9):
                ctx.emit("large", bytes(900 << 10), key=None)
        case "effects":
            for n in range(10_000 - 1):  # the reply is one
                ctx.emit("many", n)
        case "names":
            ctx.send(greedy, "i" * 1024, "nothing")
            ctx.timer("t" * 256, after=3600)
    ctx.reply(limit)


attempted: set[Source] = set()


def fail_once(ctx: Context[list[str]], message: str) -> None:
    """Keeps its messages. Only the first attempt of "raise" and "permanent" fails, so the state shows whether there was a second."""
    ctx.state.append(message)
    if message in ("raise", "permanent") and ctx.source not in attempted:
        attempted.add(ctx.source)
        raise PermanentError("give up") if message == "permanent" else KeyError("try again")


for policy in ("fail", "retry", "skip", "dead_letter"):
    app.actor(fail_once, name=policy, topics=[policy], on_error=policy, attempts=1)
app.actor(fail_once, name="twice", topics=["twice"], on_error="skip", attempts=2)

app.run(arguments.address)
