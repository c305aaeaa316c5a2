package settings

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/removal"
)

// Resource is a topic, a group or a broker.
type Resource struct {
	kind   kmsg.ConfigResourceType
	name   string
	broker int32
}

// Topic returns the resource of a topic.
func Topic(name string) Resource { return Resource{kind: kmsg.ConfigResourceTypeTopic, name: name} }

// Group returns the resource of a group id. The group need not exist.
func Group(name string) Resource {
	return Resource{kind: kmsg.ConfigResourceTypeGroupConfig, name: name}
}

// Broker returns the resource of a broker. The id -1 means all brokers for Alter, and their common settings for Describe.
func Broker(id int32) Resource { return Resource{kind: kmsg.ConfigResourceTypeBroker, broker: id} }

// Parts returns the type of the resource, the name of a topic or group, and the id of a broker.
func (r Resource) Parts() (kind kmsg.ConfigResourceType, name string, broker int32) {
	return r.kind, r.name, r.broker
}

func (r Resource) key(name string) (*config.Key, bool) {
	switch r.kind {
	case kmsg.ConfigResourceTypeTopic:
		return config.TopicKey(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return config.GroupKey(name)
	}
	return config.BrokerKey(name)
}

// NoEffect returns the warning for a setting that Sluice accepts and ignores, or "".
func (r Resource) NoEffect(name, value string) string {
	key, known := r.key(name)
	if !known && r.kind == kmsg.ConfigResourceTypeBroker { // The broker rejects the unknown keys of other resources.
		warning := name + " is unknown to Sluice, and has no effect"
		if best := config.NearestBrokerKey(name); best != "" {
			warning += "; did you mean " + best + "?"
		}
		return warning
	}

	if !known || !key.Inert || value == key.Default {
		return ""
	}
	return fmt.Sprintf("%s has no effect in Sluice; see: sluice config explain %[1]s", name)
}

// String names the resource in a message.
func (r Resource) String() string {
	switch {
	case r.kind == kmsg.ConfigResourceTypeTopic:
		return "topic " + r.name
	case r.kind == kmsg.ConfigResourceTypeGroupConfig:
		return "group " + r.name
	case r.broker < 0:
		return "all brokers"
	}
	return fmt.Sprint("broker ", r.broker)
}

// Setting is an effective setting. Value is nil if it is unset or sensitive.
type Setting struct {
	Name      string  `json:"name"`
	Value     *string `json:"value"`
	Source    string  `json:"source"`
	Default   *string `json:"default"`
	Sensitive bool    `json:"sensitive"`
	// OverriddenBy is the key of a broker whose value applies instead. OverriddenOn lists the brokers if it is not all.
	OverriddenBy string  `json:"overridden_by,omitempty"`
	OverriddenOn []int32 `json:"overridden_on,omitempty"`
	// OnBrokers has the other values that a topic inherits on single brokers. MarkUneven sets it.
	OnBrokers map[int32]string `json:"on_brokers,omitempty"`
	// Synonyms has the value of each layer, strongest first.
	Synonyms []kadm.ConfigSynonym `json:"-"`
}

// Describe returns all settings of a resource, sorted by name.
func Describe(ctx context.Context, c *ops.Client, r Resource) ([]Setting, error) {
	var describe func(context.Context, *ops.Client) ([]kadm.Config, error)
	switch r.kind {
	case kmsg.ConfigResourceTypeTopic:
		describe = r.describeTopic
	case kmsg.ConfigResourceTypeGroupConfig:
		describe = r.describeGroup
	default:
		return ops.Get(ctx, c, func(c *ops.Client) ([]Setting, error) { return r.describeBroker(ctx, c) })
	}
	found, err := ops.Get(ctx, c, func(c *ops.Client) ([]kadm.Config, error) { return describe(ctx, c) })
	return r.settings(found), err
}

func (r Resource) settings(found []kadm.Config) []Setting {
	all := []Setting{}
	for _, entry := range found {
		s := Setting{Name: entry.Key, Value: entry.Value, Source: SourceName(entry.Source), Sensitive: entry.Sensitive, Synonyms: entry.Synonyms}
		if k, ok := r.key(s.Name); ok && !k.Null {
			s.Default = new(k.Default)
		}
		for _, synonym := range entry.Synonyms {
			if synonym.Source == kmsg.ConfigSourceDefaultConfig && synonym.Key == s.Name {
				s.Default = synonym.Value
			}
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Setting) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (r Resource) describeTopic(ctx context.Context, c *ops.Client) ([]kadm.Config, error) {
	if _, err := c.Topics(ctx, r.name); err != nil {
		return nil, err
	}
	return r.only(c.Admin.DescribeTopicConfigs(ctx, r.name))
}

func (r Resource) describeGroup(ctx context.Context, c *ops.Client) ([]kadm.Config, error) {
	found, err := c.Groups().Settings(ctx, r.name)
	return found.Configs, err
}

func (r Resource) describeBroker(ctx context.Context, c *ops.Client) ([]Setting, error) {
	ids, err := findBrokers(ctx, c, r.broker)
	if err != nil {
		return nil, err
	}
	all, err := roundtrip.Map(ctx, ids, func(ctx context.Context, id int32) ([]Setting, error) {
		found, err := Broker(id).only(c.Admin.DescribeBrokerConfigs(ctx, id))
		own := r.settings(found)
		markOverridden(own)
		return own, err
	})
	if err != nil {
		return nil, err
	}

	return commonSettings(ids, all), nil
}

// findBrokers returns the id if that broker exists, and all ids for -1.
func findBrokers(ctx context.Context, c *ops.Client, id int32) ([]int32, error) {
	brokers, err := c.Brokers(ctx)
	switch ids := brokers.NodeIDs(); {
	case err != nil:
		return nil, err
	case id < 0:
		return ids, nil
	case !slices.Contains(ids, id):
		return nil, ops.Errorf(ops.NotFound, "broker %d not found; available brokers are %v", id, ids)
	}
	return []int32{id}, nil
}

func (r Resource) only(found kadm.ResourceConfigs, err error) ([]kadm.Config, error) {
	resource := "cluster"
	if r.kind == kmsg.ConfigResourceTypeTopic {
		resource = "topic"
	}
	if missing := ops.Missing(err, "DescribeConfigs", resource); missing != "" { // kadm returns a denial instead of the results
		return nil, ops.Explain(r.String(), err, missing)
	}
	if err != nil {
		return nil, err
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("%s: DescribeConfigs returned %d results, expected 1", r, len(found))
	}
	return found[0].Configs, ops.Explain(r.String(), found[0].Err, found[0].ErrMessage)
}

// Confirmed marks the removals among changes as a user's decision. Without that mark, brokers delay the deletions that follow
// from a removal, and reject one that would dismantle a queue.
func Confirmed(changes []kadm.AlterConfig) []kadm.AlterConfig {
	marked := slices.Clone(changes)
	for i := range marked {
		if marked[i].Op == kadm.DeleteConfig {
			marked[i].Value = new(removal.Confirmed)
		}
	}
	return marked
}

// Alter applies all changes or none.
func Alter(ctx context.Context, c *ops.Client, r Resource, changes []kadm.AlterConfig, dryRun bool) error {
	if r.kind == kmsg.ConfigResourceTypeGroupConfig {
		if err := c.Groups().AlterSettings(ctx, r.name, changes, dryRun); err != nil {
			return fmt.Errorf("change settings of %w", err)
		}
		return nil
	}
	return c.Do(ctx, func(c *ops.Client) error {
		results, err := r.alter(ctx, c, changes, dryRun)
		for _, result := range results {
			err = cmp.Or(err, ops.Explain("change settings of "+r.String(), result.Err, result.ErrMessage))
		}
		return err
	})
}

func (r Resource) alter(ctx context.Context, c *ops.Client, changes []kadm.AlterConfig, dryRun bool) (kadm.AlterConfigsResponses, error) {
	alterBroker := c.Admin.AlterBrokerConfigs
	if dryRun {
		alterBroker = c.Admin.ValidateAlterBrokerConfigs
	}
	if r.kind == kmsg.ConfigResourceTypeTopic {
		if _, err := c.Topics(ctx, r.name); err != nil {
			return nil, err
		}
		resp, err := groupadmin.AlterRequest(ctx, r.kind, r.name, changes, dryRun).RequestWith(ctx, c)
		if err != nil || len(resp.Resources) == 0 {
			return nil, err
		}
		row := resp.Resources[0]
		return kadm.AlterConfigsResponses{{Err: kerr.ErrorForCode(row.ErrorCode), ErrMessage: *cmp.Or(row.ErrorMessage, new(""))}}, nil
	}
	if r.broker < 0 {
		return alterBroker(ctx, changes)
	}
	if _, err := findBrokers(ctx, c, r.broker); err != nil {
		return nil, err
	}
	return alterBroker(ctx, changes, r.broker)
}

// Values returns one setting of many topics or groups by resource name. It omits empty and unreadable values.
func Values(ctx context.Context, c *ops.Client, resources []Resource, key string) (map[string]string, error) {
	const batch = 5000
	values := make(map[string]string)
	for some := range slices.Chunk(resources, batch) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, r := range some {
			req.Resources = append(req.Resources,
				kmsg.DescribeConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name, ConfigNames: []string{key}})
		}
		resp, err := retry.Value(ctx, func() (*kmsg.DescribeConfigsResponse, error) { return req.RequestWith(ctx, c) })
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			for _, s := range r.Configs {
				if s.Name == key && s.Value != nil && *s.Value != "" {
					values[r.ResourceName] = *s.Value
				}
			}
		}
	}
	return values, nil
}

// SourceName names the origin of a value.
func SourceName(s kmsg.ConfigSource) string {
	switch s {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "topic"
	case kmsg.ConfigSourceGroupConfig:
		return "group"
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return "broker"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return "cluster"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "static"
	case kmsg.ConfigSourceDefaultConfig:
		return "default"
	}
	return "unknown"
}
