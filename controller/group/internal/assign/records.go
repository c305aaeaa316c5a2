package assign

import (
	"maps"
	"slices"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/group/internal/wire"
)

// Layout names the record types of a Plan. All values have version 0 and Kafka's flexible encoding.
type Layout struct {
	// Epoch holds the group epoch (int32) and the hash of the subscribed topics (int64).
	Epoch int16
	// TaggedHash is true if the hash is tag 0 instead of a regular field.
	TaggedHash bool
	// TargetEpoch holds the epoch of the target assignment (int32) and its time (tag 0, int64).
	TargetEpoch int16
	// Target holds the target assignment of a member.
	Target int16
	// Unused is a record that only Kafka writes. Replay ignores it, and it is deleted with the group.
	Unused int16
}

// Write appends a record of the plan's group.
func (p *Plan) Write(recordType int16, name string, value []byte) {
	p.env.Write(shard.Key{RecordType: recordType, Group: p.group, Name: name}, value)
}

func (p *Plan) writeEpoch() {
	w := wire.NewValue()
	w.Int32(p.Epoch)
	if p.layout.TaggedHash {
		w.Tags(func(tag *wire.Writer) { tag.Int64(p.hash) })
	} else {
		w.Int64(p.hash)
		w.Tags()
	}
	p.Write(p.layout.Epoch, "", w.B)
}

func (p *Plan) writeTargetEpoch() {
	p.TargetEpoch, p.AssignedAt = p.Epoch, p.env.Now.Wall
	w := wire.NewValue()
	w.Int32(p.TargetEpoch)
	w.Tags(func(tag *wire.Writer) { tag.Int64(p.AssignedAt) })
	p.Write(p.layout.TargetEpoch, "", w.B)
}

// SetTarget records the target assignment of a member.
func (p *Plan) SetTarget(member string, target Set) {
	p.targets[member] = target
	w := wire.NewValue()
	target.Encode(w, nil)
	w.Tags()
	p.Write(p.layout.Target, member, w.B)
}

// DeleteTarget removes the target assignment of a member.
func (p *Plan) DeleteTarget(member string) {
	if _, ok := p.targets[member]; ok {
		delete(p.targets, member)
		p.Write(p.layout.Target, member, nil)
	}
}

// Delete writes the last tombstones of a group. The tombstone of the Epoch record ends the group.
func (p *Plan) Delete() {
	for _, member := range slices.Sorted(maps.Keys(p.targets)) {
		p.DeleteTarget(member)
	}
	for _, recordType := range []int16{p.layout.TargetEpoch, p.layout.Unused, p.layout.Epoch} {
		p.Write(recordType, "", nil)
	}
}

// Apply replays a record of the plan. An unreadable record changes nothing.
func (p *Plan) Apply(key shard.Key, value []byte) error {
	r := wire.ReadValue(value)
	switch {
	case key.RecordType == p.layout.Target && value == nil:
		delete(p.targets, key.Name)
	case value == nil:
	case key.RecordType == p.layout.Target:
		target := DecodeSet(r, nil)
		r.Tags(nil)
		if err := r.End("target assignment"); err != nil {
			return err
		}
		p.targets[key.Name] = target
	case key.RecordType == p.layout.Epoch:
		return readEpoch(r, p.layout.TaggedHash, &p.Epoch, &p.hash)
	case key.RecordType == p.layout.TargetEpoch:
		return readEpoch(r, true, &p.TargetEpoch, &p.AssignedAt)
	}
	return nil
}

// readEpoch reads a value that consists of an epoch and an int64, which may be tag 0.
func readEpoch(r *wire.Reader, tagged bool, epoch *int32, detail *int64) error {
	first, second := r.Int32(), int64(0)
	if !tagged {
		second = r.Int64()
	}
	r.Tags(func(tag int, value []byte) {
		if tagged && tag == 0 {
			second = wire.NewReader(value).Int64()
		}
	})
	if err := r.End("group epoch"); err != nil {
		return err
	}
	*epoch, *detail = first, second
	return nil
}
