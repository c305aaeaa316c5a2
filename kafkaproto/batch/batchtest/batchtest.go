package batchtest

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Timestamp is the timestamp in milliseconds of the records that this package builds.
const Timestamp = 1000

// recordStart is a record's attributes, timestamp delta, offset delta and the key "k".
const recordStart = "\x00\x00\x00\x02k"

// ManyHeaders returns a zstd batch of one record with key "k", value "v" and n headers, each with
// an empty key and an empty value.
func ManyHeaders(n int) batch.Batch {
	return oneRecord(binary.AppendVarint([]byte(recordStart+"\x02v"), int64(n)), 0, 2*n, nil)
}

// LargeValue returns a zstd batch of one record with key "k" and a value of n times 'a'.
func LargeValue(n int) batch.Batch {
	return oneRecord(binary.AppendVarint([]byte(recordStart), int64(n)), 'a', n, []byte{0})
}

// oneRecord builds the batch of a record whose body is head, n times fill, and tail. The frame
// consists of raw and run-length blocks (RFC 8878, section 3.1.1.2).
func oneRecord(head []byte, fill byte, n int, tail []byte) batch.Batch {
	const raw, lastRaw, runLength, maxBlock = 0, 1, 2, 128 << 10
	frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x58} // no content size, a window of 2 MiB
	block := func(flags, size int, content ...byte) {
		h := size<<3 | flags
		frame = append(append(frame, byte(h), byte(h>>8), byte(h>>16)), content...)
	}
	head = append(binary.AppendVarint(nil, int64(len(head)+n+len(tail))), head...)
	block(raw, len(head), head...)
	for ; n > 0; n -= maxBlock {
		block(runLength, min(n, maxBlock), fill)
	}
	block(lastRaw, len(tail), tail...)
	return Wrap(batch.Zstd, 1, frame)
}

// Wrap returns a batch with a correct length and CRC around any payload.
func Wrap(codec batch.Codec, count int32, payload []byte) batch.Batch {
	const lengthEnd, crcStart, crcEnd = 12, 17, 21
	b := (&kmsg.RecordBatch{
		Length: int32(batch.HeaderSize - lengthEnd + len(payload)), PartitionLeaderEpoch: -1, Magic: 2,
		Attributes: int16(codec), LastOffsetDelta: count - 1, FirstTimestamp: Timestamp, MaxTimestamp: Timestamp,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: count, Records: payload,
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[crcStart:], crc32.Checksum(b[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
