"""nats-py at a door with TLS and logins: the piece that nats_test.go describes."""
import asyncio
import ssl
import sys

import nats

WAIT = 30
ADDRESS, CA, CERT, KEY, USER, PASSWORD = sys.argv[1:]


async def connect(password):
    tls = ssl.create_default_context(cafile=CA)
    login = {"user": USER, "password": password} if password else {}
    if not password:
        tls.load_cert_chain(CERT, KEY)
    return await nats.connect(f"tls://{ADDRESS}", tls=tls, allow_reconnect=False, connect_timeout=WAIT, **login)


async def main():
    for way, password in (("password", PASSWORD), ("certificate", None)):
        nc, name = await connect(password), f"{USER}-{way}"
        js = nc.jetstream(timeout=WAIT)
        await js.add_stream(name=name, subjects=[f"{USER}.{way}"])
        await js.publish(f"{USER}.{way}", way.encode())
        (m,) = await (await js.pull_subscribe(f"{USER}.{way}", name, stream=name)).fetch(1, timeout=WAIT)
        await m.ack_sync(timeout=WAIT)
        print("ok", m.data.decode(), flush=True)
        await nc.close()
    try:
        await connect("not-" + PASSWORD)
    except nats.errors.Error as e:
        print("wrong", e, flush=True)


asyncio.run(main())
