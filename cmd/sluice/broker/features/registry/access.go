package registry

import (
	"errors"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/catalog"
	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
)

func (c *call) resourceOf(op acl.Operation, subject string) acl.Resource {
	return rules.Resource(c.image, subject, func(r acl.Resource) acl.Decision { return c.registry.o.Authorizer.Decide(c.actor, op, r) })
}

func (c *call) require(op acl.Operation, subject string) error {
	o, resource := &c.registry.o, c.resourceOf(op, subject)
	allowed := o.Authorizer.Allow(c.actor, op, resource)
	c.note(uses.Access{Operation: op, Resource: resource, Denied: !allowed})
	if !allowed {
		return rules.Errorf(rules.Forbidden, "%s lacks the %s permission on %s.", c.actor.Principal, op, resource)
	}
	if o.Static == nil {
		return nil
	}
	if veto := (authz.Nodes{Image: c.image, Self: o.Node, Static: o.Static}).Veto(o.Authorizer, c.actor, op, resource); veto != nil {
		o.Audit.Denied(c.actor, op.String(), resource.String(), veto.Error())
		return rules.Errorf(rules.Forbidden, "The request is rejected: %v.", veto)
	}
	return nil
}

func (c *call) note(what uses.Access) {
	c.registry.o.Uses.Note(nil, new(clienthistory.HTTPClient(c.actor)), what, 0)
}

// noteReadByID adds the subject through which the caller reads a definition to the client history. That is the subject that
// the request names, or the only one that has the definition. Of several, none is noted, because any would be a guess.
func (c *call) noteReadByID(d *meta.Schema) {
	named := rules.Qualify(d.Context, c.query.Get("subject"))
	subject, several := "", false
	for v := range c.Schemas.Uses(d) {
		if v.Subject == named {
			subject, several = named, false
			break
		}
		several = several || (subject != "" && subject != v.Subject)
		subject = v.Subject
	}

	if subject != "" && !several && c.mayDescribe(subject) {
		c.note(uses.Access{Operation: acl.Describe, Resource: c.resourceOf(acl.Describe, subject)})
	}
}

func (c *call) mayDescribe(subject string) bool {
	return c.registry.o.Authorizer.Permits(c.actor, acl.Describe, c.resourceOf(acl.Describe, subject))
}

// mayConsume reports whether the caller may describe a subject, or a topic that shows the records of the subject's topic.
func (c *call) mayConsume(subject string) bool {
	a := c.registry.o.Authorizer
	return c.mayDescribe(subject) || slices.ContainsFunc(a.Outlets(c.image, rules.SelectedBy(c.image, subject)), func(topic string) bool {
		return a.Permits(c.actor, acl.Describe, acl.Topic(topic)) && !a.GainsAsAuthor(c.actor, topic)
	})
}

// MayRead reports whether an actor may read a definition by its id.
func (r *Registry) MayRead(img *meta.Image, actor audit.Actor, d *meta.Schema) bool {
	return (&call{registry: r, actor: actor, image: img, State: rules.State{Schemas: img.Schemas()}}).mayRead(d)
}

// mayRead reports whether the caller may consume a subject that has a definition, or that references it, even indirectly.
func (c *call) mayRead(d *meta.Schema) bool {
	seen := map[*meta.Schema]bool{d: true}
	for queue := []*meta.Schema{d}; len(queue) > 0; queue = queue[1:] {
		for v := range c.Schemas.Uses(queue[0]) {
			if c.mayConsume(v.Subject) {
				return true
			}
			for referrer := range c.Schemas.Referrers(v) {
				if !seen[referrer] {
					seen[referrer], queue = true, append(queue, referrer)
				}
			}
		}
	}
	return false
}

var errOtherTopic = errors.New("only other topics have this schema: register it under a subject of this topic, or allow User:* to describe one of them; " +
	"for a record name, it suffices that all readers of this topic may describe that subject")

// schemaFor returns the schema with which filters, indexes and lookups read a record of a topic. They serve all of the
// topic's readers, so they must not confirm the field names of a schema that ACLs confine to other topics.
func (r *Registry) schemaFor(topic string, ref field.Ref) (*format.Schema, error) {
	img := r.o.Image()
	d := img.Schemas().ByID("", ref.ID)
	if ref.ID == 0 {
		d = img.Schemas().ByGUID(meta.SchemaGUID(ref.GUID))
	}
	if d == nil {
		return nil, catalog.ErrUnknown
	}
	if r.o.Authorizer != nil && r.confined(img, d, topic) {
		return nil, errOtherTopic
	}
	return r.o.Catalog.Compile(img.Schemas(), d)
}

// confined reports whether a definition has subjects, and all of them are hidden from some readers of a topic.
func (r *Registry) confined(img *meta.Image, d *meta.Schema, topic string) (used bool) {
	if img.Schemas().LiveGUID(topic+"-value", d.GUID) || img.Schemas().LiveGUID(topic+"-key", d.GUID) {
		return false
	}
	anyone := &call{registry: r, image: img} // Without an actor, only the ACLs for User:* match.
	for v := range img.Schemas().Uses(d) {
		_, name := rules.Split(v.Subject)
		owner := rules.SelectedBy(img, v.Subject) // It equals name for a record name, which any topic may use.
		if owner == topic || anyone.mayDescribe(v.Subject) || slices.Contains(r.o.Authorizer.Outlets(img, owner), topic) ||
			owner == name && r.readersMayDescribe(img, topic, v.Subject) {
			return false
		}
		used = true
	}
	return used
}

// readersMayDescribe reports whether every principal that may read a topic or a view of it may describe a subject.
func (r *Registry) readersMayDescribe(img *meta.Image, topic, subject string) bool {
	readers := r.o.Authorizer.Readers(topic)
	if t := img.Topic(topic); t != nil {
		for _, view := range img.Views(t.ID) {
			readers = append(readers, r.o.Authorizer.Readers(view.Name)...)
		}
	}
	return !slices.ContainsFunc(readers, func(a audit.Actor) bool { return !(&call{registry: r, actor: a, image: img}).mayDescribe(subject) })
}

// mayFollowReference lets a caller read one version of a subject that it may not describe, if a schema that it may read
// references that version. A deserializer fetches references in this way. A reference does not follow an alias.
func (c *call) mayFollowReference(subject string, version int32) bool {
	if !c.mayDescribe(subject) {
		for referrer := range c.Schemas.Referrers(meta.SubjectVersion{Subject: subject, Version: version}) {
			if c.mayRead(referrer) {
				return true
			}
		}
	}
	return false
}

// entry decodes the schema of a request. A reference grants access to its target, so the caller must have that already.
func (c *call) entry(subject string) (e rules.Entry, err error) {
	if err := c.decode(&e); err != nil {
		return e, err
	}
	if len(e.References) > format.MaxReferences {
		return e, rules.Errorf(rules.InvalidSchema, "Invalid schema: it has %d references, and the limit is %d.", len(e.References), format.MaxReferences)
	}
	context, _ := rules.Split(subject)
	for _, r := range e.References {
		target := (&meta.Schema{Context: context}).Target(meta.SchemaReference{Subject: r.Subject})
		if c.mayFollowReference(target.Subject, r.Version) {
			continue
		}
		if err := c.require(acl.Describe, target.Subject); err != nil {
			return e, err
		}
	}
	return e, nil
}
