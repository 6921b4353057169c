"""The worker of ../doc.go with confluent-kafka."""

import os
import sys
import threading
from collections.abc import Callable, Iterable

import confluent_kafka as ck

POLL_SECONDS = 0.2

name, role, topic = sys.argv[1:4]
properties: dict[str, str] = dict(arg.split("=", 1) for arg in sys.argv[4:])
stopped = threading.Event()


def report(*words: object) -> None:
    os.write(1, (" ".join(map(str, (name, *words))) + "\n").encode())


def report_record(kind: str, record: ck.Message) -> None:
    report(kind, record.topic(), record.partition(), record.offset(), record.delivery_count() or 0)


def reporter(kind: str) -> Callable[[ck.Consumer, list[ck.TopicPartition]], None]:
    def callback(_: ck.Consumer, partitions: list[ck.TopicPartition]) -> None:
        for p in partitions:
            report(kind, p.topic, p.partition)

    return callback


def checked(records: Iterable[ck.Message | None]) -> list[ck.Message]:
    """Returns the records of a poll, and raises any error that the client leaves to the application."""
    present = [record for record in records if record is not None]
    for record in present:
        if record.error():
            raise ck.KafkaException(record.error())
    return present


def subscribe() -> ck.Consumer:
    consumer = ck.Consumer(properties)
    consumer.subscribe([topic], on_assign=reporter("assigned"), on_revoke=reporter("revoked"), on_lost=reporter("lost"))
    return consumer


def consume() -> None:
    with subscribe() as consumer:
        while not stopped.is_set():
            for record in checked([consumer.poll(POLL_SECONDS)]):
                report_record("read", record)


def retrying(call: Callable[..., None], *args: object) -> None:
    while True:
        try:
            return call(*args)
        except ck.KafkaException as e:
            if not e.args[0].retriable():
                raise


def copy() -> None:
    producer = ck.Producer({"bootstrap.servers": properties["bootstrap.servers"], "transactional.id": properties.pop("transactional.id")})
    retrying(producer.init_transactions)
    with subscribe() as consumer:
        while not stopped.is_set():
            records = checked(consumer.consume(500, POLL_SECONDS))
            owned = {p.partition for p in consumer.assignment()}  # consume() may have served a revocation
            if records := [r for r in records if r.partition() in owned]:
                transact(producer, consumer, records)


def transact(producer: ck.Producer, consumer: ck.Consumer, records: list[ck.Message]) -> None:
    producer.begin_transaction()
    try:
        for r in records:
            producer.produce(topic + "-out", r.value(), r.key(), r.partition())
        ends = {r.partition(): ck.TopicPartition(topic, r.partition(), r.offset() + 1) for r in records}
        retrying(producer.send_offsets_to_transaction, list(ends.values()), consumer.consumer_group_metadata())
        stopped.wait(POLL_SECONDS)  # so that a kill is likely to hit an open transaction
        retrying(producer.commit_transaction)
        report("copied")
    except ck.KafkaException as e:
        print(e, file=sys.stderr)
        retrying(producer.abort_transaction)  # raises if the error was fatal
        for partition, first in {r.partition(): r.offset() for r in reversed(records)}.items():
            consumer.seek(ck.TopicPartition(topic, partition, first))
        report("aborted")


def outcome(record: ck.Message) -> ck.AcknowledgeType:
    if record.key() == b"reject":
        return ck.AcknowledgeType.REJECT
    if record.key() == b"release" or record.key() == b"retry" and record.delivery_count() == 1:
        return ck.AcknowledgeType.RELEASE
    return ck.AcknowledgeType.ACCEPT


def share() -> None:
    explicit = "share.acknowledgement.mode" in properties
    with ck.ShareConsumer(properties) as consumer:
        consumer.subscribe([topic])
        while not stopped.is_set():
            accepted = []
            for record in checked(consumer.poll(POLL_SECONDS)):
                report_record("acquired", record)
                if not explicit or outcome(record) == ck.AcknowledgeType.ACCEPT:
                    report_record("accepted", record)
                    accepted.append(record)
                if explicit:
                    consumer.acknowledge(record, outcome(record))
            confirmed = {p.partition for p, error in consumer.commit_sync().items() if error is None}
            for record in accepted:
                if record.partition() in confirmed:
                    report_record("confirmed", record)


def hold() -> None:
    with ck.ShareConsumer(properties) as consumer:
        consumer.subscribe([topic])
        records: list[ck.Message] = []
        while not records and not stopped.is_set():
            records = checked(consumer.poll(POLL_SECONDS))
        for record in records:
            report_record("acquired", record)
        stopped.wait()


def await_end_of_input() -> None:
    os.read(0, 1)
    stopped.set()


threading.Thread(target=await_end_of_input, daemon=True).start()
{"consume": consume, "copy": copy, "share": share, "hold": hold}[role]()
