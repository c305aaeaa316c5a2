"""Runs one step of compat/suites/clients/old/run with kafka-python 1.4: SERVERS STEP TOPIC [NUMBER...]."""

import itertools
import sys

import six

# The client carries a six that Python 3.12 and later cannot load.
sys.modules.setdefault("kafka.vendor.six.moves", six.moves)

from kafka import KafkaConsumer, KafkaProducer  # noqa: E402


def produce(servers, topic, first, last):
    producer = KafkaProducer(bootstrap_servers=servers, acks="all", retries=10)
    sent = [producer.send(topic, key=b"%d" % n, value=b"%d" % n) for n in range(first, last + 1)]
    for future in sent:
        future.get()
    producer.close()


def consume(servers, topic, count):
    consumer = KafkaConsumer(topic, bootstrap_servers=servers, group_id=topic, auto_offset_reset="earliest")
    for record in itertools.islice(consumer, count):
        print(record.value.decode())
    consumer.commit()
    consumer.close()


{"produce": produce, "consume": consume}[sys.argv[2]](sys.argv[1], sys.argv[3], *map(int, sys.argv[4:]))
