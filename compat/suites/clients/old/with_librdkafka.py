"""Runs one step of compat/suites/clients/old/run with librdkafka 0.11: SERVERS STEP TOPIC [NUMBER...].

The library comes from the wheel of confluent-kafka, whose own binding needs a Python of that time.
"""

import sys
from ctypes import CDLL, POINTER, Structure, c_int, c_int32, c_size_t, c_void_p, create_string_buffer, string_at

PRODUCER, CONSUMER = 0, 1
ANY_PARTITION = -1
COPY_PAYLOAD = 2


class Handle(c_void_p):
    """A pointer that ctypes does not convert to an int."""


class Message(Structure):
    """The first fields of rd_kafka_message_t."""

    _fields_ = [("err", c_int), ("topic", c_void_p), ("partition", c_int32), ("payload", c_void_p), ("len", c_size_t)]


lib = CDLL("librdkafka.so.1")
for constructor in ("conf_new", "new", "topic_new", "topic_partition_list_new"):
    getattr(lib, "rd_kafka_" + constructor).restype = Handle
lib.rd_kafka_consumer_poll.restype = POINTER(Message)

if lib.rd_kafka_version() >> 16 != 11:
    sys.exit("LD_LIBRARY_PATH does not lead to librdkafka 0.11")


def check(code):
    if code:
        sys.exit(f"librdkafka: error {code}")


def client(kind, settings):
    conf, error = lib.rd_kafka_conf_new(), create_string_buffer(512)
    for key, value in settings.items():
        check(lib.rd_kafka_conf_set(conf, key.encode(), value.encode(), error, c_size_t(len(error))))
    return lib.rd_kafka_new(kind, conf, error, c_size_t(len(error)))


def produce(servers, topic, first, last):
    producer = client(PRODUCER, {"bootstrap.servers": servers, "acks": "all", "compression.codec": "lz4"})
    target = lib.rd_kafka_topic_new(producer, topic.encode(), None)
    for n in range(first, last + 1):
        value = b"%d" % n
        size = c_size_t(len(value))
        check(lib.rd_kafka_produce(target, ANY_PARTITION, COPY_PAYLOAD, value, size, value, size, None))
    check(lib.rd_kafka_flush(producer, 60_000))


def consume(servers, topic, count):
    settings = {"bootstrap.servers": servers, "group.id": topic, "auto.offset.reset": "earliest", "enable.partition.eof": "false"}
    consumer = client(CONSUMER, settings)
    check(lib.rd_kafka_poll_set_consumer(consumer))
    topics = lib.rd_kafka_topic_partition_list_new(1)
    lib.rd_kafka_topic_partition_list_add(topics, topic.encode(), ANY_PARTITION)
    check(lib.rd_kafka_subscribe(consumer, topics))

    while count > 0:
        message = lib.rd_kafka_consumer_poll(consumer, 200)
        if not message:
            continue
        text = string_at(message.contents.payload, message.contents.len).decode()
        if message.contents.err:  # such as a broker that is down
            print(text, file=sys.stderr)
        else:
            print(text)
            count -= 1
        lib.rd_kafka_message_destroy(message)
    check(lib.rd_kafka_consumer_close(consumer))  # commits


{"produce": produce, "consume": consume}[sys.argv[2]](sys.argv[1], sys.argv[3], *map(int, sys.argv[4:]))
