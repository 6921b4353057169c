"""Reports every tenth login of a user. Usage: volume.py VERSION, which is also the points of an alert."""

import sys
from dataclasses import dataclass

from millstream import App, Context


@dataclass
class User:
    logins: int = 0


version = int(sys.argv[1]) if sys.argv[1:] else 1
app = App("detectors-volume", version=str(version))


@app.actor(topics=["detectors-logins"])
def user(ctx: Context[User], login: dict) -> None:
    ctx.state.logins += 1
    if ctx.state.logins % 10 == 0:
        ctx.emit("detectors-alerts", {"detector": f"volume v{version}", "why": f"{ctx.state.logins} logins", "points": version})


if __name__ == "__main__":
    app.run()
