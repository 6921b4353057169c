"""Counts and sums the payments of each card in a Millstream worker. Usage: worker.py ADDRESS NAME EMIT_EVERY"""

import sys
from dataclasses import dataclass

from millstream import App, Context

address, name, emit_every = sys.argv[1], sys.argv[2], int(sys.argv[3])


@dataclass
class Payment:
    cents: int
    merchant: str
    country: str


@dataclass
class Card:
    count: int = 0
    cents: int = 0


app = App(name)


@app.actor(topics=["payments"], outputs=[name])
def card(ctx: Context[Card], payment: Payment) -> None:
    state = ctx.state
    state.count += 1
    state.cents += payment.cents
    if state.count % emit_every == 0:
        ctx.emit(name, state)


print("start", flush=True)  # before it registers, because the node works from then on
app.run(address)
