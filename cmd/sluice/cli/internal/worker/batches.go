package worker

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cachedPartitions bounds the memory of a batchCache.
const cachedPartitions = 8

// batchCache keeps the last batches of each partition decoded. A broker sends a whole batch for each few jobs in it.
type batchCache map[int32]decoded

type decoded struct {
	raw  []byte
	read kgo.FetchPartition
}

// decode returns the records of the batches. The caller must not change them.
func (c batchCache) decode(topic string, partition int32, raw []byte) kgo.FetchPartition {
	last, known := c[partition]
	if known && bytes.Equal(last.raw, raw) {
		return last.read
	}
	read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: partition},
		&kmsg.FetchResponseTopicPartition{Partition: partition, RecordBatches: raw}, kgo.DefaultDecompressor(), nil)
	if !known && len(c) >= cachedPartitions {
		clear(c)
	}
	c[partition] = decoded{raw, read}
	return read
}
