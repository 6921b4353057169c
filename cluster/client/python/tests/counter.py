"""A worker for test_worker.py. Usage: counter.py VERSION [rollback]"""

import sys
from pathlib import Path

import millstream

app = millstream.App("counter", version=sys.argv[1])


@app.actor(timeout=300)
def count(ctx: millstream.Context[int], command: str) -> None:
    ctx.state += 1
    if command == "compute":
        app.log.info("computing")
        while not Path("finish").exists():
            sum(range(100_000))
    if command == "bug" and app.version == "1":
        ctx.state //= 0
    ctx.reply([app.version, ctx.state])


app.run(rollback="rollback" in sys.argv)
