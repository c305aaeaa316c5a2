package meta

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Kafka's features that enable consumer (KIP-848), share and streams groups.
const (
	GroupVersion   = "group.version"
	ShareVersion   = "share.version"
	StreamsVersion = "streams.version"
)

// groupFeatures are implied by sluice.version 3: a broker that supports that level supports them, and finalizing it
// enables them. They need a record only when an operator changes them.
var groupFeatures = []FeatureRange{{Name: GroupVersion, Max: 1}, {Name: ShareVersion, Max: 2}, {Name: StreamsVersion, Max: 1}}

func groupFeature(name string) (FeatureRange, bool) {
	for _, f := range groupFeatures {
		if f.Name == name {
			return f, true
		}
	}
	return FeatureRange{}, false
}

// Implied reports whether support for the feature follows from sluice.version, so that brokers do not register it.
func (s Supported) Implied() bool {
	_, ok := groupFeature(s.Name)
	return ok
}

// enableGroupFeatures finalizes each group feature that no record has set, once the feature level allows it.
func (i *Image) enableGroupFeatures() {
	for _, f := range groupFeatures {
		if _, decided := i.decided(f.Name); !decided && i.FeatureLevel() >= feature.Level3 {
			i.features = append(i.features, Feature{Name: f.Name, Level: f.Max})
		}
	}
	slices.SortFunc(i.features, func(a, b Feature) int { return strings.Compare(a.Name, b.Name) })
}
