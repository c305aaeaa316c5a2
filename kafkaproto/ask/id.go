package ask

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
)

// ID names a record for good: it stays the same when partitions move, and is never used again, not even
// by a new topic of the same name.
type ID struct {
	Topic     kafkaproto.TopicID
	Partition int32
	Offset    kafkaproto.Offset
}

// String gives <topic id>-<partition>-<offset>.
func (id ID) String() string {
	return id.Topic.String() + "-" + strconv.Itoa(int(id.Partition)) + "-" + strconv.FormatInt(int64(id.Offset), 10)
}

// ParseID reads what String gives.
func ParseID(s string) (ID, error) {
	wrong := fmt.Errorf("%q is not a record id: expected <topic id>-<partition>-<offset>", s)
	rest, offset, ok := strings.CutLast(s, "-")
	topic, partition, ok2 := strings.CutLast(rest, "-")
	if !ok || !ok2 {
		return ID{}, wrong
	}
	var id ID
	var err error
	if id.Topic, err = kafkaproto.ParseTopicID(topic); err != nil || id.Topic.IsZero() || id.Topic.String() != topic {
		return ID{}, wrong
	}
	p, err := strconv.ParseUint(partition, 10, 31)
	if err != nil {
		return ID{}, wrong
	}
	o, err := strconv.ParseUint(offset, 10, 63)
	if err != nil {
		return ID{}, wrong
	}
	id.Partition, id.Offset = int32(p), kafkaproto.Offset(o)
	return id, nil
}
