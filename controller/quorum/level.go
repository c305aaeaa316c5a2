package quorum

import (
	"fmt"
	"reflect"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/internal/schema"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// featureRanges returns the features to register for a broker whose highest sluice.version is level.
func featureRanges(level feature.Level) []meta.FeatureRange {
	var ranges []meta.FeatureRange
	for _, f := range meta.SupportedFeatures() {
		if f.Implied() {
			continue
		}
		if f.Name == feature.Name {
			f.Max = int16(max(level, feature.Base))
		}
		ranges = append(ranges, meta.FeatureRange{Name: f.Name, Min: f.Min, Max: f.Max})
	}
	return ranges
}

// bootstrapLevel returns the feature level of a new cluster: the highest that all founders support.
func (c *Controller) bootstrapLevel() feature.Level {
	level := feature.Newest()
	if c.rep != nil {
		for _, f := range c.rep.g.Membership.Founders {
			level = min(level, f.Level)
		}
	}
	return max(level, feature.Base)
}

// recordLevel marks the data directory with the feature level of an image that is about to be published.
// An older release therefore rejects the directory before it can hold a file of that level.
func (c *Controller) recordLevel(img *meta.Image) error {
	if c.o.Store == nil || img.FeatureLevel() <= c.current.FeatureLevel() {
		return nil
	}
	if err := c.o.Store.RaiseFormat(img.FeatureLevel()); err != nil {
		return fmt.Errorf("record feature level %d in the data directory: %w", img.FeatureLevel(), err)
	}
	return nil
}

// withOwnFeatures completes a local registration that names no features with those of this release.
// A forwarded registration without features comes from a level 1 broker and must not pass through here.
func withOwnFeatures(cmd meta.Command) meta.Command {
	if register, ok := cmd.(meta.RegisterBroker); ok && register.Features == nil {
		register.Features = featureRanges(feature.Newest())
		return register
	}
	return cmd
}

// checkForward rejects a command that would not reach the active controller intact.
func checkForward(cmd meta.Command, img *meta.Image, controller kafkaproto.NodeID) error {
	v, finalized := reflect.ValueOf(cmd), img.FeatureLevel()
	if err := finalized.Require(commands[v.Type().Name()].level, "command "+v.Type().Name()); err != nil {
		return err
	}
	if err := schema.Check(v, finalized); err != nil {
		return err
	}
	if alter, ok := cmd.(meta.AlterConfigs); ok && img.Node(controller) != nil {
		return checkBrokerSettings(alter, finalized, img.Node(controller).FeatureLevel())
	}
	return nil
}

// checkBrokerSettings gates the broker settings that the active controller's release does not know.
// That controller would store them unchecked, as Kafka does with unknown broker settings.
func checkBrokerSettings(cmd meta.AlterConfigs, finalized, controller feature.Level) error {
	for _, resource := range cmd.Resources {
		for _, op := range resource.Ops {
			key, known := config.BrokerKey(op.Name)
			sets := resource.Type == meta.ResourceBroker && (cmd.Replace || op.Op != meta.OpDelete)
			if known && sets && feature.Level(key.FeatureLevel) > controller {
				return finalized.Require(feature.Level(key.FeatureLevel), "Configuration "+op.Name)
			}
		}
	}
	return nil
}

// restoreFeatures registers this broker again if an image has lost its features. A level 1 broker drops
// them when it relays a join request, and that request can be committed after the regular registration.
// It also registers the broker role once level 6 is finalized, the authorizer at level 7, and the topic defaults at level 12.
func (r *replicated) restoreFeatures(img *meta.Image) {
	select {
	case <-r.enrolled:
	default:
		return
	}
	n := img.Node(r.core.self)
	if n == nil || !n.Active() || n.Incarnation != r.g.Incarnation {
		return
	}
	want := r.registration()
	if n.FeatureLevel() == feature.Newest() && n.Role == want.Role && n.Authorizer.Equal(want.Authorizer) && n.Defaults.Equal(want.Defaults) {
		return
	}
	r.c.Submit(want, func(_ meta.Result, err error) {
		if err != nil {
			r.c.logger.Warn("failed to register this broker's feature level; retrying at the next metadata change",
				"error", err)
		}
	})
}
