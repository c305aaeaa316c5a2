package objects

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host/hosttest"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

func TestGoldenMethod(t *testing.T) {
	if methodFinding.ID != 0x205 || methodFinding.StreamLimit != 0 {
		t.Errorf("the id or the kind of method %#x has changed", methodFinding.ID)
	}
	padded := func(last byte, size int) string { return strings.Repeat("\x00", size-1) + string(last) }
	finding := tiering.Finding{
		ID: kafkaproto.PartitionID{Topic: kafkaproto.TopicID{15: 9}, Partition: 1}, Supplied: 2, Bad: []bucket.Name{{Term: 3, Counter: 4}},
	}
	encoded := padded(9, 16) + padded(1, 4) + padded(2, 8) + padded(3, 8) + padded(4, 8)
	hosttest.Golden(t, methodFinding.Request, finding, encoded)
	hosttest.Golden(t, methodFinding.Response, struct{}{}, "")
	for _, size := range []int{0, 27, 29, 43} {
		if _, err := decodeFinding([]byte(encoded[:size])); err == nil {
			t.Errorf("a request of %d bytes is accepted", size)
		}
	}
}
