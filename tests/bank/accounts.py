"""The contract of doc.go in a Python worker. Usage: accounts.py ADDRESSES CONCURRENCY"""

import sys
from dataclasses import dataclass, field

from millstream import App, Context

DEPOSIT = 1


@dataclass
class Account:
    balance: int = 1000
    open: dict[str, int] = field(default_factory=dict)


@dataclass
class Message:
    op: str
    transfer: str
    amount: int
    to: str = ""


app = App("bank", version="1")


@app.actor(concurrency=int(sys.argv[2]), max_batch=250, partitions=6)
def account(ctx: Context[Account], message: Message) -> None:
    event = "rejected"
    if message.op == "credit":
        event = "credited"
        ctx.state.balance += message.amount
    elif ctx.state.balance >= message.amount:
        event = "debited"
        ctx.state.balance -= message.amount + DEPOSIT
        ctx.state.open[message.transfer] = message.amount
        ctx.send(account, message.to, Message("credit", message.transfer, message.amount))
        ctx.timer(message.transfer, after=0.5)
    ctx.reply({"accepted": event == "debited", "balance": ctx.state.balance})
    ctx.emit("ledger", {"event": event, "transfer": message.transfer, "balance": ctx.state.balance})


@account.on_timer
def release(ctx: Context[Account]) -> None:
    ctx.state.balance += DEPOSIT
    ctx.state.open.pop(ctx.timer_name, None)
    ctx.emit("ledger", {"event": "released", "transfer": ctx.timer_name, "balance": ctx.state.balance})


app.run(sys.argv[1])
