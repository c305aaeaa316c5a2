package group

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/offsets"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// lastKafkaKeyVersion is the highest record type of Kafka 4.4.
const lastKafkaKeyVersion = 23

// ForeignKey implements coord.KeyClassifier.
func (m *Machine) ForeignKey(key []byte) bool {
	version, ok := coord.VersionOf(key)
	if offsets.IsKey(key) {
		_, err := offsets.DecodeKey(key)
		return err != nil
	}
	_, err := shard.DecodeKey(key)
	return !ok || version <= lastKafkaKeyVersion && err != nil
}

// CheckRecord reports why a client may not produce a record to OffsetsTopic: the coordinator could not read it, or
// could not write its contents back.
func CheckRecord(r *coord.Record) error {
	m := NewMachine(DefaultConfig())
	if r.Value == nil || m.ForeignKey(r.Key) {
		return nil
	}
	if k, err := shard.DecodeKey(r.Key); err == nil && k.Owner() != shard.Classic {
		return fmt.Errorf("only the coordinator writes the records of %s groups", k.Owner())
	}
	if err := m.Apply(r); err != nil {
		return err
	}
	if version, _ := coord.VersionOf(r.Key); version != classic.RecordType {
		return nil
	}
	v, err := classic.DecodeValue(r.Value)
	if err != nil {
		return err
	}
	longest, seen := max(len(v.ProtocolType), len(v.Protocol), len(v.Leader)), make(map[string]bool)
	for _, mb := range v.Members {
		longest, seen[mb.ID] = max(longest, len(mb.ID), len(mb.Instance), len(mb.ClientID), len(mb.Host)), true
	}
	if longest > wire.MaxString {
		return fmt.Errorf("a string has %d bytes, the limit is %d", longest, wire.MaxString)
	}
	if len(v.Members) > 0 && !seen[v.Leader] {
		return errors.New("the group's leader is not a member")
	}
	return nil
}

// Unreadable reports the shards that cannot load because of an unreadable record, or nil.
func (s *Service) Unreadable() error { return s.rt.Unreadable() }
