"""nlp-kafka-rest-api, a client of Confluent's REST proxy, against a member: rest_proxy.py URL.

It produces, and reads twice in one group, and prints a line for each record that it gets.
"""
import sys
import time

from kafka_rest.kafka_rest import Consumer, Producer

# Its consumer reads the topic whose name ends in -response.
producer = Producer(kafka_rest_api_url=sys.argv[1], topic_id="orders-response")


def read(count):
    deadline = time.monotonic() + 120
    with Consumer(kafka_rest_api_url=sys.argv[1], topic_id="orders", consumer_group="shop") as consumer:
        while count > 0 and time.monotonic() < deadline:
            for record in consumer.consume_earliest():
                print("got", f"{record['key']}={record['value']['payload']}")
                count -= 1


producer.produce([1, "zwö"], "shop", keys=["a", "b"])
read(2)
producer.produce([3], "shop", keys=["c"])
read(1)
