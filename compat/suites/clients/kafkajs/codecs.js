// kafkajs brings gzip; the others are registered by whoever wants them.
'use strict';

const { CompressionCodecs, CompressionTypes } = require('kafkajs');
const snappy = require('kafkajs-snappy');
const lz4 = require('lz4js');
const xxhash = require('lz4js/xxh32');
const { ZstdCodec } = require('zstd-codec');

CompressionCodecs[CompressionTypes.Snappy] = snappy;

// lz4js declares linked blocks, which Kafka rejects. A batch here fits one 4 MiB block, so its frame can declare
// independent blocks. The descriptor's checksum follows the flags.
function independentBlocks(frame) {
  frame[4] |= 0x20;
  frame[6] = xxhash.hash(0, frame, 4, 2) >> 8;
  return frame;
}

CompressionCodecs[CompressionTypes.LZ4] = () => ({
  compress: async (encoder) => independentBlocks(Buffer.from(lz4.compress(encoder.buffer))),
  decompress: async (buffer) => Buffer.from(lz4.decompress(buffer)),
});

const zstd = new Promise((done) => ZstdCodec.run((binding) => done(new binding.Simple())));
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async (encoder) => Buffer.from((await zstd).compress(encoder.buffer)),
  decompress: async (buffer) => Buffer.from((await zstd).decompress(buffer)),
});
