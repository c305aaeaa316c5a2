package share

import (
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Kafka's record types ShareGroupMemberMetadata and ShareGroupCurrentMemberAssignment.
const (
	metadataRecord   = 10
	assignmentRecord = 14
)

var layout = assign.Layout{Epoch: 11, TargetEpoch: 12, Target: 13, Unused: 15}

func (d *metadata) encode() []byte {
	w := wire.NewValue()
	w.OptionalString(d.rack)
	w.String(d.client.ID)
	w.String(d.client.Host)
	w.Strings(d.topics)
	w.Tags()
	return w.B
}

func decodeMetadata(value []byte) (metadata, error) {
	r := wire.ReadValue(value)
	d := metadata{r.OptionalString(), shard.Client{ID: r.String(), Host: r.String()}, assign.SortedNames(r.Strings())}
	r.Tags(nil)
	return d, r.End("member metadata")
}

func (a *assignment) encode() []byte {
	w := wire.NewValue()
	w.Int32(a.epoch)
	w.Int32(a.previousEpoch)
	w.Int8(0) // the member state, which is always stable
	a.assigned.Encode(w, nil)
	w.Tags()
	return w.B
}

func decodeAssignment(value []byte) (assignment, error) {
	r := wire.ReadValue(value)
	a := assignment{epoch: r.Int32(), previousEpoch: r.Int32()}
	r.Int8()
	a.assigned = assign.DecodeSet(r, nil)
	r.Tags(nil)
	return a, r.End("member assignment")
}

// Apply implements shard.Protocol.
func (m *Machine) Apply(key shard.Key, value []byte) error {
	g := m.groups[key.Group]
	if value == nil && (g == nil || key.RecordType == layout.Epoch) {
		delete(m.groups, key.Group)
		return nil
	}
	if g == nil {
		g = m.newGroup(key.Group)
	}
	err := g.apply(key, value)
	if err == nil {
		m.groups[key.Group] = g
	}
	return err
}

func (g *group) apply(key shard.Key, value []byte) error {
	switch mb := g.members[key.Name]; {
	case key.RecordType != metadataRecord && key.RecordType != assignmentRecord:
		return g.Apply(key, value)
	case value == nil && mb == nil:
	case value == nil && key.RecordType == metadataRecord:
		g.forget(mb)
	case value == nil:
		mb.assignment = assignment{}
	case key.RecordType == metadataRecord:
		d, err := decodeMetadata(value)
		if err != nil {
			return err
		}
		g.setMetadata(g.ensureMember(key.Name), d)
	default:
		a, err := decodeAssignment(value)
		if err != nil {
			return err
		}
		g.ensureMember(key.Name).assignment = a
	}
	return nil
}
