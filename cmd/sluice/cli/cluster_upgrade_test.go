package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

func TestClusterUpgradeOfNewBroker(t *testing.T) {
	want := fmt.Sprintf(`{"finalized_level":%[1]d,"target_level":%[1]d,"upgraded":false,`+
		`"brokers":[{"id":1,"supported_level":%[1]d,"online":true,"blocking":""}]}`+"\n", feature.Newest())
	if got := start(t).ok("", "cluster", "upgrade", "-o", "jsonl"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestClusterUpgradeShowsBlockingBrokers(t *testing.T) {
	report := planUpgrade(feature.Status{Finalized: 1, Brokers: []feature.BrokerStatus{
		{ID: 1, Supported: 2, Online: true}, {ID: 2, Supported: 1, Online: true}, {ID: 3, Supported: 2},
	}})
	var out strings.Builder
	report.write(&out, false)
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"would finalize level 2", "1 2 online -", "2 1 online runs an older release", "3 2 offline is offline"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, &out)
		}
	}
	if err := report.blocked(); codeOf(err) != exitConflict {
		t.Errorf("error %v", err)
	}
}

func TestClusterUpgradeWarnsOfTwoReplicas(t *testing.T) {
	for _, c := range []struct {
		from   feature.Level
		more   []upgradeBroker
		factor string
		warns  bool
	}{
		{from: 9, factor: "2", warns: true},
		{from: 9, factor: "2", more: []upgradeBroker{{ID: 3, Controller: true}}, warns: true},
		{from: 9, factor: "2", more: []upgradeBroker{{ID: 3}}},
		{from: 9, factor: "3"},
		{from: 10, factor: "2"},
	} {
		report := upgradeReport{Finalized: c.from, Target: c.from + 1, Brokers: append([]upgradeBroker{{ID: 1}, {ID: 2}}, c.more...)}
		got := report.warnings(func(int32) map[string]string {
			return map[string]string{"offsets.topic.replication.factor": c.factor}
		})
		if strings.Contains(fmt.Sprint(got), "every restart stops all groups") != c.warns {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
