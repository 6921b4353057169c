"""nats-py against the address that is given: one line for each step that gave what it must."""
import asyncio
import sys

import nats
from nats.js import api, errors

WAIT = 30


def same(got, want):
    assert got == want, f"{got!r}, want {want!r}"


async def refused(error, call):
    try:
        await call
    except error:
        return
    raise AssertionError(f"no {error.__name__}")


async def request(nc, js):
    async def echo(m):
        await m.respond(m.data.upper())

    await nc.subscribe("echo.*", queue="q", cb=echo)
    same((await nc.request("echo.a", b"hello", timeout=WAIT)).data, b"HELLO")
    await refused(nats.errors.NoRespondersError, nc.request("nobody", b"", timeout=WAIT))


async def publish(nc, js):
    await js.add_stream(name="orders", subjects=["orders.>"])
    for n in range(1, 6):
        same((await js.publish(f"orders.{n % 2}", b"%d" % n, headers={"Nats-Msg-Id": str(n), "Note": "a b"})).seq, n)
    again = await js.publish("orders.1", b"1", headers={"Nats-Msg-Id": "1"})
    same((again.seq, again.duplicate), (1, True))


async def pull(nc, js):
    sub = await js.pull_subscribe("orders.1", "odd")
    got = await sub.fetch(3, timeout=WAIT)
    same([(m.data, m.metadata.sequence.stream, m.headers["Note"]) for m in got], [(b"%d" % n, n, "a b") for n in (1, 3, 5)])
    for m in got:
        await m.ack_sync(timeout=WAIT)
    info = await sub.consumer_info()
    same((info.num_pending, info.num_ack_pending, info.ack_floor.stream_seq), (0, 0, 5))
    await refused(asyncio.TimeoutError, sub.fetch(1, timeout=0.3))


async def redelivery(nc, js):
    sub = await js.pull_subscribe("orders.0", "even", config=api.ConsumerConfig(max_ack_pending=1))
    await (await sub.fetch(1, timeout=WAIT))[0].nak()
    m = (await sub.fetch(1, timeout=WAIT))[0]
    same((m.data, m.metadata.num_delivered), (b"2", 2))


async def read_all(sub):
    same([(await sub.next_msg(timeout=WAIT)).data for _ in range(5)], [b"%d" % n for n in range(1, 6)])
    await sub.unsubscribe()


async def push(nc, js):
    await read_all(await js.subscribe("orders.>", queue="pushed"))


async def ordered(nc, js):
    await read_all(await js.subscribe("orders.>", ordered_consumer=True))


async def kv(nc, js):
    bucket = await js.create_key_value(bucket="settings", history=3)
    first = await bucket.create("colour", b"red")
    await bucket.update("colour", b"blue", last=first)
    await refused(errors.KeyWrongLastSequenceError, bucket.update("colour", b"green", last=first))
    await bucket.put("size", b"9")
    await bucket.delete("size")
    same((await bucket.get("colour")).value, b"blue")
    same([e.value for e in await bucket.history("colour")], [b"red", b"blue"])
    same(await bucket.keys(), ["colour"])


async def manage(nc, js):
    same((await js.get_msg("orders", 4)).data, b"4")
    await js.purge_stream("orders", keep=2)
    state = (await js.stream_info("orders")).state
    same((state.messages, state.first_seq, state.last_seq), (2, 4, 5))
    same(await js.delete_msg("orders", 4), True)
    await refused(errors.NotFoundError, js.get_msg("orders", 4))
    same((await js.account_info()).streams, 2)
    await js.delete_stream("orders")
    await refused(errors.NotFoundError, js.stream_info("orders"))


async def main():
    nc = await nats.connect("nats://" + sys.argv[1])
    js = nc.jetstream(timeout=WAIT)
    for step in (request, publish, pull, redelivery, push, ordered, kv, manage):
        await step(nc, js)
        print("ok", step.__name__, flush=True)
    await nc.close()


asyncio.run(asyncio.wait_for(main(), 4 * WAIT))
