"""The drill's applications on librdkafka and aiokafka. See ../doc.go."""
import asyncio
import os
import sys
import threading

import aiokafka
import confluent_kafka

KEYS = 60
TUNED_LIBRDKAFKA = {
    "socket.timeout.ms": 4000,
    "socket.connection.setup.timeout.ms": 2000,
    "topic.metadata.refresh.interval.ms": 5000,
}
TUNED_AIOKAFKA = {"request_timeout_ms": 4000}


def say(*words):
    """Prints a line with one write, so that the lines of threads do not mix."""
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def report(name, n, error):
    if error:
        say(name, "failed", n, repr(error))
    else:
        say(name, "sent", n)


def forever(step):
    def loop():
        while True:
            step()

    threading.Thread(target=loop, daemon=True).start()


def start_librdkafka(brokers, name, group):
    common = {"bootstrap.servers": brokers, "client.id": name} | (TUNED_LIBRDKAFKA if ".tuned" in name else {})
    config = common | {"group.id": group, "auto.offset.reset": "earliest"}
    if ".rack" in name:
        config["client.rack"] = "c"
    if ".848" in name:
        config["group.protocol"] = "consumer"

    consumer = confluent_kafka.Consumer(config)
    consumer.subscribe([name])
    producer = confluent_kafka.Producer(common | {"enable.idempotence": ".tuned" in name})

    def read():
        message = consumer.poll(1)
        if message is not None and not message.error():
            say(name, "read", message.value().decode())

    forever(read)
    forever(lambda: producer.poll(1))
    return lambda n: producer.produce(name, str(n), partition=n % 3, on_delivery=lambda error, _: report(name, n, error))


def start_aiokafka(brokers, name, group):
    common = {"bootstrap_servers": brokers} | (TUNED_AIOKAFKA if ".tuned" in name else {})
    loop = asyncio.new_event_loop()
    forever(loop.run_forever)

    async def consume():
        async with aiokafka.AIOKafkaConsumer(name, group_id=group, auto_offset_reset="earliest", **common) as consumer:
            while True:
                try:
                    say(name, "read", (await consumer.getone()).value.decode())
                except aiokafka.errors.KafkaError as error:
                    say(name, repr(error))

    async def connect():
        acks = {"acks": "all"} if "." in name else {}
        connected = aiokafka.AIOKafkaProducer(enable_idempotence=".tuned" in name, **acks, **common)
        await connected.start()
        return connected

    async def send(n):
        try:
            await producer.send_and_wait(name, str(n).encode(), partition=n % 3)
            report(name, n, None)
        except aiokafka.errors.KafkaError as error:
            report(name, n, error)

    asyncio.run_coroutine_threadsafe(consume(), loop)
    producer = asyncio.run_coroutine_threadsafe(connect(), loop).result()
    return lambda n: asyncio.run_coroutine_threadsafe(send(n), loop)


def start_keyed_librdkafka(brokers, name):
    producer = confluent_kafka.Producer({"bootstrap.servers": brokers})
    forever(lambda: producer.poll(1))
    return lambda n: producer.produce(name, str(n), str(n % KEYS), on_delivery=lambda error, _: report(name, n, error))


def start_keyed_aiokafka(brokers, name):
    loop = asyncio.new_event_loop()
    forever(loop.run_forever)
    due = asyncio.Queue()

    async def connect():
        connected = aiokafka.AIOKafkaProducer(bootstrap_servers=brokers)
        await connected.start()
        return connected

    async def send_in_order():
        while True:
            n = await due.get()
            try:
                result = await producer.send(name, b"%d" % n, b"%d" % (n % KEYS))
                result.add_done_callback(lambda done, n=n: report(name, n, done.exception()))
            except aiokafka.errors.KafkaError as error:
                report(name, n, error)

    producer = asyncio.run_coroutine_threadsafe(connect(), loop).result()
    asyncio.run_coroutine_threadsafe(send_in_order(), loop)
    return lambda n: loop.call_soon_threadsafe(due.put_nowait, n)


def main(brokers, *apps):
    senders = []
    for app in apps:
        name, group, _ = app.split(",")
        if ".keyed" in name:
            start = start_keyed_aiokafka if name.startswith("aiokafka") else start_keyed_librdkafka
            senders.append(start(brokers, name))
        else:
            start = start_aiokafka if name.startswith("aiokafka") else start_librdkafka
            senders.append(start(brokers, name, group))

    for line in sys.stdin:
        for send in senders:
            send(int(line))
    os._exit(0)


main(*sys.argv[1:])
