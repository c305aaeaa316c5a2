"""Produces to the topic clicks and consumes it with librdkafka. It has the input and output of Applications.java."""

import sys
import threading

from confluent_kafka import Consumer, Producer


def say(*words):
    print(*words, flush=True)


def delivered(error, _):
    if error:
        say("failed clicks", error)


def run(settings, stop):
    producer = Producer(settings)
    consumer = Consumer({**settings, "group.id": "clicks"})
    consumer.subscribe(["clicks"])
    while not stop.wait(0.2):
        producer.produce("clicks", sys.argv[1], on_delivery=delivered)
        producer.flush()
        for message in consumer.consume(100, 0):
            if message.error():
                say("failed clicks", message.error())
            else:
                say("done clicks")
    consumer.close()
    producer.close()


threading.excepthook = lambda thrown: say("failed clicks", thrown.exc_value)
for line in sys.stdin:
    words = line.split()
    if words[0] == "start":
        with open(words[2]) as file:
            settings = dict(setting.split("=", 1) for setting in file.read().split())
        stop = threading.Event()
        thread = threading.Thread(target=run, args=(settings, stop), daemon=True)
        thread.start()
    else:
        stop.set()
        thread.join()
        say("stopped clicks")
