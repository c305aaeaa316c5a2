package meta

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestSchemaFilterNeedsLevel5(t *testing.T) {
	m := newMachine(t, nil, 1)
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(feature.Level5)})
	if err := m.createWith(t, "source"); err != nil {
		t.Fatal(err)
	}
	filter := "schema_json('$.a') = 1"
	for _, level := range []int16{4, 5} {
		m.do(t, setLevel(level, FeatureUpgrade))
		view := m.createWith(t, "view", ConfigValue{Name: "view.source", Value: new("source")}, ConfigValue{Name: "view.filter", Value: &filter})
		queue := m.setOn(t, ResourceGroup, "queue", "share.filter", filter)
		if (view == nil) != (level == 5) || (queue == nil) != (level == 5) {
			t.Errorf("level %d: view: %v; queue: %v", level, view, queue)
		}
	}
}
