"""The actors of journal.go in a Python worker. Usage: journal.py ADDRESS"""

import sys
from dataclasses import dataclass, field
from datetime import UTC, datetime

from millstream import App, Context, PermanentError


@dataclass
class Journal:
    lines: list[str] = field(default_factory=list)


@dataclass
class Entry:
    text: str
    due_ms: int = 0


app = App("python-journal", version="1")


@app.actor(partitions=2)
def journal(ctx: Context[Journal], entry: Entry) -> None:
    if entry.text == "poison":
        raise PermanentError("this entry cannot be handled")
    if entry.due_ms:
        ctx.timer(entry.text, at=datetime.fromtimestamp(entry.due_ms / 1000, UTC), payload=Entry(entry.text))
    else:
        ctx.state.lines.append(entry.text)


@journal.on_timer
def fire(ctx: Context[Journal], entry: Entry) -> None:
    ctx.state.lines.append(entry.text)


app.run(sys.argv[1])
