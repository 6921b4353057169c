"""Follows a captured table, by order and by customer. Usage: orders.py ADDRESS TOPIC."""

import sys
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal

from millstream import App, Context, Input


@dataclass
class Order:
    total: Decimal
    placed: datetime
    tag: bytes


app = App("orders")


@app.actor(topics=[Input(sys.argv[2], rows=True)], partitions=2)
def order(ctx: Context[list[str]], row: Order | None) -> None:
    ctx.state.append(f"{ctx.operation} {row.total} {row.placed.isoformat()} {row.tag.hex()}" if row else str(ctx.operation))


@app.actor(topics=[Input(sys.argv[2], rows=True, id_from_value="customer")], partitions=2)
def customer(ctx: Context[Decimal], row: Order | None) -> None:
    old = ctx.old_row(Order)
    ctx.state += (row.total if row else 0) - (old.total if old else 0)


app.run(sys.argv[1])
