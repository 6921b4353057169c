"""Finds users who log in with a program, and reports each program once."""

from dataclasses import dataclass

from millstream import App, Context


@dataclass
class Login:
    agent: str


app = App("detectors-agents")


@app.actor(topics=["detectors-logins"])
def user(ctx: Context[set[str]], login: Login) -> None:
    if login.agent.startswith(("curl/", "python-requests/")) and login.agent not in ctx.state:
        ctx.state.add(login.agent)
        ctx.emit("detectors-alerts", {"detector": "agents", "why": f"logs in with {login.agent}", "points": 7})


if __name__ == "__main__":
    app.run()
