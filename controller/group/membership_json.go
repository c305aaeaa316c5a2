package group

import (
	"fmt"

	"github.com/sluicelog/sluice/controller/group/internal/consumer"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/share"
	"github.com/sluicelog/sluice/controller/group/internal/streams"
)

// MembershipJSON renders the value of a record of a consumer, share or streams group for people to read. It uses the
// decoders of replay, and fails for a record type that the coordinator does not write.
func MembershipJSON(rawKey, value []byte) ([]byte, error) {
	key, err := shard.DecodeKey(rawKey)
	switch {
	case err != nil:
		return nil, err
	case len(value) == 0:
	case key.Owner() == shard.Consumer:
		return consumer.RecordJSON(key.RecordType, value)
	case key.Owner() == shard.Share:
		return share.RecordJSON(key.RecordType, value)
	case key.Owner() == shard.Streams:
		return streams.RecordJSON(key.RecordType, value)
	}
	return nil, fmt.Errorf("record of type %d with %d bytes has no JSON form", key.RecordType, len(value))
}
