package api

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
)

// checkSkip authorizes a request that makes a group skip records, which acked retention then deletes. Package share
// decides which requests do. The error does not name the topic, because the client may know only the group.
func (r *Request) checkSkip(topics ...string) error {
	for _, topic := range topics {
		if err := r.requireOnTopic(acl.Delete, topic, "This lets the group skip records of a topic with acked retention, "+
			"which deletes them. It needs Delete permission on that topic."); err != nil {
			return err
		}
	}
	return nil
}

// checkGroupChange authorizes changes to a group's overrides. A nil value deletes a key.
func (r *Request) checkGroupChange(group string, replace bool, changes map[string]*string) error {
	if r.broker.Shares == nil {
		return nil
	}
	next := map[string]string{}
	if !replace {
		maps.Copy(next, r.broker.Controller.Image().GroupConfig(group))
	}
	for name, value := range changes {
		if value == nil {
			delete(next, name)
		} else if canonical, err := config.CanonicalGroup(name, *value); err == nil { // otherwise the controller rejects the change
			next[name] = canonical
		}
	}
	return r.checkSkip(r.broker.Shares.SkippedBySettings(group, next)...)
}

func (r *Request) checkGroupReplacement(c kmsg.AlterConfigsRequestResource) error {
	changes := map[string]*string{}
	for _, change := range c.Configs {
		changes[change.Name] = change.Value
	}
	return r.checkGroupChange(c.ResourceName, true, changes)
}

func (r *Request) checkGroupIncrement(c kmsg.IncrementalAlterConfigsRequestResource) error {
	changes := map[string]*string{}
	for _, change := range c.Configs {
		if changes[change.Name] = change.Value; change.Op == kmsg.IncrementalAlterConfigOpDelete {
			changes[change.Name] = nil
		}
	}
	return r.checkGroupChange(c.ResourceName, false, changes)
}

// checkRestart authorizes the deletion of a group's state for some topics, or for all if none is given.
func (r *Request) checkRestart(group string, only ...string) error {
	if r.broker.Shares == nil {
		return nil
	}
	return r.checkSkip(slices.DeleteFunc(r.broker.Shares.SkippedByRestart(group), func(topic string) bool {
		return only != nil && !slices.Contains(only, topic)
	})...)
}
