"""The librdkafka producer of ./run, which describes its arguments and output."""
import functools
import os
import sys
import time

from confluent_kafka import Producer

topic = sys.argv[1]
size, per_second, seconds = map(int, sys.argv[2:5])
producer = Producer(dict(setting.split("=", 1) for setting in sys.argv[5:]))
value = os.urandom(size)
results = []


def finish(sequence, error, _message):
    millis = 0 if error else (time.monotonic() - began - sequence / per_second) * 1000
    results.append(f"record {sequence} {millis}")


producer.list_topics(topic)
began = time.monotonic()
sent = 0
while (elapsed := time.monotonic() - began) < seconds:
    try:
        while sent <= elapsed * per_second:
            producer.produce(topic, value, str(sent), on_delivery=functools.partial(finish, sent))
            sent += 1
    except BufferError:
        pass  # The record is offered again.
    producer.poll(0)
    time.sleep(0.001)

producer.flush()
print("\n".join(results))
