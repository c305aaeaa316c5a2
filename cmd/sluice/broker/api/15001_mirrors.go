package api

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

// manageMirrors handles key 15001, version 0, which is a Sluice extension (docs/backup-and-migration/migrate.md).
// ACL: Describe Cluster to describe mirrors, Alter Cluster for everything else.
func (b *Broker) manageMirrors(r *Request) {
	b.spawn(func() {
		all, err := b.mirrorAction(r, r.Body.(*mirrors.Request))
		for i := range all {
			m := &all[i]
			m.Partitions = slices.DeleteFunc(m.Partitions, func(p mirrors.Partition) bool { return r.hidesMirrored(p.Topic, "") })
			m.Notes = slices.DeleteFunc(m.Notes, func(n mirrors.Note) bool { return r.hidesMirrored(n.Topic, n.Group) })
			m.Repeats = slices.DeleteFunc(m.Repeats, func(n mirrors.Note) bool { return r.hidesMirrored(n.Topic, n.Group) })
			m.Gaps = slices.DeleteFunc(m.Gaps, func(g mirrors.Gap) bool { return r.hidesMirrored(g.Topic, g.Group) })
		}
		r.Respond(&mirrors.Response{ErrorCode: kafkaproto.Code(err), ErrorMessage: kafkaproto.Message(err), Mirrors: all})
	})
}

func (b *Broker) mirrorAction(r *Request, req *mirrors.Request) ([]mirrors.Status, error) {
	op := acl.Alter
	if req.Action == mirrors.Describe {
		op = acl.Describe
	}
	if err := r.check(op, acl.Cluster()); err != nil {
		return nil, err
	}
	all, err := b.Mirrors.Handle(r.actor(), req)
	if op == acl.Alter && req.Action != mirrors.Check {
		accepted := ""
		if len(req.Accept) > 0 {
			accepted = fmt.Sprintf(", accept=%q", req.Accept)
		}
		r.changed(acl.Cluster(), kafkaproto.Code(err), "%.20q mirror %.260q, force=%t%.1000s", req.Action, req.Name, req.Force, accepted)
	}
	return all, err
}

// hidesMirrored reports whether a topic or group must be omitted from a mirror's status. A client that may manage
// mirrors sees everything, because it must learn what is not copied.
func (r *Request) hidesMirrored(topic, group string) bool {
	return !r.permits(acl.Alter, acl.Cluster()) &&
		(topic != "" && r.hides(topic) || group != "" && !r.permits(acl.Describe, acl.Group(group)))
}

// readOnly returns the error for a write to a view or a mirrored topic, or nil for any other topic.
func (t *Topic) readOnly() error {
	switch {
	case t.views != nil:
		return kafkaproto.Faultf(kerr.PolicyViolation, "topic %s is a view and read-only", t.Name)
	case t.mirrored != nil:
		return kafkaproto.Faultf(kerr.PolicyViolation, "topic %s is read-only until mirror %s is promoted", t.Name, t.mirrored.Mirror)
	}
	return nil
}
