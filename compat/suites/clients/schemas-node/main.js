// Usage: main.js BOOTSTRAP URL URL URL
'use strict';
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');

// The package's index would also load its key management modules.
const dist = '@confluentinc/schemaregistry/dist/';
const { SchemaRegistryClient } = require(dist + 'schemaregistry-client');
const { SerdeType } = require(dist + 'serde/serde');
const { AvroSerializer, AvroDeserializer } = require(dist + 'serde/avro');
const { JsonSerializer, JsonDeserializer } = require(dist + 'serde/json');
const { ProtobufSerializer, ProtobufDeserializer } = require(dist + 'serde/protobuf');
const { create, createFileRegistry, createMutableRegistry, fromBinary } = require('@bufbuild/protobuf');
const { FileDescriptorProtoSchema } = require('@bufbuild/protobuf/wkt');

const [servers, ...urls] = process.argv.slice(2);
assert.equal(urls.length, 3);
urls.forEach((url) => assert.equal(new URL(url).hostname, '127.0.0.1'));

// Each client has an empty cache. Writers and readers use different brokers.
const registry = (n) => new SchemaRegistryClient({ baseURLs: [urls[n]], createAxiosDefaults: { proxy: false, timeout: 60000 } });
const sluice = (args, input) => execFileSync(process.env.SLUICE_BIN, [...args, '-b', servers], { input, encoding: 'utf8' }).trim();

// through sends values to a topic that validates them, and returns what `sluice consume` prints.
function through(topic, ...values) {
  sluice(['topic', 'create', topic, '-q', '-p', '1', '-c', 'confluent.value.schema.validation=true', '-c', 'schema.validation.payload=true']);
  sluice(['produce', topic, '-q', '-f', '%v{hex}\n'], values.map((v) => v.toString('hex') + '\n').join(''));
  return sluice(['consume', topic, '-q', '-e']).split('\n').map((line) => JSON.parse(line));
}

const order = (...fields) => JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }, ...fields] });

const EVENTS = `syntax = "proto3"; package shop;
  message Events { map<string, string> labels = 1; message Paid { string order = 1; } message Refunded { string reason = 1; } }`;

// eventTypes returns the types of EVENTS, as generated code has them.
async function eventTypes() {
  const id = await registry(0).register(':.compiler:events', { schemaType: 'PROTOBUF', schema: EVENTS });
  const { schema } = await registry(0).getBySubjectAndId(':.compiler:events', id, 'serialized');
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(schema, 'base64'));
  return createMutableRegistry(createFileRegistry(file, () => undefined));
}

const checks = {
  async 'Avro'() {
    await registry(0).register('avro-value', { schemaType: 'AVRO', schema: order() });
    const data = await new AvroSerializer(registry(1), SerdeType.VALUE, { useLatestVersion: true }).serialize('avro', { id: 7 });
    assert.deepEqual({ ...(await new AvroDeserializer(registry(2), SerdeType.VALUE, {}).deserialize('avro', data)) }, { id: 7 });
    assert.deepEqual(through('avro', data), [{ id: 7 }]);
    await assert.rejects(registry(1).register('avro-value', { schemaType: 'AVRO', schema: order({ name: 'note', type: 'string' }) }), /note/);
  },

  async 'JSON Schema with a reference'() {
    await registry(0).register('item', { schemaType: 'JSON', schema: '{"type":"object","properties":{"id":{"type":"integer"}}}' });
    await registry(0).register('json-value', {
      schemaType: 'JSON', schema: '{"type":"object","properties":{"item":{"$ref":"item"}}}', references: [{ name: 'item', subject: 'item', version: 1 }],
    });
    const value = { item: { id: 4 } };
    const data = await new JsonSerializer(registry(1), SerdeType.VALUE, { useLatestVersion: true, validate: true }).serialize('json', value);
    assert.deepEqual(await new JsonDeserializer(registry(2), SerdeType.VALUE, {}).deserialize('json', data), value);
    assert.deepEqual(through('json', data), [value]);
  },

  async 'Protobuf messages that are nested after a map'() {
    const types = await eventTypes();
    const values = [create(types.getMessage('shop.Events.Paid'), { order: 'a' }), create(types.getMessage('shop.Events.Refunded'), { reason: 'b' })];
    const written = [];
    for (const autoRegisterSchemas of [true, false]) {
      for (const value of values) {
        const data = await new ProtobufSerializer(registry(0), SerdeType.VALUE, { autoRegisterSchemas, registry: types }).serialize('events', value);
        assert.deepEqual(await new ProtobufDeserializer(registry(1), SerdeType.VALUE, {}).deserialize('events', data), value);
        written.push(data);
      }
    }
    assert.deepEqual(through('events', ...written), [{ order: 'a' }, { reason: 'b' }, { order: 'a' }, { reason: 'b' }]);
  },

  async 'a nested Protobuf message from a writer that counts map entries'() {
    const schema = EVENTS.replace('map<string, string> labels = 1;',
      'repeated LabelsEntry labels = 1; message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }');
    const id = await registry(0).register('java-value', { schemaType: 'PROTOBUF', schema });
    const paid = Buffer.from([0, 0, 0, 0, id, 4, 0, 2, 10, 1, 97]); // the indexes 0 and 1
    const read = await new ProtobufDeserializer(registry(1), SerdeType.VALUE, {}).deserialize('java', paid);
    assert.deepEqual(read, { $typeName: 'shop.Events.Paid', order: 'a' });
    assert.deepEqual(through('java', paid), [{ order: 'a' }]);
  },

  async 'versions, configuration and deletion'() {
    const id = await registry(0).register('admin', { schemaType: 'AVRO', schema: order() });
    assert.equal(await registry(1).getId('admin', { schemaType: 'AVRO', schema: order() }), id);
    await registry(1).updateCompatibility('admin', 'NONE');
    assert.equal(await registry(2).getCompatibility('admin'), 'NONE');
    await registry(2).register('admin', { schemaType: 'AVRO', schema: '"int"' });
    assert.deepEqual(await registry(0).getAllVersions('admin'), [1, 2]);
    assert.deepEqual(await registry(0).deleteSubject('admin'), [1, 2]);
    assert.ok(!(await registry(1).getAllSubjects()).includes('admin'));
  },

  async 'no key management module is loaded'() {
    assert.deepEqual(Object.keys(require.cache).filter((path) => /rules\/encryption|@aws-sdk|@azure|@google-cloud|node-vault/.test(path)), []);
  },
};

(async () => {
  for (const [name, check] of Object.entries(checks)) {
    try {
      await check();
      console.log('ok', name);
    } catch (error) {
      console.error(error.stack);
      console.log(`FAIL ${name}: ${String(error).replaceAll('\n', ' ').slice(0, 500)}`);
      process.exitCode = 1;
    }
  }
})();
