package coordinator

import (
	"slices"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Description is a transactional id as it stands.
type Description struct {
	ID         string
	Status     Status
	Producer   coord.Producer
	Owner      coord.Producer // who may end it: Producer, unless it was handed over
	TimeoutMs  int32
	StartedMs  int64 // since 1970; -1: nothing is open
	PreparedMs int64 // since 1970; 0: it is not prepared
	// Partitions of a decided transaction are those that lack their marker.
	Partitions []kafkaproto.TopicPartition
	Outcomes   []Outcome // of earlier transactions in two phases, the latest last
}

func (t *txn) description() Description {
	partitions := t.partitions
	if t.status.decided() {
		partitions = t.left
	}
	return Description{
		ID: t.id, Status: t.status, Producer: t.producer, Owner: t.owner(), TimeoutMs: t.timeout,
		StartedMs: t.started, PreparedMs: t.prepared, Partitions: slices.Clone(partitions),
		Outcomes: slices.Clone(t.outcomes),
	}
}

// describeInput asks for one transactional id. The answer is a *Description, nil when it is not known.
type describeInput struct{ id string }

func (*describeInput) isInput() {}

func (m *Machine) describe(in *describeInput) *Description {
	t := m.find(in.id)
	if t == nil {
		return nil
	}
	d := t.description()
	return &d
}

// listInput asks for all ids that match. The answer is a []Description, sorted by id.
type listInput struct {
	match     func(*Description) bool
	confirmed bool // a majority must confirm the leadership
}

func (*listInput) isInput() {}

func (m *Machine) list(in *listInput) []Description {
	var all []Description
	for _, id := range m.sorted() {
		if d := m.find(id).description(); in.match == nil || in.match(&d) {
			all = append(all, d)
		}
	}
	return all
}
