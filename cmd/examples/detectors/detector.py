"""The detector robots: finds logins by programs. It knows two topics and Kafka's protocol, and nothing of Millstream.

usage: python3 detector.py HOST:PORT      It ends with its standard input.
"""

import json
import sys
import threading

try:
    from confluent_kafka import Consumer, KafkaException, Producer
except ImportError:
    sys.exit("the detector in Python needs a Kafka client: pip install confluent-kafka")

server = {"bootstrap.servers": sys.argv[1]}
logins = Consumer({**server, "group.id": "detectors-robots", "auto.offset.reset": "earliest", "enable.auto.commit": False})
# The downstream job looks for a user in the partition that Java's and Go's clients choose. This one has another default.
alerts = Producer({**server, "partitioner": "murmur2_random", "enable.idempotence": True})


def delivered(error: object, _: object) -> None:
    if error:
        raise KafkaException(error)


until_the_end = threading.Thread(target=sys.stdin.read, daemon=True)
until_the_end.start()
logins.subscribe(["detectors-logins"])
while until_the_end.is_alive():
    records = logins.consume(500, timeout=0.1)
    for record in records:
        if record.error():
            raise KafkaException(record.error())
        agent = json.loads(record.value())["agent"]
        if agent.startswith(("curl/", "python-requests/")):
            alert = {"detector": "robots", "why": "logs in with " + agent, "points": 7}
            alerts.produce("detectors-alerts", key=record.key(), value=json.dumps(alert), on_delivery=delivered)
    if records:
        alerts.flush()  # first the alerts, then the offset commit: at least once
        logins.commit(asynchronous=False)
logins.close()
