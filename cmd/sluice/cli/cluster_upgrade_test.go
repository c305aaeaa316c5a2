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
