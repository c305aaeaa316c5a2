"""Usage: main.py BOOTSTRAP DIRECTORY, where DIRECTORY is that of `sluice local`."""

import json
import os
import re
import subprocess
import sys
import time
import traceback

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource
from confluent_kafka.schema_registry import (
    Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer,
    record_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2
from schema_registry.client import SchemaRegistryClient as OtherClient, schema as other_schema
from schema_registry.serializers import AvroMessageSerializer, JsonMessageSerializer

servers, directory = sys.argv[1:]
failed = False


def step(name, check, *args):
    global failed
    try:
        check(*args)
        print("ok", name, flush=True)
    except Exception as e:
        traceback.print_exc()
        print(f"FAIL {name}: {e!r}"[:500], flush=True)
        failed = True


def equal(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def rejected(code, call, *args):
    try:
        call(*args)
    except SchemaRegistryError as e:
        equal(e.error_code, code)
        return e.error_message
    raise AssertionError(f"no error {code}")


def sluice(*args):
    return subprocess.run([os.environ["SLUICE_BIN"], *args], check=True, stdout=subprocess.PIPE, text=True).stdout


def registry_url(admin, broker):
    resource = ConfigResource(ConfigResource.Type.BROKER, str(broker))
    return admin.describe_configs([resource])[resource].result(60)["sluice.schema.registry.advertised.url"].value


def registry(index):
    """Returns a client with an empty cache. Writers and readers use different brokers."""
    live = sorted(urls.values())
    return SchemaRegistryClient({"url": live[index % len(live)], "timeout": 60})


def record(name, *fields):
    return json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": list(fields)})


ID, NOTE = {"name": "id", "type": "long"}, {"name": "note", "type": "string", "default": "none"}
ITEM = {"type": "object", "title": "Item", "properties": {"id": {"type": "integer"}}, "additionalProperties": False}

MONEY_PROTO = 'syntax = "proto3"; package shop; message Money { int64 cents = 1; }'
ORDER_PROTO = """syntax = "proto3"; package shop;
import "shop/money.proto"; import "google/protobuf/timestamp.proto";
message Other { string name = 1; }
message Order { Money total = 1; google.protobuf.Timestamp at = 2; optional string note = 3; }"""
MONEY_FILE = """name: "shop/money.proto" package: "shop" syntax: "proto3"
message_type { name: "Money" field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 } }"""
ORDER_FILE = """name: "shop/order.proto" package: "shop" syntax: "proto3"
dependency: "shop/money.proto" dependency: "google/protobuf/timestamp.proto"
message_type { name: "Other" field { name: "name" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }
message_type { name: "Order" oneof_decl { name: "_note" }
  field { name: "total" number: 1 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Money" }
  field { name: "at" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
  field { name: "note" number: 3 label: LABEL_OPTIONAL type: TYPE_STRING oneof_index: 0 proto3_optional: true } }"""
EVENTS_FILE = """name: "shop/events.proto" package: "shop" syntax: "proto3"
message_type { name: "Events" field { name: "labels" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Events.LabelsEntry" }
  nested_type { name: "LabelsEntry" options { map_entry: true }
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING } }
  nested_type { name: "Paid" field { name: "order" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } }
  nested_type { name: "Refunded" field { name: "reason" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING } } }"""
for text in MONEY_FILE, ORDER_FILE, EVENTS_FILE:
    descriptor_pool.Default().AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
Order = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName("shop.Order"))
ORDER = Order(total={"cents": 5}, at=timestamp_pb2.Timestamp(seconds=9), note="gift")

written = []  # (topic, a function from a registry to a deserializer, the expected value)


def round_trip(topic, serializer, value, deserializer, want=None):
    sluice("topic", "create", topic, "-p", "1", "-r", str(len(urls)), "-b", servers, "-q")
    headers, errors = [], []
    data = serializer(value, SerializationContext(topic, MessageField.VALUE, headers))
    producer = Producer({"bootstrap.servers": servers})
    producer.produce(topic, data, headers=headers, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    equal(errors, [None])
    written.append((topic, deserializer, value if want is None else want))
    read(*written[-1])


def read(topic, deserializer, want):
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "reader", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition(topic, 0, 0)])
    deadline, message = time.monotonic() + 60, None
    while (message is None or message.error()) and time.monotonic() < deadline:
        message = consumer.poll(1)
    consumer.close()
    equal(deserializer(registry(1))(message.value(), SerializationContext(topic, MessageField.VALUE, message.headers())), want)


def avro(topic):
    round_trip(topic, AvroSerializer(registry(0), record("Order", ID)), {"id": 1},
               lambda r: AvroDeserializer(r, record("Order", ID, NOTE)), {"id": 1, "note": "none"})
    context = SerializationContext(topic, MessageField.VALUE)
    AvroSerializer(registry(1), record("Order", ID, NOTE))({"id": 1, "note": ""}, context)
    breaking = AvroSerializer(registry(0), record("Order", ID, {"name": "total", "type": "int"}))
    message = rejected(409, breaking, {"id": 1, "total": 2}, context)
    assert re.search("total.*default", message), message
    equal(registry(1).get_versions(topic + "-value"), [1, 2])


def avro_references(topic):
    registry(0).register_schema(topic + ".Customer", Schema(record("Customer", ID), "AVRO"))
    schema = Schema(record("Invoice", {"name": "customer", "type": "shop.Customer"}), "AVRO",
                    [SchemaReference("shop.Customer", topic + ".Customer", 1)])
    round_trip(topic, AvroSerializer(registry(1), schema), {"customer": {"id": 7}}, AvroDeserializer)


def avro_registered_first(topic):
    serializer = AvroSerializer(registry(0), record("Order", ID), conf={"auto.register.schemas": False})
    rejected(40401, serializer, {"id": 1}, SerializationContext(topic, MessageField.VALUE))
    registry(1).register_schema(topic + "-value", Schema(json.dumps(json.loads(record("Order", ID)), indent=2), "AVRO"))
    round_trip(topic, serializer, {"id": 1}, AvroDeserializer)


def avro_guid_in_header(topic):
    conf = {"schema.id.serializer": header_schema_id_serializer, "subject.name.strategy": record_subject_name_strategy}
    value = {"id": 1 << 50}  # The deserializer rejects fewer than six bytes, even if the id is in a header.
    round_trip(topic, AvroSerializer(registry(0), record("Event", ID), conf=conf), value, AvroDeserializer)
    assert "shop.Event" in registry(1).get_subjects()


def json_schema(topic):
    registry(0).register_schema(topic + ".item", Schema(json.dumps(ITEM), "JSON"))
    schema = Schema(json.dumps({"title": "Basket", "type": "object", "properties": {"item": {"$ref": "item.json"}}}), "JSON",
                    [SchemaReference("item.json", topic + ".item", 1)])
    round_trip(topic, JSONSerializer(schema, registry(0)), {"item": {"id": 4}}, lambda r: JSONDeserializer(None, schema_registry_client=r))


def protobuf(topic):
    round_trip(topic, ProtobufSerializer(Order, registry(0)), ORDER, lambda r: ProtobufDeserializer(Order, schema_registry_client=r))
    text = registry(1).get_latest_version(topic + "-value").schema.schema_str
    assert "message Order" in text, text


def protobuf_registered_as_text(topic):
    """The serializer sends descriptors, which must match the text that a build has registered."""
    registry(0).register_schema("shop/money.proto", Schema(MONEY_PROTO, "PROTOBUF"))
    equal(registry(0).get_versions("shop/money.proto"), [1])
    registry(0).register_schema(topic + "-value", Schema(ORDER_PROTO, "PROTOBUF", [SchemaReference("shop/money.proto", "shop/money.proto", 1)]))
    for conf in {"auto.register.schemas": False, "use.latest.version": True}, {}:
        ProtobufSerializer(Order, registry(1), conf)(ORDER, SerializationContext(topic, MessageField.VALUE))
    round_trip(topic, ProtobufSerializer(Order, registry(1), {"auto.register.schemas": False}), ORDER,
               lambda r: ProtobufDeserializer(Order, schema_registry_client=r))
    equal(registry(0).get_versions(topic + "-value"), [1])


def protobuf_nested_after_map(topic):
    paid = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName("shop.Events.Paid"))
    round_trip(topic, ProtobufSerializer(paid, registry(0)), paid(order="a"), lambda r: ProtobufDeserializer(paid, schema_registry_client=r))
    equal(json.loads(sluice("consume", topic, "-e", "-q", "-b", servers)), {"order": "a"})


def other_client(subject):
    writer, reader = (OtherClient(url, timeout=60) for url in sorted(urls.values())[:2])
    first, breaking = other_schema.AvroSchema(record("Order", ID)), other_schema.AvroSchema(record("Order", {"name": "x", "type": "int"}))
    data = AvroMessageSerializer(writer).encode_record_with_schema(subject, first, {"id": 8})
    equal(AvroMessageSerializer(reader).decode_message(data), {"id": 8})
    data = JsonMessageSerializer(writer).encode_record_with_schema(subject + ".json", other_schema.JsonSchema(ITEM), {"id": 9})
    equal(JsonMessageSerializer(reader).decode_message(data), {"id": 9})
    equal(reader.check_version(subject, first).version, 1)
    equal(reader.test_compatibility(subject, breaking), False)
    writer.update_compatibility("NONE", subject)
    equal(reader.get_compatibility(subject), "NONE")
    schema_id = writer.register(subject, breaking)
    equal(reader.get_schema(subject).schema_id, schema_id)
    assert (subject, 2) in [(v.subject, v.version) for v in reader.get_schema_subject_versions(schema_id)]
    equal(writer.delete_version(subject, 1), 1)
    equal(writer.delete_subject(subject), [2])
    assert subject not in reader.get_subjects()


def run_all(phase):
    for check in (avro, avro_references, avro_registered_first, avro_guid_in_header, json_schema, protobuf, protobuf_registered_as_text,
                  protobuf_nested_after_map, other_client):
        step(f"{check.__name__.replace('_', ' ')}, {phase} the failover", check, f"{check.__name__}-{phase}".replace("_", "-"))


admin = AdminClient({"bootstrap.servers": servers})
brokers = admin.list_topics(timeout=60).brokers
urls = {broker: registry_url(admin, broker) for broker in brokers}
equal(len(urls), 3)
run_all("before")

controller = json.loads(sluice("cluster", "status", "-o", "json", "-b", servers))["controller"]
sluice("local", "kill", str(controller), "--data", directory, "-q")
dead = urls.pop(controller)
servers = ",".join(f"{b.host}:{b.port}" for b in brokers.values() if b.id != controller)
failing_over = SchemaRegistryClient({"url": ",".join([dead, *urls.values()]), "timeout": 60})
step("a client with several URLs registers during the failover",
     lambda: equal(registry(0).get_schema(failing_over.register_schema("during", Schema('"int"', "AVRO"))).schema_str, '"int"'))
step("earlier records are readable after the failover", lambda: [read(*w) for w in written])
run_all("after")
sys.exit(failed)
