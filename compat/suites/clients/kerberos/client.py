"""kafka-python with a ticket file. "TOPIC" produces the KEY:VALUE lines of its input, and "TOPIC N" prints N keys."""
import itertools
import os
import sys

import kafka

topic = sys.argv[1]
login = dict(
    bootstrap_servers=os.environ["SERVERS"], security_protocol="SASL_SSL", ssl_cafile="broker.crt", sasl_mechanism="GSSAPI")

if len(sys.argv) > 2:
    consumer = kafka.KafkaConsumer(topic, auto_offset_reset="earliest", **login)
    for record in itertools.islice(consumer, int(sys.argv[2])):
        print(record.key.decode())
    consumer.close()
else:
    producer = kafka.KafkaProducer(**login)
    for line in sys.stdin.buffer:
        key, value = line.split(b":")
        producer.send(topic, value, key).get(60)
    producer.close()
