"""The Python producers of this suite, whose script describes the protocol: producers.py CLIENT BROKER"""
import asyncio
import sys
import threading
import time
from concurrent.futures import Future

client, broker = sys.argv[1:]


# Each of these creates a producer. It returns a function that starts a send, and returns one that waits for it.
def librdkafka():
    import confluent_kafka

    producer = confluent_kafka.Producer({"bootstrap.servers": broker, "enable.idempotence": True})

    def send(topic, value):
        result = Future()
        producer.produce(topic, value, on_delivery=lambda error, _: result.set_result(error))

        def wait():
            producer.flush()
            if result.result():
                raise confluent_kafka.KafkaException(result.result())

        return wait

    return send


def kafka_python():
    import kafka

    producer = kafka.KafkaProducer(bootstrap_servers=broker, enable_idempotence=True)
    return lambda topic, value: producer.send(topic, value).get


def aiokafka():
    from aiokafka import AIOKafkaProducer

    async def start():
        producer = AIOKafkaProducer(bootstrap_servers=broker, enable_idempotence=True)
        await producer.start()
        return producer

    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    producer = asyncio.run_coroutine_threadsafe(start(), loop).result()
    return lambda topic, value: asyncio.run_coroutine_threadsafe(producer.send_and_wait(topic, value), loop).result


def attempt(topic, function, *args):
    """Returns whether the function succeeded, and its result."""
    try:
        return True, function(*args)
    except Exception as error:
        print(topic, repr(error), file=sys.stderr, flush=True)
        return False, None


connect = {"librdkafka": librdkafka, "kafka-python": kafka_python, "aiokafka": aiokafka}[client]
producers = {}
for line in sys.stdin:
    topic, *words = line.split()
    if topic not in producers:
        producers[topic] = connect()

    started = []
    for word in words:
        started.append(attempt(topic, producers[topic], topic, b"x" * 5000 if word == "LARGE" else word.encode()))
        time.sleep(0.3)
    print(*("ok" if sent and attempt(topic, wait)[0] else "failed" for sent, wait in started), flush=True)
