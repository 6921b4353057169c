"""aiokafka at a door with TLS and logins; secured_test.go says what its arguments and lines mean."""
import asyncio
import io
import logging
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.admin import AIOKafkaAdminClient, NewTopic
from aiokafka.errors import KafkaError
from aiokafka.helpers import create_ssl_context

from roles import must, say

ADDRESS, CA, CERT, KEY, USER, PASSWORD = sys.argv[1:]


def settings(way, password=PASSWORD):
    if way == "certificate":
        context = create_ssl_context(cafile=CA, certfile=CERT, keyfile=KEY)
        return dict(bootstrap_servers=ADDRESS, security_protocol="SSL", ssl_context=context)
    return dict(bootstrap_servers=ADDRESS, security_protocol="SASL_SSL", ssl_context=create_ssl_context(cafile=CA),
                sasl_mechanism=way, sasl_plain_username=USER, sasl_plain_password=password)


async def write(how, topic, value):
    p = AIOKafkaProducer(enable_idempotence=True, **how)
    try:
        await p.start()
        await p.send_and_wait(topic, value.encode())
    finally:
        await p.stop()


async def work(way):
    name, how = f"{USER}.{way}", settings(way)
    admin = AIOKafkaAdminClient(**how)
    await admin.start()
    made = await admin.create_topics([NewTopic(name, 1, 1)])
    must(made.topic_errors[0][1] == 0, made)
    await admin.close()
    await write(how, name, way)
    async with AIOKafkaConsumer(name, group_id=name, auto_offset_reset="earliest", enable_auto_commit=False,
                                fetch_max_wait_ms=20, **how) as c:
        m = await c.getone()
        await c.commit()
    say("ok", m.value.decode())


async def refused(what, how):
    """Why a bootstrap has failed is only in the client's log."""
    log = logging.StreamHandler(io.StringIO())
    logging.root.addHandler(log)
    try:
        await write(how, "vault", "x")
    except KafkaError as e:
        say(what, repr(e), *log.stream.getvalue().split())
    logging.root.removeHandler(log)


async def play():
    for way in "SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "certificate":
        await work(way)
        if way != "certificate":
            await refused("wrong " + way, settings(way, "not-" + PASSWORD))
    await refused("denied", settings("PLAIN"))
    await refused("plaintext", dict(bootstrap_servers=ADDRESS))


asyncio.run(play())
