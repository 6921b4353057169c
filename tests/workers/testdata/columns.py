"""Reads each column of a captured table as several types, and keeps the value or the error. Usage: columns.py ADDRESS TOPIC."""

import sys
from dataclasses import make_dataclass
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any

import pydantic

from millstream import App, Context, Input

DECLARED = {
    "day": date,
    "stamp": datetime,
    "zoned": datetime,
    "days": list[date],
    "ancient": date,
    "midnight": time,
    "offset_time": time,
    "month": timedelta,
    "negative": timedelta,
    "total": Decimal,
    "ratio": float,
    "ratios": list[float],
    "tag": bytes,
    "tags": list[bytes],
    "word": str,
}

app = App("columns")


def read(ctx: Context[str], column: str, row_type: Any) -> str:
    try:
        return repr(getattr(ctx.old_row(row_type), column))
    except Exception as error:
        return "fails: " + str(error).rpartition("; ")[2]


@app.actor(topics=[Input(sys.argv[2], rows=True)], partitions=1)
def row(ctx: Context[str], row: dict) -> None:
    if ctx.operation != "update":
        return
    seen = [f"dict {column} {value!r}" for column, value in row.items()]
    for column, declared in DECLARED.items():
        seen.append(f"class {column} {read(ctx, column, make_dataclass('Row', [(column, declared)]))}")
        seen.append(f"model {column} {read(ctx, column, pydantic.create_model('Row', **{column: (declared, ...)}))}")
        seen.append(f"str {column} {read(ctx, column, make_dataclass('Row', [(column, str)]))}")
    ctx.state = " | ".join(seen)


app.run(sys.argv[1])
