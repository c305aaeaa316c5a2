package shard

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/usage"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Timer is a deadline in Env.Timers. Its Fire function may write records.
type Timer = coord.Timer[*Env]

// Client identifies the sender of a request.
type Client struct {
	ID   string
	Host string
}

// Topics is an immutable snapshot of the cluster's topics.
type Topics interface {
	// Topic finds a topic by name.
	Topic(name string) (id kafkaproto.TopicID, partitions int32, ok bool)
	// TopicName finds a topic by ID.
	TopicName(id kafkaproto.TopicID) (string, bool)
	// Names returns the names of all topics in ascending order.
	Names() iter.Seq[string]
	// Version increases whenever the metadata changes.
	Version() int64
}

// Env is what the protocols of one shard share. Now and Out belong to the step in progress.
type Env struct {
	Now    coord.Now
	Out    *coord.Effects[any]
	Timers coord.Timers[*Env]
	// Charges limits the groups, members and offsets of each user.
	Charges usage.Book
	// Rebalances reports why groups rebalance.
	Rebalances Rebalances
	// Topics returns the current topics.
	Topics func() Topics
	// Find returns the group with an ID whatever its type, or nil. An ID that has only offsets is an empty classic group.
	Find func(id string) Group
	// Changed, if set, is called for each record of a group as a whole. One follows every change of its subscriptions.
	Changed func(group string)
	// Headers, if set, returns further headers for each such record that is not a tombstone.
	Headers func(group string) []batch.RecordHeader
	// RecordLimit returns the size limit, in bytes, of a record that holds data supplied by clients.
	RecordLimit func() int
}

// Write appends a record that the caller applies itself. A nil value is a tombstone.
func (e *Env) Write(key Key, value []byte) {
	r := coord.Record{Key: key.Encode(), Value: value}
	if value != nil && key.Name == "" {
		r.Headers = e.Charges.Headers(usage.Group, usage.Thing{ID: key.Group})
		if e.Headers != nil {
			r.Headers = slices.Concat(r.Headers, e.Headers(key.Group))
		}
	}
	e.Out.Write(r)
	e.Rebalances.touch(key.Group)
	if e.Changed != nil && key.Name == "" {
		e.Changed(key.Group)
	}
}

// Replayed updates the charge for a group after replay has applied one of its records.
func (e *Env) Replayed(group string, r *coord.Record, payload int) {
	if r.Value == nil && e.Find(group) == nil {
		e.Charges.Free(usage.Group, usage.Thing{ID: group})
	}
	e.Charges.Restore(usage.Group, usage.Thing{ID: group}, payload, r.Headers)
}

// After arms t to fire in ms milliseconds.
func (e *Env) After(t *Timer, ms int32) { e.Timers.Set(t, e.Now.Steady+int64(ms)) }

// Claim frees an ID for a new group of type t. It deletes an empty classic group, whose offsets the new group inherits.
// It returns GROUP_ID_NOT_FOUND if any other group has the ID. Share groups have no offsets and replace no group.
func (e *Env) Claim(id string, t Type) error {
	g := e.Find(id)
	if g == nil {
		return nil
	}
	if s := g.Summary(); s.Type != Classic || !s.Empty || t == Share {
		return WrongType(id, t)
	}
	g.Delete()
	return nil
}

// NotFound returns the GROUP_ID_NOT_FOUND error for an ID that names no group of type t.
func (e *Env) NotFound(id string, t Type) error {
	if e.Find(id) != nil {
		return WrongType(id, t)
	}
	return kafkaproto.Faultf(kerr.GroupIDNotFound, "Group %.255s not found.", id)
}

// WrongType returns the GROUP_ID_NOT_FOUND error for a group that exists but is not of type t.
func WrongType(id string, t Type) error {
	return kafkaproto.Faultf(kerr.GroupIDNotFound, "Group %.255s is not a %s group.", id, t)
}
