package meta

import (
	"slices"
	"testing"
)

// TestReleaseVersion sends what `kafka-features.sh upgrade --release-version 4.4` sends.
func TestReleaseVersion(t *testing.T) {
	m := withTopics(t, nil)
	features, epoch := m.image.Features(), m.image.FeaturesEpoch()

	for _, c := range []struct {
		update   FeatureUpdate
		accepted bool
	}{
		{FeatureUpdate{Name: "kraft.version", Level: 1, Type: FeatureUpgrade}, true},
		{FeatureUpdate{Name: "kraft.version", Level: 0, Type: FeatureSafeDowngrade}, false},
		{FeatureUpdate{Name: "kraft.version", Level: 2, Type: FeatureUpgrade}, false},
		{FeatureUpdate{Name: "kraft.version", Level: 1}, false},
		{FeatureUpdate{Name: "eligible.leader.replicas.version", Level: 1, Type: FeatureUpgrade}, true},
		{FeatureUpdate{Name: "eligible.leader.replicas.version", Level: 0, Type: FeatureSafeDowngrade}, true},
		{FeatureUpdate{Name: "eligible.leader.replicas.version", Level: 2, Type: FeatureUpgrade}, false},
	} {
		cmd := UpdateFeatures{Updates: []FeatureUpdate{{Name: metadataVersion, Level: 33, Type: FeatureUpgrade}, c.update}}
		if _, _, err := m.image.Execute(cmd, m.env); (err == nil) != c.accepted {
			t.Errorf("%+v: got %v, want accepted: %t", c.update, err, c.accepted)
		} else if c.accepted {
			m.do(t, cmd)
		}
	}

	if !slices.Equal(m.image.Features(), features) || m.image.FeaturesEpoch() != epoch {
		t.Errorf("the features changed from %v to %v", features, m.image.Features())
	}
}
