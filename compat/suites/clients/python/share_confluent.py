"""Share groups with confluent-kafka."""

import time

import confluent_kafka as ck
from confluent_kafka import admin

from scenario import numbered, same

ACCEPT, RELEASE, REJECT = ck.AcknowledgeType.ACCEPT, ck.AcknowledgeType.RELEASE, ck.AcknowledgeType.REJECT


def deliveries(client, name, outcomes):
    """Acknowledges one record with each outcome in a new consumer. Returns their values and delivery counts."""
    got, deadline = [], time.monotonic() + 30
    with ck.ShareConsumer({**client.base, "group.id": name, "share.acknowledgement.mode": "explicit"}) as consumer:
        consumer.subscribe([name])
        while len(got) < len(outcomes) and time.monotonic() < deadline:
            for message in consumer.poll(0.1):
                same("error", message.error(), None)
                consumer.acknowledge(message, outcomes[len(got)])
                got.append((int(message.value()), message.delivery_count()))
            same("failed acknowledgements", [e for e in consumer.commit_sync().values() if e], [])
    return got


def acknowledgements(scenario):
    """Of an accepted, a released and a rejected record, only the released one returns after kill -9."""
    client, name = scenario.client, scenario.topic("queue")
    client.create(name, 1)
    earliest = admin.ConfigEntry("share.auto.offset.reset", "earliest", incremental_operation=admin.AlterConfigOpType.SET)
    client.one(client.admin.incremental_alter_configs([admin.ConfigResource("group", name, incremental_configs=[earliest])]))
    client.produce(name, numbered(0, 3))
    same("first deliveries", deliveries(client, name, [ACCEPT, REJECT, RELEASE]), [(0, 1), (1, 1), (2, 1)])
    scenario.again("crash")
    client.produce(name, numbered(3, 1))
    same("deliveries after kill -9", deliveries(client, name, [ACCEPT, ACCEPT]), [(2, 2), (3, 1)])
