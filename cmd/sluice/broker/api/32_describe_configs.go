package api

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// describeConfigs answers key 32, versions 0 to 4: the settings of topics, groups and this broker, with
// the layer each value comes from (row 60).
//
// v0 only says whether a value is a default. v1 brings its source and
// synonyms, v3 types and documentation. Another broker's id is refused, so that tools
// ask each broker for itself. ACL: DescribeConfigs on Topic or Cluster.
func (b *Broker) describeConfigs(r *Request) {
	req := r.Body.(*kmsg.DescribeConfigsRequest)
	resp := kmsg.NewPtrDescribeConfigsResponse()
	req.Resources = withoutRepeats(req.Resources, func(ask *kmsg.DescribeConfigsRequestResource) describedResource {
		return describedResource{ask.ResourceType, ask.ResourceName}
	})
	room := memory.MaxDecoded()
	alike := make(alikeTopics)
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(req.Resources))
	for i := range req.Resources {
		ask := &req.Resources[i]
		d := description{err: errTooManyResources}
		if room > 0 {
			d = alike.describe(r, ask)
		}
		room -= d.bytes

		rr := &resp.Resources[i]
		rr.ResourceType, rr.ResourceName = ask.ResourceType, ask.ResourceName
		rr.ErrorCode, rr.ErrorMessage = kafkaproto.Code(d.err), kafkaproto.Message(d.err)
		if d.err == nil {
			rr.ErrorMessage = kmsg.StringPtr("") // as Kafka answers, not null
		}
		rr.Configs = d.configs
		if d.err == nil && calls.Removed.Has(&ask.UnknownTags) {
			b.markRemoved(rr)
		}
	}
	r.Respond(resp)
}

// markRemoved adds the removed settings that still keep records.
func (b *Broker) markRemoved(rr *kmsg.DescribeConfigsResponseResource) {
	img := b.Controller.Image()
	defaults := img.RemovedDefaults(b.NodeID)
	removed := removal.Waiting{Broker: defaults.Broker, Cluster: defaults.Cluster}
	if t := img.Topic(rr.ResourceName); t != nil && rr.ResourceType == kmsg.ConfigResourceTypeTopic {
		removed.Topic = t.Removal().All()
	}

	if len(removed.Topic)+len(removed.Broker)+len(removed.Cluster) > 0 {
		calls.Removed.Put(&rr.UnknownTags, removed)
	}
}

// description is the response for one resource.
type description struct {
	configs []kmsg.DescribeConfigsResponseResourceConfig
	bytes   int // see describedBytes
	err     error
}

// alikeTopics lets the topics of one request share a description if they have the same overrides, as most have.
type alikeTopics map[string]description

func (a alikeTopics) describe(r *Request, ask *kmsg.DescribeConfigsRequestResource) description {
	b := r.broker
	t := b.Controller.Image().Topic(ask.ResourceName)
	if ask.ResourceType != kmsg.ConfigResourceTypeTopic || t == nil {
		entries, err := b.described(ask)
		return r.descriptionOf(ask, entries, err)
	}

	key := fmt.Sprintf("%q %q", t.Config, ask.ConfigNames) // fmt sorts the keys of a map.
	d, known := a[key]
	if !known {
		d = r.descriptionOf(ask, b.topicConfigEntries(t.Config, ask.ConfigNames...), nil)
		a[key] = d
	}
	return d
}

func (r *Request) descriptionOf(ask *kmsg.DescribeConfigsRequestResource, entries []config.Entry, err error) description {
	b, req := r.broker, r.Body.(*kmsg.DescribeConfigsRequest)
	entries = b.withRegistry(entries, r.Conn)

	d := description{err: err}
	if len(ask.ConfigNames) == 0 {
		d.configs = slices.Grow(d.configs, len(entries))
	}
	for _, e := range entries {
		if len(ask.ConfigNames) == 0 || slices.Contains(ask.ConfigNames, e.Name) {
			d.configs = append(d.configs, describedEntry(e, ask.ResourceType, req))
			d.bytes += describedBytes(&d.configs[len(d.configs)-1])
		}
	}

	if ask.ResourceType == kmsg.ConfigResourceTypeGroupConfig && calls.Clamped.Has(&ask.UnknownTags) {
		b.markClamped(d.configs)
	}
	return d
}

// markClamped adds the value in force to each of a group's settings that the broker's bounds clamp.
func (b *Broker) markClamped(settings []kmsg.DescribeConfigsResponseResourceConfig) {
	for i := range settings {
		c := &settings[i]
		if c.Source != kmsg.ConfigSourceGroupConfig || c.Value == nil {
			continue
		}

		if value, _ := b.Config.Layers().GroupText(c.Name, map[string]string{c.Name: *c.Value}); value != *c.Value {
			calls.Clamped.Put(&c.UnknownTags, calls.Text(value))
		}
	}
}

var errTooManyResources = kafkaproto.Faultf(kerr.PolicyViolation,
	"the response is too large for sluice.memory.limit.bytes: describe fewer resources per request")

// describedBytes estimates the memory of an entry and its encoded form.
func describedBytes(c *kmsg.DescribeConfigsResponseResourceConfig) int {
	const overhead = 192
	n := overhead
	if c.Value != nil {
		n += 2 * len(*c.Value)
	}
	if n *= 1 + len(c.ConfigSynonyms); c.Documentation != nil {
		n += 2 * len(*c.Documentation)
	}
	return n
}

type describedResource struct {
	kind kmsg.ConfigResourceType
	name string
}

func (b *Broker) described(ask *kmsg.DescribeConfigsRequestResource) ([]config.Entry, error) {
	switch ask.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if err := meta.CheckTopicName(ask.ResourceName); err != nil {
			return nil, err
		}
		return nil, kerr.UnknownTopicOrPartition // alikeTopics describes those that exist.
	case kmsg.ConfigResourceTypeGroupConfig:
		if ask.ResourceName == "" {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Group name must not be empty")
		}
		return b.Config.Layers().DescribeGroup(b.Controller.Image().GroupConfig(ask.ResourceName)), nil
	case kmsg.ConfigResourceTypeBrokerLogger:
		return b.describeLoggers(ask.ResourceName)
	case kmsg.ConfigResourceTypeClientMetrics:
		if ask.ResourceName == "" {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Subscription name must not be empty")
		}
		return config.ClientMetrics{}.Describe(b.Controller.Image().ClientMetrics(ask.ResourceName)), nil
	case kmsg.ConfigResourceTypeBroker:
		if ask.ResourceName == "" {
			return b.Config.DescribeDefaults(), nil
		}
		if ask.ResourceName != strconv.Itoa(int(b.NodeID)) {
			return nil, kafkaproto.Faultf(kerr.InvalidRequest,
				"Unexpected broker id, expected %d or empty string, but received %s",
				b.NodeID, ask.ResourceName)
		}
		return b.describeBroker(), nil
	}
	return nil, kafkaproto.Faultf(kerr.InvalidRequest,
		"resource type %d has no supported settings", ask.ResourceType)
}

// describeBroker returns this broker's settings. The default of the replication factor depends on the cluster.
func (b *Broker) describeBroker() []config.Entry {
	entries := b.Config.DescribeBroker()
	for i, e := range entries {
		if e.Name == config.ReplicationKey && e.Source == config.SourceDefault {
			factor := strconv.Itoa(b.Controller.Image().DefaultReplication(b.Config.Static()))
			entries[i].Value = &factor
			entries[i].Synonyms = []config.Synonym{{Name: e.Name, Value: &factor, Source: e.Source}}
		}
	}
	return entries
}

// isDefault is all that version 0 says about a value's source. A client takes every other value of a topic for an
// override, and repeats it in AlterConfigs, so a value that the topic inherits from the broker counts as a default.
func isDefault(source kmsg.ConfigSource, resource kmsg.ConfigResourceType) bool {
	if resource == kmsg.ConfigResourceTypeTopic {
		return source != kmsg.ConfigSourceDynamicTopicConfig
	}
	return source == kmsg.ConfigSourceDefaultConfig
}

func describedEntry(
	e config.Entry, resource kmsg.ConfigResourceType, req *kmsg.DescribeConfigsRequest,
) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.Value, c.ReadOnly, c.IsSensitive = e.Name, e.Value, e.ReadOnly, e.Sensitive
	c.Source, c.ConfigType = kmsg.ConfigSource(e.Source), kmsg.ConfigType(e.Type)
	c.IsDefault = isDefault(c.Source, resource)
	if e.Sensitive {
		c.Value = nil
	}
	if req.IncludeDocumentation {
		c.Documentation = kmsg.StringPtr(e.Doc)
	}
	c.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{}
	if req.IncludeSynonyms {
		for _, s := range e.Synonyms {
			cs := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			cs.Name, cs.Value, cs.Source = s.Name, s.Value, kmsg.ConfigSource(s.Source)
			if e.Sensitive {
				cs.Value = nil
			}
			c.ConfigSynonyms = append(c.ConfigSynonyms, cs)
		}
	}
	return c
}
