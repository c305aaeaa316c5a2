package redrive

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
)

const headerPrefix = "__dlq.errors."

// ErrUnrecoverable marks a dead letter whose record cannot be restored, however often redrive runs.
var ErrUnrecoverable = errors.New("cannot restore the record")

// ErrNoDestination marks a dead letter that holds its record, but names no topic that exists. Only Discard drops it.
var ErrNoDestination = errors.New("its copy of the record stays pending")

// origin is the place of the record that became a dead letter.
type origin struct {
	topic     string
	topicID   string // "" if the dead letter does not carry it
	partition int32
	offset    int64
	epoch     string // the leader epoch of the record; "" if the dead letter does not carry it
	marked    bool   // a broker of this cluster wrote the dead letter
}

func (o origin) String() string { return fmt.Sprintf("%s/%d@%d", o.topic, o.partition, o.offset) }

// originOf parses the headers of a dead letter. The last of repeated headers counts.
func originOf(letter *kgo.Record) (origin, error) {
	values := make(map[string]string)
	for _, h := range letter.Headers {
		if name, ok := strings.CutPrefix(h.Key, headerPrefix); ok {
			values[name] = string(h.Value)
		}
	}
	partition, partitionErr := strconv.ParseUint(values["partition"], 10, 31)
	offset, offsetErr := strconv.ParseUint(values["offset"], 10, 63)
	if values["topic"] == "" || partitionErr != nil || offsetErr != nil {
		return origin{}, fmt.Errorf("%w: the headers %stopic, partition and offset are missing or malformed",
			ErrUnrecoverable, headerPrefix)
	}
	return origin{values["topic"], values["topic.id"], int32(partition), int64(offset), values["leader.epoch"], fromBroker(letter)}, nil
}

// identity is equal for two dead letters of one record. A log that has lost its end gives an offset to another record,
// so the origin's offset alone is not enough.
type identity struct {
	origin
	content [sha256.Size]byte
}

func identityOf(from origin, letter *kgo.Record) identity {
	r := contentOf(letter)
	content := kbin.AppendNullableBytes(kbin.AppendNullableBytes(nil, r.Key), r.Value)
	for _, h := range r.Headers {
		content = kbin.AppendNullableBytes(kbin.AppendCompactBytes(content, []byte(h.Key)), h.Value)
	}
	return identity{from, sha256.Sum256(content)}
}

// hasCopy reports whether a dead letter holds its record, which may consist of headers alone.
func hasCopy(letter *kgo.Record) bool {
	return letter.Key != nil || letter.Value != nil ||
		slices.ContainsFunc(letter.Headers, func(h kgo.RecordHeader) bool { return !strings.HasPrefix(h.Key, headerPrefix) })
}

// contentOf returns a new record with the key, the value and the application's headers of r.
func contentOf(r *kgo.Record) *kgo.Record {
	content := &kgo.Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)}
	for _, h := range r.Headers {
		if !strings.HasPrefix(h.Key, headerPrefix) {
			content.Headers = append(content.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: slices.Clone(h.Value)})
		}
	}
	return content
}

func sizeOf(r *kgo.Record) int {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	return size
}
