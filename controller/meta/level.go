package meta

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/internal/schema"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// FeatureLevel returns the finalized sluice.version. Level 1 is never recorded, because a level 1 broker
// rejects its own registration if the metadata holds a feature that it does not know.
func (i *Image) FeatureLevel() feature.Level {
	return max(feature.Level(i.Feature(feature.Name)), feature.Base)
}

// FeatureLevel returns the highest sluice.version that the broker has registered.
func (n *Node) FeatureLevel() feature.Level { return feature.Level(n.supports(feature.Name).Max) }

// featureRanges returns the features registered by a broker whose highest sluice.version is level.
func featureRanges(level feature.Level) []FeatureRange {
	return []FeatureRange{
		{Name: metadataVersion, Min: 7, Max: 33},
		{Name: feature.Name, Min: int16(feature.Base), Max: int16(max(level, feature.Base))},
		{Name: "transaction.version", Min: 0, Max: 2},
	}
}

// checkRecords rejects records that the finalized level does not allow, or that JSON would alter. Every
// command's records pass through it.
func checkRecords(records []Record, finalized feature.Level) error {
	for _, r := range records {
		name, version := r.form()
		levels := recordTypes[name].levels
		if version >= len(levels) {
			panic(fmt.Sprintf("meta: %s version %d declares no feature level", name, version))
		}
		if levels[version] > finalized {
			return finalized.Require(levels[version], fmt.Sprintf("metadata record %s version %d", name, version))
		}
		if err := schema.Check(reflect.ValueOf(r), finalized); err != nil {
			return err
		}
	}
	return nil
}

// checkSettings returns INVALID_CONFIG for a setting that the metadata cannot store.
func (e *execution) checkSettings(values map[string]string, lookup func(string) (*config.Key, bool)) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !utf8.ValidString(name) || !utf8.ValidString(values[name]) {
			return kafkaproto.Faultf(kerr.InvalidConfig, "The name or value of configuration %.80q is not valid UTF-8.", name)
		}
		if key, ok := lookup(name); ok {
			if err := e.image.FeatureLevel().Require(feature.Level(key.FeatureLevel), "Configuration "+name); err != nil {
				return kafkaproto.Faultf(kerr.InvalidConfig, "%s", *kafkaproto.Message(err))
			}
		}
	}
	return e.checkFilters(values)
}

// levelChangeProblem returns the reason why sluice.version cannot change to a level that every broker has
// registered, or "". An offline broker blocks an upgrade because it may be in the middle of a rollback.
func (e *execution) levelChangeProblem(from, to int16) string {
	if to < from {
		return "A finalized level cannot be downgraded, because brokers may have written data in its formats."
	}
	for _, n := range e.image.nodes {
		if to > from && !n.Active() {
			return fmt.Sprintf("Broker %d is offline. Start it, or remove it from the cluster.", n.ID)
		}
	}
	return ""
}
