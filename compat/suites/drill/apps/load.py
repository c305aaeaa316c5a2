"""The benchmark's loads on librdkafka and aiokafka. See ./start."""
import asyncio
import collections
import os
import sys
import threading
import time

VALUE_BYTES = 1000
VALUES = [os.urandom(VALUE_BYTES) for _ in range(4096)]
REPORT_SECONDS = 0.02


def report(count):
    os.write(1, b"count %d\n" % count)


class Schedule:
    """Numbers the records of a producer's rounds."""

    def __init__(self):
        self.sent = 0

    def round(self, line):
        """Yields the key and the value of each record, and the seconds until it is due."""
        millis, rate = map(int, line.split())
        first = self.sent
        began = time.monotonic()
        while (elapsed := time.monotonic() - began) < millis / 1000:
            wait = (self.sent - first) / rate - elapsed if rate else 0
            yield b"%d" % self.sent, VALUES[self.sent % len(VALUES)], wait
            self.sent += 1


class Tally:
    """Checks and counts a consumer's records, and reports the count until the process ends."""

    def __init__(self):
        self.read = 0
        self.next = collections.defaultdict(int)
        threading.Thread(target=self.keep_reporting, daemon=True).start()

    def keep_reporting(self):
        while True:
            report(self.read)
            time.sleep(REPORT_SECONDS)

    def add(self, partition, offset, value):
        if offset != self.next[partition] or len(value) != VALUE_BYTES:
            sys.exit(f"unexpected record at offset {offset} of partition {partition}")
        self.next[partition] += 1
        self.read += 1


def produce_librdkafka(brokers, topic):
    import confluent_kafka

    producer = confluent_kafka.Producer({"bootstrap.servers": brokers})
    schedule = Schedule()
    for line in sys.stdin:
        for key, value, wait in schedule.round(line):
            if wait > 0:
                time.sleep(wait)
                producer.poll(0)
            while True:
                try:
                    producer.produce(topic, value, key)
                    break
                except BufferError:
                    producer.poll(1)
        producer.flush()
        report(schedule.sent)


def consume_librdkafka(brokers, topic, group):
    import confluent_kafka

    consumer = confluent_kafka.Consumer({"bootstrap.servers": brokers, "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    tally = Tally()
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            sys.exit(str(message.error()))
        tally.add(message.partition(), message.offset(), message.value())


async def produce_aiokafka(brokers, topic):
    import aiokafka

    schedule = Schedule()
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=brokers) as producer:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for key, value, wait in schedule.round(line):
                if wait > 0:
                    await asyncio.sleep(wait)
                await producer.send(topic, value, key)
            await producer.flush()
            report(schedule.sent)


async def consume_aiokafka(brokers, topic, group):
    import aiokafka

    tally = Tally()
    async with aiokafka.AIOKafkaConsumer(topic, bootstrap_servers=brokers, group_id=group, auto_offset_reset="earliest") as consumer:
        async for message in consumer:
            tally.add(message.partition, message.offset, message.value)


match sys.argv[1:]:
    case ["librdkafka", brokers, topic]:
        produce_librdkafka(brokers, topic)
    case ["librdkafka", brokers, topic, group]:
        consume_librdkafka(brokers, topic, group)
    case ["aiokafka", brokers, topic]:
        asyncio.run(produce_aiokafka(brokers, topic))
    case ["aiokafka", brokers, topic, group]:
        asyncio.run(consume_aiokafka(brokers, topic, group))
    case _:
        sys.exit("usage: load.py CLIENT BROKERS TOPIC [GROUP]")
