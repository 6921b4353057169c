"""confluent-kafka at a door with TLS and logins; secured_test.go says what its arguments and lines mean."""
import sys

from confluent_kafka import Consumer, KafkaError, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from roles import must, say

ADDRESS, CA, CERT, KEY, USER, PASSWORD = sys.argv[1:]


def settings(way, password=PASSWORD):
    how = {"bootstrap.servers": ADDRESS, "ssl.ca.location": CA}
    if way == "certificate":
        return how | {"security.protocol": "SSL", "ssl.certificate.location": CERT, "ssl.key.location": KEY}
    return how | {"security.protocol": "SASL_SSL", "sasl.mechanism": way, "sasl.username": USER, "sasl.password": password}


def write(how, topic, value):
    """Returns the first thing that the program is told: None for an acknowledgement."""
    told = []
    p = Producer(how | {"error_cb": lambda e: e.code() == KafkaError._ALL_BROKERS_DOWN or told.append(e)})
    p.produce(topic, value, on_delivery=lambda e, _: told.append(e))
    while not told:
        p.poll(0.02)
    p.purge()
    return told[0]


def work(way):
    name, how = f"{USER}.{way}", settings(way)
    admin = AdminClient(how)
    admin.create_topics([NewTopic(name, 1)])[name].result()
    error = write(how | {"enable.idempotence": True}, name, way)
    must(error is None, error)
    c = Consumer(how | {"group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 20})
    c.subscribe([name])
    m = c.poll()
    must(m.error() is None, m.error())
    c.commit(m, asynchronous=False)
    c.close()
    say("ok", m.value().decode())


def refused(what, how):
    error = write(how, "vault", "x")
    if error is not None:
        say(what, error)


for way in "SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "certificate":
    work(way)
    if way != "certificate":
        refused("wrong " + way, settings(way, "not-" + PASSWORD))
refused("denied", settings("PLAIN"))
refused("plaintext", {"bootstrap.servers": ADDRESS, "message.timeout.ms": 1000})
