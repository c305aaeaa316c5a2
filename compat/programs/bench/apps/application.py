"""The benchmark's application on librdkafka, at its defaults. See the script start."""
import os
import sys
import threading
import time

import confluent_kafka

brokers, truststore, user, password, topic = sys.argv[1:6]
partitions, producer_count, members, size, rate, records = map(int, sys.argv[6:])
config = {
    "bootstrap.servers": brokers,
    "security.protocol": "SASL_SSL",
    "ssl.ca.location": truststore,
    "sasl.mechanism": "SCRAM-SHA-256",
    "sasl.username": user,
    "sasl.password": password,
}
output = open(1, "wb", buffering=1 << 16)  # A binary writer has a lock, so the lines of threads do not mix.
owned = [0] * members
started = 0.0


def consume(member):
    def assigned(_, assignment):
        owned[member] = len(assignment)

    def revoked(*_):
        owned[member] = 0

    consumer = confluent_kafka.Consumer(config | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic], on_assign=assigned, on_revoke=revoked)
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            print(message.error(), file=sys.stderr)
            continue

        n = int.from_bytes(message.value()[:8], "big")
        output.write(b"arrived %d %d\n" % ((time.monotonic() - started) * 1e6, n))


def report(error, _):
    if error:
        print(error, file=sys.stderr)


def produce(producers):
    noise = os.urandom(size - 8)
    for n in range(records):
        early = started + n / rate - time.monotonic()
        if early > 0:
            time.sleep(early)

        producer = producers[n % len(producers)]
        while True:
            try:
                producer.produce(topic, n.to_bytes(8, "big") + noise, str(n), on_delivery=report)
                break
            except BufferError:
                producer.poll(0.01)
        producer.poll(0)

    for producer in producers:
        producer.flush()


def main():
    global started
    producers = [confluent_kafka.Producer(config) for _ in range(producer_count)]
    for producer in producers:
        producer.list_topics(topic)

    for member in range(members):
        threading.Thread(target=consume, args=[member], daemon=True).start()
    while sum(owned) != partitions or min(owned) == 0:
        time.sleep(0.01)

    started = time.monotonic()
    output.write(b"start\n")
    threading.Thread(target=produce, args=[producers], daemon=True).start()
    while True:
        output.flush()
        time.sleep(0.1)


main()
