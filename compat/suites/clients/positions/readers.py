"""The readers of librdkafka. doc.go describes the input and output."""

import sys
import threading

from confluent_kafka import Consumer, KafkaException, TopicPartition

printing = threading.Lock()


def report(*words):
    with printing:
        print(*words, flush=True)


def read(stop, name, _client, protocol, brokers, group, topics, policy, mode):
    consumer = Consumer({
        "bootstrap.servers": brokers,
        "group.id": group,
        "group.protocol": protocol,
        "auto.offset.reset": "error" if policy == "none" else policy,
        "enable.auto.commit": False,
        "topic.metadata.refresh.interval.ms": 3000,
    })
    if mode == "monitor":
        for partition in consumer.committed([TopicPartition(topics, p) for p in range(2)]):
            report(name, "record", max(partition.offset, -1))
        stop.wait()
    else:
        consumer.subscribe(topics.split(","))

    while not stop.is_set():
        if (message := consumer.poll(0.5)) is None:
            continue
        if message.error():
            report(name, "error", message.error().str())
            continue

        try:
            if mode == "commit":
                consumer.commit(message, asynchronous=False)
        except KafkaException as e:
            report(name, "error", e)
        report(name, "record", message.value().decode())

    consumer.close()
    report(name, "stopped")


stops = {}
for line in sys.stdin:
    match line.split():
        case ["start", name, *settings]:
            stops[name] = threading.Event()
            threading.Thread(target=read, args=(stops[name], name, *settings), daemon=True).start()
        case ["stop", name]:
            stops.pop(name).set()
