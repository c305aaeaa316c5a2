package registry

import (
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/format"
	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

// resourceOf returns the cluster for the registry and for a context, and otherwise the subject's topic.
func resourceOf(subject string) acl.Resource {
	if topic := rules.Topic(subject); topic != "" {
		return acl.Topic(topic)
	}
	return acl.Cluster()
}

func (c *call) require(op acl.Operation, subject string) error {
	if resource := resourceOf(subject); !c.registry.o.Authorizer.Allow(c.actor, op, resource) {
		return rules.Errorf(rules.Forbidden, "%s lacks the %s permission on %s.", c.actor.Principal, op, resource)
	}
	return nil
}

// target authorizes the request's subject, and returns it with its alias resolved.
func (c *call) target(op acl.Operation) (string, error) {
	subject := c.Resolve(c.subject)
	if err := c.require(op, c.subject); err != nil || subject == c.subject {
		return subject, err
	}
	return subject, c.require(op, subject)
}

func (c *call) mayDescribe(subject string) bool {
	return c.registry.o.Authorizer.Permits(c.actor, acl.Describe, resourceOf(subject))
}

// mayConsume reports whether the caller may describe a subject, or a view of its topic.
func (c *call) mayConsume(subject string) bool {
	if c.mayDescribe(subject) {
		return true
	}
	if topic := c.image.Topic(rules.Topic(subject)); topic != nil {
		for _, view := range c.image.Views(topic.ID) {
			if c.registry.o.Authorizer.Permits(c.actor, acl.Describe, acl.Topic(view.Name)) {
				return true
			}
		}
	}
	return false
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

// requireVersion lets a caller read one version of a subject that it may not describe, if a schema that it may read
// references that version. A deserializer fetches references in this way.
func (c *call) requireVersion(subject string, version int32) error {
	if !c.mayDescribe(subject) {
		for referrer := range c.Schemas.Referrers(meta.SubjectVersion{Subject: subject, Version: version}) {
			if c.mayRead(referrer) {
				return nil
			}
		}
	}
	return c.require(acl.Describe, subject)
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
		if err := c.requireVersion(target.Subject, r.Version); err != nil {
			return e, err
		}
	}
	return e, nil
}
