package meta

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"math"
	"sync/atomic"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// maxGroupConfigBytes bounds the settings of all groups, which every broker keeps in memory.
	maxGroupConfigBytes = 32 << 20
	// groupConfigOverhead is charged for each group in addition to its id, keys and values.
	groupConfigOverhead = 256
)

// groupConfigs holds the groups that have overrides. As in Kafka, settings are independent of the group's
// lifetime: they can precede its first member and they outlive its deletion.
type groupConfigs struct {
	byID  tree[string, *groupConfig]
	bytes int
}

type groupConfig struct {
	id     string
	values map[string]string
	cached atomic.Pointer[resolvedGroup]

	deadLetterAuthor *Author
	filterAuthor     *Author
	mirrored         []string
	exactFilter      bool
	user             string // who is charged
}

// DeadLetterAuthor returns the client that last set a group's dead-letter settings, or nil if none was recorded.
func (i *Image) DeadLetterAuthor(group string) *Author {
	if g, ok := treeGet(i.groups.byID, group); ok {
		return g.deadLetterAuthor
	}
	return nil
}

type resolvedGroup struct {
	layers   *config.Layers
	settings *config.GroupSettings
}

func groupConfigSize(group string, values map[string]string, letters, filter *Author) int {
	if len(values) == 0 {
		return 0
	}
	size := groupConfigOverhead + len(group) + letters.groupBytes() + filter.groupBytes()
	for name, value := range values {
		size += len(name) + len(value)
	}
	return size
}

// GroupConfig returns the overrides of a group. The map must not be changed.
func (i *Image) GroupConfig(group string) map[string]string {
	if g, ok := treeGet(i.groups.byID, group); ok {
		return g.values
	}
	return nil
}

// GroupSettings returns the typed view of a group's settings. It is cached until the group's overrides
// or the layers change.
func (i *Image) GroupSettings(group string, layers *config.Layers) *config.GroupSettings {
	g, ok := treeGet(i.groups.byID, group)
	if !ok {
		return layers.Group(nil)
	}
	resolved := g.cached.Load()
	if resolved == nil || resolved.layers != layers {
		resolved = &resolvedGroup{layers: layers, settings: layers.Group(g.values)}
		g.cached.Store(resolved)
	}
	return resolved.settings
}

// ConfiguredGroups yields the ids of the groups that have overrides, in order.
func (i *Image) ConfiguredGroups() iter.Seq[string] {
	return func(yield func(string) bool) {
		for g := range treeAll(i.groups.byID) {
			if !yield(g.id) {
				return
			}
		}
	}
}

// groupConfigRecord replaces all overrides of a group. An empty Config removes the group's entry.
type groupConfigRecord struct {
	Group  string            `json:"groupId"`
	Config map[string]string `json:"config,omitempty"`

	DeadLetterAuthor *Author  `json:"deadLetterAuthor,omitempty" level:"5"`
	FilterAuthor     *Author  `json:"filterAuthor,omitempty" level:"6"`
	Mirrored         []string `json:"mirrored,omitempty" level:"6"`
	ExactFilter      bool     `json:"exactFilter,omitempty" level:"7"`
	User             string   `json:"user,omitempty" level:"7"`
}

func (groupConfigRecord) form() (string, int) { return "GROUP_CONFIG_RECORD", 0 }

func (r groupConfigRecord) apply(i *Image) error {
	if r.Group == "" {
		return errors.New("empty group id")
	}
	i.groups.bytes += r.growth(i)
	if len(r.Config) == 0 {
		i.groups.byID = treeDelete(i.groups.byID, r.Group)
	} else {
		i.groups.byID = treeSet(i.groups.byID, r.Group, &groupConfig{
			id: r.Group, values: r.Config, deadLetterAuthor: r.DeadLetterAuthor, filterAuthor: r.FilterAuthor, mirrored: r.Mirrored,
			exactFilter: r.ExactFilter, user: r.User,
		})
	}
	return nil
}

func (r groupConfigRecord) size() int {
	return groupConfigSize(r.Group, r.Config, r.DeadLetterAuthor, r.FilterAuthor)
}

func (r groupConfigRecord) growth(i *Image) int {
	return r.size() - groupConfigSize(r.Group, i.GroupConfig(r.Group), i.DeadLetterAuthor(r.Group), i.FilterAuthor(r.Group))
}

func (e *execution) alterGroup(r AlterResource, replace bool) (Record, error) {
	if r.Name == "" {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "Default group resources are not allowed.")
	}
	if len(r.Name) > math.MaxInt16 || !utf8.ValidString(r.Name) {
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "A group id must be valid UTF-8 of at most %d bytes.", math.MaxInt16)
	}
	old := e.image.GroupConfig(r.Name)
	next, err := altered(old, r.Ops, replace, keyRules{
		list:      func(name string) bool { k, ok := config.GroupKey(name); return ok && k.Type == config.List },
		inForce:   func(name string) string { v, _ := e.layers.GroupText(name, old); return v },
		canonical: config.CanonicalGroup,
	})
	if err != nil || maps.Equal(old, next) && r.DeadLetterAuthor == nil && r.Author == nil {
		return nil, err
	}
	if err := e.checkSettings(next, config.GroupKey); err != nil {
		return nil, err
	}
	if err := e.layers.ValidateGroup(next); err != nil {
		return nil, err
	}
	if topic := next[config.DeadLetterTopicKey]; topic != "" && CheckTopicName(topic) != nil {
		return nil, kafkaproto.Faultf(kerr.InvalidConfig, "%s: %.260q is not a valid topic name.", config.DeadLetterTopicKey, topic)
	}
	record := groupConfigRecord{Group: r.Name, Config: next, DeadLetterAuthor: cmp.Or(r.DeadLetterAuthor, e.image.DeadLetterAuthor(r.Name))}
	record.Mirrored, record.FilterAuthor = e.mirroredAfter(r, next), e.image.filterAuthorAfter(r, next)
	record.ExactFilter = e.image.exactFilterAfter(record)
	growth := record.growth(e.image)
	if growth > 0 && e.image.groups.bytes+e.groupConfigGrowth+growth > maxGroupConfigBytes {
		return nil, kafkaproto.Faultf(kerr.PolicyViolation, "The settings of all groups would exceed %d MiB. Delete the "+
			"settings of unused groups.", maxGroupConfigBytes>>20)
	}
	e.groupConfigGrowth += growth
	return record, nil
}

// chargeGroupConfig charges a group's settings to the last limited user who enlarged them, unless that exceeds the user's limit.
func chargeGroupConfig(e *execution, user string, limit int64, r groupConfigRecord) (Record, error) {
	if old, ok := treeGet(e.image.groups.byID, r.Group); ok {
		r.User = old.user
	}
	growth := r.growth(e.image)
	if user == "" || growth <= 0 {
		return r, nil
	}
	if r.User != user {
		r.User, growth = user, r.size()
	}
	if e.groupConfigUsage == 0 {
		for g := range treeAll(e.image.groups.byID) {
			if g.user == user {
				e.groupConfigUsage += groupConfigSize(g.id, g.values, g.deadLetterAuthor, g.filterAuthor)
			}
		}
	}
	if most := memory.OwnerLimit(maxGroupConfigBytes); int64(e.groupConfigUsage+growth) > min(limit, most) {
		return nil, kafkaproto.Faultf(kerr.PolicyViolation, "%s would exceed its limit for group settings: delete those of unused groups, "+
			"or raise sluice.user.max.bytes (%d; up to %d MiB apply to them, and 0 is no limit)", user, limit, most>>20)
	}
	e.groupConfigUsage += growth
	return r, nil
}
