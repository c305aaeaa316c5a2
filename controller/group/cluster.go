package group

import (
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/group/internal/consumer"
	"github.com/sluicelog/sluice/controller/group/internal/shard"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// cluster gives the machines read access to the current metadata and settings.
type cluster struct{ o *Options }

func clusterOf(o *Options) cluster {
	if o.Image == nil {
		o.Image = meta.Empty
	}
	if o.Settings == nil {
		o.Settings = defaultSettings()
	}
	if o.MaxMessageBytes == nil {
		o.MaxMessageBytes = func() int { return 0 }
	}
	return cluster{o}
}

var defaultSettings = sync.OnceValue(func() *config.Resolver {
	static, _, err := config.NewStatic()
	if err != nil {
		panic(fmt.Sprintf("the default configuration is invalid: %v", err))
	}
	return config.NewResolver(static)
})

func (c cluster) topics() shard.Topics { return imageTopics{img: c.o.Image(), assignable: true} }

// awaits reports whether the acked retention of a topic lists a group. Without its offsets the group would block deletion,
// and repeat the records that other groups still hold.
func (c cluster) awaits(topic, group string) bool {
	t := c.o.Image().Topic(topic)
	return t != nil && slices.Contains(t.Settings(c.o.Settings).AckedGroups, group)
}

func (c cluster) maxMessageBytes() int { return c.o.MaxMessageBytes() }

func (c cluster) broker() *config.Broker { return c.o.Settings.Broker() }

func (c cluster) group(id string) *config.GroupSettings {
	return c.o.Image().GroupSettings(id, c.o.Settings.Layers())
}

func (c cluster) consumerSettings(id string) consumer.Settings {
	p := &c.broker().GroupProtocols
	return consumer.Settings{Membership: c.group(id).Consumer, Assignors: p.Assignors, Upgrade: p.Upgrade, Downgrade: p.Downgrade}
}

// Names implements shard.Topics.
func (i imageTopics) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for t := range i.img.Topics() {
			if i.has(t) && !yield(t.Name) {
				return
			}
		}
	}
}

// Version implements shard.Topics.
func (i imageTopics) Version() int64 { return i.img.Version() }

// enabled returns UNSUPPORTED_VERSION, with the remedy, unless the protocol of a Kafka feature may be used.
func (s *Service) enabled(name string) error {
	img, protocols := s.o.Image(), &s.cluster.broker().GroupProtocols
	if err := img.FeatureLevel().Require(feature.Level3, "This group protocol"); err != nil {
		return err
	}
	if img.Feature(name) == 0 {
		return kafkaproto.Faultf(kerr.UnsupportedVersion, "This group protocol is disabled because feature %s is at level 0.", name)
	}
	if name == meta.GroupVersion && !protocols.Consumer || name == meta.StreamsVersion && !protocols.Streams {
		return kafkaproto.Faultf(kerr.UnsupportedVersion, "This group protocol is not listed in group.coordinator.rebalance.protocols.")
	}
	return nil
}

func (c cluster) permanent(group, metadata string) bool {
	return c.o.Permanent != nil && c.o.Permanent(group, metadata)
}

// givesStart reports whether the bounds of a topic's logs may decide where a group starts. A mirror and a restore fill an
// empty log with old records and bring their own offsets, and acked retention has its own rule (resume.go).
func (c cluster) givesStart(topic, group string) bool {
	img := c.o.Image()
	t := img.Topic(topic)
	if t == nil || img.Restoring() || img.Seeding(t) {
		return false
	}
	return img.Mirrored(img.Source(t).Name) == nil && !c.awaits(topic, group)
}

// remembersStart waits for level 14, because a stored start would still decide after a rollback.
func (c cluster) remembersStart(topic, group string) bool {
	return c.o.Image().FeatureLevel() >= feature.Level14 && c.givesStart(topic, group)
}
