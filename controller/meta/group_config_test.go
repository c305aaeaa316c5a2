package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestGroupSettings(t *testing.T) {
	m := newMachine(t, nil)
	checkErr(t, "at level 1", m.setOn(t, ResourceGroup, "g", "share.order", "key"), "INVALID_CONFIG")
	m.do(t, setLevel(3, FeatureUpgrade))
	checkErr(t, "at level 3", m.setOn(t, ResourceGroup, "g", "share.order", "key"), "")
	checkErr(t, "id that is not UTF-8", m.setOn(t, ResourceGroup, "\xff", "share.order", "key"), "INVALID_REQUEST")
	loaded, err := Load(m.image.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	layers := config.NewLayers(nil, nil, nil)
	settings := loaded.GroupSettings("g", layers)
	if !settings.Share.KeyOrder || settings != loaded.GroupSettings("g", layers) || loaded.GroupSettings("h", layers).Share.KeyOrder {
		t.Errorf("after a snapshot: %+v", settings)
	}
	m.do(t, AlterConfigs{Replace: true, Resources: []AlterResource{{Type: ResourceGroup, Name: "g"}}})
	if left := slices.Collect(m.image.ConfiguredGroups()); len(left) > 0 || m.image.groups.bytes != 0 {
		t.Errorf("after deletion: groups %q, %d bytes", left, m.image.groups.bytes)
	}
}

func TestGroupSettingsAreBounded(t *testing.T) {
	m := newMachine(t, nil)
	m.do(t, setLevel(3, FeatureUpgrade))
	ops := []AlterOp{{Name: "share.delay.header", Value: str(strings.Repeat("x", 32000))}}
	var cmd AlterConfigs
	for i := range maxGroupConfigBytes / 32000 {
		cmd.Resources = append(cmd.Resources, AlterResource{Type: ResourceGroup, Name: fmt.Sprint(i), Ops: ops})
	}
	_, result, err := m.image.Execute(cmd, m.env)
	if err != nil {
		t.Fatal(err)
	}
	rows := result.(AlterConfigsResult).Resources
	checkErr(t, "below the limit", rows[1000].Err, "")
	checkErr(t, "above the limit", rows[len(rows)-1].Err, "POLICY_VIOLATION")
}

func TestGroupSettingsOfAUserAreLimited(t *testing.T) {
	m := newMachine(t, nil)
	m.do(t, RegisterBroker{ID: 1, Directory: "dir1", Features: featureRanges(feature.Newest())})
	m.do(t, setLevel(7, FeatureUpgrade))
	resource := func(group string, bytes int) AlterResource {
		return AlterResource{Type: ResourceGroup, Name: group, Ops: []AlterOp{{Name: "share.delay.header", Value: str(strings.Repeat("x", bytes))}}}
	}
	const rejected = "POLICY_VIOLATION"
	for _, step := range []struct {
		user, group string
		bytes       int
		want        string
	}{
		{"a", "a1", 11000, rejected}, {"a", "a1", 5000, ""}, {"a", "a1", 6000, ""}, {"a", "a2", 4000, rejected}, {"b", "b1", 4000, ""},
		{"", "a1", 20000, ""}, {"a", "a2", 1, rejected}, {"a", "a1", 15000, ""}, // the operator's change leaves them with their user
		{"b", "a1", 100, ""}, {"b", "a1", 6000, rejected}, {"b", "a1", 200, ""}, {"a", "a2", 9700, ""}, // another user takes them over
	} {
		cmd := AlterConfigs{Resources: []AlterResource{resource(step.group, step.bytes)}, User: step.user, UserLimit: 10000}
		checkErr(t, fmt.Sprint(step), m.do(t, cmd).(AlterConfigsResult).Resources[0].Err, step.want)
		var err error
		if m.image, err = Load(m.image.Snapshot()); err != nil {
			t.Fatal(err)
		}
	}
	flood := AlterConfigs{User: "c", UserLimit: 1 << 30}
	for i := range maxGroupConfigBytes / 32000 {
		flood.Resources = append(flood.Resources, resource(fmt.Sprint(i), 32000))
	}
	m.do(t, flood)
	other := AlterConfigs{Resources: []AlterResource{resource("d1", 32000)}, User: "d", UserLimit: 1 << 30}
	checkErr(t, "after a flood under a limit above that of all groups", m.do(t, other).(AlterConfigsResult).Resources[0].Err, "")
}
