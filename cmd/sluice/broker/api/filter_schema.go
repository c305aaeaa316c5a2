package api

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/schema/field"
	"github.com/sluicelog/sluice/log/schema/format"
	"github.com/sluicelog/sluice/log/selector"
)

// Only a client's new filter is checked against schemas. The controller does not do it, so that a start, a restore and a
// mirror keep every stored filter.

// maxCheckedSchemaBytes bounds the schemas that are parsed for one subject. A filter on a larger subject is accepted.
const maxCheckedSchemaBytes = 64 << 20

// withholdUnfitViews removes the views whose filters cannot work from a request. It returns the response if nothing is left.
func (r *Request) withholdUnfitViews(req *kmsg.CreateTopicsRequest) kmsg.Response {
	check := func(t kmsg.CreateTopicsRequestTopic) error {
		settings := map[string]string{}
		for _, c := range t.Configs {
			settings[c.Name] = strings.TrimSpace(unnull(c.Value))
		}
		if r.broker.Controller.Image().Topic(t.Topic) != nil {
			return nil
		}
		return r.checkFilter(settings[config.ViewFilter], func() []string { return []string{settings[config.ViewSource]} })
	}
	return withhold(r, &req.Topics, check, func(resp *kmsg.CreateTopicsResponse, t kmsg.CreateTopicsRequestTopic, err error) {
		resp.Topics = append(resp.Topics, r.broker.createdTopic(meta.CreatedTopic{Name: t.Topic, Err: err}))
	})
}

// removeUnfitFilters removes the changes that set a share.filter that cannot work, and returns their results.
func (r *Request) removeUnfitFilters(cmd *meta.AlterConfigs) (rejected []meta.AlteredResource) {
	cmd.Resources = slices.DeleteFunc(cmd.Resources, func(group meta.AlterResource) bool {
		for _, op := range group.Ops {
			text := strings.TrimSpace(unnull(op.Value))
			if group.Type != meta.ResourceGroup || op.Name != config.ShareFilterKey || op.Op != meta.OpSet ||
				text == r.broker.Controller.Image().GroupConfig(group.Name)[op.Name] {
				continue
			}
			if err := r.checkFilter(text, func() []string { return r.broker.topicsOfShareGroup(group.Name) }); err != nil {
				rejected = append(rejected, meta.AlteredResource{Type: group.Type, Name: group.Name, Err: err})
				return true
			}
		}
		return false
	})
	return rejected
}

// topicsOfShareGroup returns the topics that wait for a group or in which it has a position, or nil if they are unknown.
func (b *Broker) topicsOfShareGroup(group string) []string {
	topics, result := authz.AckedTopics(b.Controller.Image())[group], make(chan error, 1)
	if b.Shares == nil {
		return topics
	}
	b.Shares.Topics(group, func(read []string, err error) {
		topics = append(topics, read...)
		result <- err
	})
	if b.receive(result) != nil {
		return nil
	}
	return topics
}

// checkFilter fails if a filter cannot work with the schemas of any of the topics.
func (r *Request) checkFilter(text string, topics func() []string) error {
	f, err := selector.Compile(text)
	if err != nil || r.broker.Schemas == nil {
		return nil //nolint:nilerr // The controller reports a syntax error.
	}
	if inKey, inValue := f.SchemaFields(); !inKey && !inValue && !f.Reads().JSON && !f.Reads().SchemaJSON {
		return nil
	}
	names := topics()
	check := func() (err error) {
		for _, name := range names {
			if err = r.checkFilterOn(f, name); err == nil {
				return nil
			}
		}
		return err
	}
	if err = check(); err != nil && new(schemaRefresh).await(r) == nil { // Another broker may have registered a version.
		err = check()
	}
	return err
}

func (r *Request) checkFilterOn(f *selector.Filter, name string) error {
	img := r.broker.Controller.Image()
	t := img.Topic(name)
	if t == nil || !r.permits(acl.Describe, acl.Topic(name)) || t.IsView() && r.broker.Authorizer.TopicStop(img, t) != nil { // The error would reveal the schema.
		return nil
	}
	t = img.Source(t)
	keys, values := r.broker.subjectSchemas(img, t, "key"), r.broker.subjectSchemas(img, t, "value")
	err := f.Check(func(path *selector.FieldPath) (possible []selector.FieldValue) {
		schemas := values
		if path.InKey {
			schemas = keys
		}
		if schemas == nil {
			return []selector.FieldValue{{Kind: selector.Scalar}}
		}
		for _, s := range schemas {
			possible = append(possible, field.Possible(s, path)...)
		}
		return possible
	})
	// With field() as well, json() may be meant for the records from before validation.
	if _, inValue := f.SchemaFields(); !inValue && (f.Reads().JSON || f.Reads().SchemaJSON) && values != nil &&
		!slices.ContainsFunc(values, func(s *format.Schema) bool { return s.Type() == format.JSON }) {
		err = errors.New("the values are not JSON; use field() to read them")
	}
	if err != nil {
		return kafkaproto.Faultf(kerr.InvalidConfig, "The filter cannot work with the registered schemas of topic %s: %v.", name, err)
	}
	return nil
}

// subjectSchemas returns every schema that validation has allowed for the key or the value, or nil if that is unknown.
func (b *Broker) subjectSchemas(img *meta.Image, t *meta.Topic, part string) (all []*format.Schema) {
	strategy := config.SubjectStrategy(t.Config["confluent."+part+".subject.name.strategy"])
	if t.Config["confluent."+part+".schema.validation"] != "true" || strategy != "" && strategy != config.TopicName {
		return nil
	}
	registry, size := img.Schemas(), 0
	for version := range registry.Versions(t.Name + "-" + part) {
		definition := registry.ByID("", version.ID)
		if definition == nil || size > maxCheckedSchemaBytes {
			return nil
		}
		schema, err := b.Schemas.Compile(registry, definition)
		if err != nil {
			return nil
		}
		all, size = append(all, schema), size+schema.MemoryBytes()
	}
	return all
}
