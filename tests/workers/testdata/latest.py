"""Keeps the latest word of each row, and fails on "bad" and on deletes until a file exists. Usage: latest.py ADDRESS TOPIC FILE."""

import sys
from pathlib import Path

from millstream import App, Context, Input

app = App("latest")


@app.actor(topics=[Input(sys.argv[2], rows=True)], partitions=1, on_error="dead_letter", attempts=1)
def row(ctx: Context[str], row: dict | None) -> None:
    ctx.state = row["word"] if row else "deleted"
    if ctx.state in ("bad", "deleted") and not Path(sys.argv[3]).exists():
        raise ValueError("not fixed yet")


app.run(sys.argv[1])
