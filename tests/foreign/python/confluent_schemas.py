"""confluent-kafka's serializers against a registry: confluent_schemas.py KAFKA REGISTRY.

For each language it reads the first record of the topic go-LANGUAGE, writes one to py-LANGUAGE and reads it back, and offers a
schema that is not compatible. It prints a line for each fact.
"""
import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

kafka, url = sys.argv[1:]


def registry():  # a new one each time, so that nothing is known from before
    return SchemaRegistryClient({"url": url})


def avro(kind):
    return json.dumps({"type": "record", "name": "order", "fields": [{"name": "amount", "type": kind}]})


def json_schema(kind):
    return json.dumps({"title": "order", "type": "object", "properties": {"amount": {"type": kind}}})


def order_class(kind):
    """The second message of a file that imports another."""
    field = descriptor_pb2.FieldDescriptorProto
    pool = descriptor_pool.DescriptorPool()
    pool.Add(descriptor_pb2.FileDescriptorProto(name="shop/note.proto", syntax="proto3", message_type=[{"name": "Note"}]))
    pool.Add(descriptor_pb2.FileDescriptorProto(name="order.proto", syntax="proto3", dependency=["shop/note.proto"], message_type=[
        {"name": "First"},
        {"name": "Order", "field": [
            {"name": "amount", "number": 1, "label": field.LABEL_OPTIONAL, "type": getattr(field, kind)},
            {"name": "note", "number": 9, "label": field.LABEL_OPTIONAL, "type": field.TYPE_MESSAGE, "type_name": ".Note"}]}]))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))


def value_of(topic):
    return SerializationContext(topic, MessageField.VALUE)


def first_of(topic, deserializer):
    consumer = Consumer({"bootstrap.servers": kafka, "group.id": topic})
    consumer.assign([TopicPartition(topic, 0, 0)])
    value = deserializer(consumer.poll(60).value(), value_of(topic))
    consumer.close()
    return value["amount"] if isinstance(value, dict) else value.amount


Order, Other = order_class("TYPE_INT64"), order_class("TYPE_STRING")
producer = Producer({"bootstrap.servers": kafka})
for language, reader, writer, value, breaker, other in [
    ("avro", AvroDeserializer(registry()), AvroSerializer(registry(), avro("long")), {"amount": 7},
     AvroSerializer(registry(), avro("string")), {"amount": "x"}),
    ("json", JSONDeserializer(None, schema_registry_client=registry()), JSONSerializer(json_schema("integer"), registry()), {"amount": 7},
     JSONSerializer(json_schema("string"), registry()), {"amount": "x"}),
    ("protobuf", ProtobufDeserializer(Order, {}, registry()), ProtobufSerializer(Order, registry()), Order(amount=7),
     ProtobufSerializer(Other, registry()), Other(amount="x")),
]:
    topic = "py-" + language
    producer.produce(topic, writer(value, value_of(topic)))
    producer.flush(60)
    print("read", language, first_of("go-" + language, reader), first_of(topic, reader))
    try:
        breaker(other, value_of(topic))
    except SchemaRegistryError as e:
        print("refused", language, e.http_status_code, e.error_message)

r, subject = registry(), "py-avro-value"
r.set_compatibility(subject, "FULL")
print("admin", r.get_compatibility(subject), r.test_compatibility(subject, Schema(avro("int"), "AVRO")),
      r.lookup_schema(subject, Schema(avro("long"), "AVRO")).version, r.get_latest_version(subject).version, r.get_versions(subject),
      "shop/note.proto" in r.get_subjects(), r.delete_subject("go-avro-value"), r.delete_subject("go-avro-value", permanent=True))
