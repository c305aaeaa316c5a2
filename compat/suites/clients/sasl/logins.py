"""Produces a record with each named client and each login of $LOGINS."""
import asyncio
import os
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor

BROKER, CA = os.environ["BROKER"], os.environ["BROKER_CA"]

if "kafka-python-2.0" in sys.argv:  # It carries a six that Python 3.12 and later cannot load.
    import six

    sys.modules.setdefault("kafka.vendor.six.moves", six.moves)


def confluent(mechanism, secret, timeout):
    from confluent_kafka import KafkaException, Producer

    settings = {"sasl.username": "alice", "sasl.password": secret}
    if mechanism == "OAUTHBEARER":
        settings = {"oauth_cb": lambda _: (secret, time.time() + 600)}
    producer = Producer({
        "bootstrap.servers": BROKER, "security.protocol": "SASL_SSL", "ssl.ca.location": CA, "sasl.mechanism": mechanism,
        "message.timeout.ms": timeout * 1000, "log_level": 0, **settings})
    results = []
    producer.produce("logins", b"confluent", on_delivery=lambda error, _: results.append(error))
    producer.flush()
    if results != [None]:
        raise KafkaException(results)


def options(mechanism, secret, provider):
    return dict(
        bootstrap_servers=BROKER, security_protocol="SASL_SSL", ssl_context=ssl.create_default_context(cafile=CA),
        sasl_mechanism=mechanism, sasl_plain_username="alice", sasl_plain_password=secret, sasl_oauth_token_provider=provider)


def aiokafka(mechanism, secret, timeout):
    from aiokafka import AIOKafkaProducer
    from aiokafka.abc import AbstractTokenProvider

    class Provider(AbstractTokenProvider):
        async def token(self):
            return secret

    async def produce():
        producer = AIOKafkaProducer(**options(mechanism, secret, Provider()))
        try:
            await producer.start()
            await producer.send_and_wait("logins", b"aiokafka")
        finally:
            await producer.stop()

    asyncio.run(asyncio.wait_for(produce(), timeout))


def kafka_python(mechanism, secret, timeout):
    import kafka

    if kafka.__version__.startswith("2.0"):  # sends raw tokens after SaslHandshake v0
        from kafka.oauth import AbstractTokenProvider
        limit = "api_version_auto_timeout_ms"
    else:
        from kafka.net.sasl.oauth import AbstractTokenProvider
        limit = "bootstrap_timeout_ms"

    class Provider(AbstractTokenProvider):
        def token(self):
            return secret

    producer = kafka.KafkaProducer(max_block_ms=timeout * 1000, **{limit: timeout * 1000}, **options(mechanism, secret, Provider()))
    try:
        producer.send("logins", b"kafka-python").get(timeout)
    finally:
        producer.close(1)


CLIENTS = {"confluent": confluent, "aiokafka": aiokafka, "kafka-python": kafka_python, "kafka-python-2.0": kafka_python}

# Some clients retry a wrong secret until their timeout, so those attempts run in parallel.
with ThreadPoolExecutor(16) as pool:
    rejections = {}
    for client in sys.argv[1:]:
        for mechanism, secret, wrong in map(str.split, os.environ["LOGINS"].splitlines()):
            name = f"{client} {mechanism}"
            error = pool.submit(CLIENTS[client], mechanism, secret, 30).exception()
            print(f"FAIL {name}: {error!r}" if error else f"ok {name}")
            rejections[name + " with a wrong secret"] = pool.submit(CLIENTS[client], mechanism, wrong, 2)
    for name, attempt in rejections.items():
        print(f"ok {name}" if attempt.exception() else f"FAIL {name}: accepted")
