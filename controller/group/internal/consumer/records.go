package consumer

import (
	"github.com/sluicelog/sluice/controller/group/internal/assign"
	"github.com/sluicelog/sluice/controller/group/internal/classic"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Kafka's record types ConsumerGroupMemberMetadata, ConsumerGroupCurrentMemberAssignment and
// ConsumerGroupRegularExpression.
const (
	metadataRecord   = 5
	assignmentRecord = 8
	regexRecord      = 16
)

var layout = assign.Layout{Epoch: 3, TaggedHash: true, TargetEpoch: 6, Target: 7, Unused: 4}

func (d *metadata) encode() []byte {
	w := wire.NewValue()
	w.OptionalString(d.instance)
	w.OptionalString(d.rack)
	w.String(d.client.ID)
	w.String(d.client.Host)
	w.Strings(d.topics)
	w.String(d.regex)
	w.Int32(d.rebalanceTimeout)
	w.OptionalString(d.assignor)
	w.Tags(func(tag *wire.Writer) {
		if !d.isClassic() {
			tag.Uvarint(0) // a null structure
			return
		}
		tag.Uvarint(1)
		tag.Int32(d.sessionTimeout)
		wire.WriteArray(tag, d.offers, func(o classic.Offer) {
			tag.String(o.Name)
			tag.Bytes(o.Metadata)
			tag.Tags()
		})
		tag.Tags()
	})
	return w.B
}

func decodeMetadata(value []byte) (metadata, error) {
	r := wire.ReadValue(value)
	d := metadata{
		instance: r.OptionalString(), rack: r.OptionalString(), client: shard.Client{ID: r.String(), Host: r.String()},
		topics: assign.SortedNames(r.Strings()), regex: r.OptionalString(),
		rebalanceTimeout: r.Int32(), assignor: r.OptionalString(),
	}
	r.Tags(func(tag int, value []byte) {
		field := wire.NewFlexibleReader(value)
		if tag != 0 || field.Uvarint() == 0 {
			return
		}
		d.sessionTimeout = field.Int32()
		d.offers = wire.ReadArray(field, func() classic.Offer {
			o := classic.Offer{Name: field.String(), Metadata: field.Bytes()}
			field.Tags(nil)
			return o
		})
		field.Tags(nil)
		r.Fail(field.End("classic member"))
	})
	return d, r.End("member metadata")
}

func (a *assignment) encode() []byte {
	w := wire.NewValue()
	w.Int32(a.epoch)
	w.Int32(a.previousEpoch)
	w.Int8(int8(a.state))
	a.assigned.Encode(w, a.assignedAt)
	a.revoking.Encode(w, a.assignedAt)
	w.Tags()
	return w.B
}

func decodeAssignment(value []byte) (assignment, error) {
	r, epochs := wire.ReadValue(value), make(map[assign.Partition]int32)
	a := assignment{
		epoch: r.Int32(), previousEpoch: r.Int32(), state: memberState(r.Int8()),
		assigned: assign.DecodeSet(r, epochs), revoking: assign.DecodeSet(r, epochs),
	}
	r.Tags(nil)
	a.trackEpochs(epochs)
	return a, r.End("member assignment")
}

func (x *resolvedRegex) encode(now int64) []byte {
	w := wire.NewValue()
	w.Strings(x.topics)
	w.Int64(x.version)
	w.Int64(now)
	w.Tags()
	return w.B
}

func decodeRegex(value []byte) (*resolvedRegex, error) {
	r := wire.ReadValue(value)
	x := &resolvedRegex{topics: assign.SortedNames(r.Strings()), version: -1}
	r.Int64() // the metadata version, which may be that of another cluster
	r.Int64() // the time
	r.Tags(nil)
	return x, r.End("regular expression")
}

// Apply implements shard.Protocol.
func (m *Machine) Apply(key shard.Key, value []byte) error {
	g := m.groups[key.Group]
	switch {
	case value == nil && g == nil:
		return nil
	case value == nil:
		return g.applyTombstone(key)
	case g == nil:
		g = m.newGroup(key.Group)
	}
	err := g.applyValue(key, value)
	if err == nil {
		m.groups[key.Group] = g
	}
	return err
}

func (g *group) applyTombstone(key shard.Key) error {
	switch mb := g.members[key.Name]; {
	case key.RecordType == layout.Epoch:
		delete(g.machine.groups, g.id)
	case key.RecordType == regexRecord:
		g.setRegex(key.Name, nil)
	case key.RecordType == metadataRecord && mb != nil:
		g.forget(mb)
	case key.RecordType == assignmentRecord && mb != nil:
		g.setAssignment(mb, assignment{})
	}
	return g.Apply(key, nil)
}

func (g *group) applyValue(key shard.Key, value []byte) error {
	switch key.RecordType {
	case metadataRecord:
		d, err := decodeMetadata(value)
		if err == nil {
			g.setMetadata(g.ensureMember(key.Name), d)
		}
		return err
	case assignmentRecord:
		a, err := decodeAssignment(value)
		if err == nil {
			g.setAssignment(g.ensureMember(key.Name), a)
		}
		return err
	case regexRecord:
		x, err := decodeRegex(value)
		if err == nil {
			g.setRegex(key.Name, x)
		}
		return err
	}
	return g.Apply(key, value)
}
