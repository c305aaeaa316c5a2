package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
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
