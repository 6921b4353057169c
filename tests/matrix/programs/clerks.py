"""The topology `actors` of topologies.go, as a worker. Its argument is the name of the application and of its input."""

import sys
from dataclasses import dataclass

from millstream import App, Context


@dataclass
class Item:
    id: int
    bucket: int
    weight: int


@dataclass
class Sum:
    bucket: int = 0
    total: int = 0


app = App(sys.argv[1])


@app.actor(topics=[sys.argv[1]])
def clerk(ctx: Context[int], item: Item) -> None:
    ctx.state += 1  # a repeated item must not replace its own timer
    ctx.timer(str(ctx.state), after=3, payload=item)
    ctx.timer("late", after=50 * 60, payload=item)  # only a wrong clock fires it, which repeats the item
    if ctx.is_call:
        ctx.reply(item)


@clerk.on_timer
def hand_on(ctx: Context[int], item: Item) -> None:
    ctx.send("ledger", ctx.id, item)


@app.actor()
def ledger(ctx: Context[Sum], item: Item) -> None:
    ctx.state = Sum(item.bucket, ctx.state.total + item.weight)


app.run()
