package coordinator

import "github.com/sluicelog/sluice/controller/coord"

// ForeignKey implements coord.KeyClassifier.
func (m *Machine) ForeignKey(key []byte) bool {
	version, ok := coord.VersionOf(key)
	_, err := decodeKey(key)
	return !ok || version == keyVersion && err != nil
}

// CheckRecord reports why a client may not produce a record to StateTopic: the coordinator could not read it.
func CheckRecord(r *coord.Record) error {
	m := NewMachine(Config{})
	if r.Value == nil || m.ForeignKey(r.Key) {
		return nil
	}
	return m.Apply(r)
}

// Unreadable reports the shards that cannot load because of an unreadable record, or nil.
func (s *Service) Unreadable() error { return s.rt.Unreadable() }
