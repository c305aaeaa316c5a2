package registry

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/registry/rules"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
)

// target returns the subject that an operation on the request's subject finally touches, and authorizes it (S4). It is
// the only code that follows an alias, a view or a dead-letter topic.
func (c *call) target(op acl.Operation) (string, error) {
	if err := c.require(op, c.subject); err != nil {
		return "", err
	}
	c.changed = ""
	switch subject := c.Resolve(c.subject); {
	case subject == c.subject && op == acl.Describe:
		return c.origin(subject), nil
	case subject == c.subject:
		return subject, nil
	case op == acl.Delete:
		return "", rules.Errorf(rules.NotPermitted, "Subject '%s' is an alias of '%s', and a deletion does not follow an alias: "+
			"name that subject, or remove the alias with DELETE /config/%s.", c.subject, subject, c.subject)
	default:
		c.changed = subject
		return subject, c.require(op, subject)
	}
}

// origin returns the subject that describes the records of a view or a dead-letter topic, if the topic's own subject has
// no versions. Otherwise it returns subject.
func (c *call) origin(subject string) string {
	for range c.Schemas.Versions(subject) {
		return subject
	}
	outlet := c.image.Topic(rules.SelectedBy(c.image, subject))
	if outlet == nil {
		return subject
	}
	sources := slices.Values([]*meta.Topic{c.image.Source(outlet)})
	if c.image.Source(outlet).Config["errors.deadletterqueue.group.enable"] == "true" {
		sources = c.image.Topics()
	}
	context, name := rules.Split(subject)
	for t := range sources {
		other := rules.Qualify(context, t.Name+strings.TrimPrefix(name, outlet.Name))
		if _, live := c.Schemas.Latest(other); live && rules.SelectedBy(c.image, other) == t.Name &&
			slices.Contains(c.registry.o.Authorizer.Outlets(c.image, t.Name), outlet.Name) {
			return other
		}
	}
	return subject
}
