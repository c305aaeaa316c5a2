package config

import (
	"testing"

	"github.com/sluicelog/sluice/controller/removal"
)

// TestCatchUpRate: moves are bounded unless that is switched off, and Kafka's key goes before ours.
func TestCatchUpRate(t *testing.T) {
	const ours, kafkas = "sluice.balancer.bytes.per.second", "leader.replication.throttled.rate"
	for _, c := range []struct {
		dynamic map[string]string
		want    int64
	}{
		{nil, 50 << 20},
		{map[string]string{ours: "1000"}, 1000},
		{map[string]string{ours: "0"}, -1},
		{map[string]string{ours: "1000", kafkas: "7"}, 7},
		{map[string]string{ours: "0", kafkas: "0"}, 0},
	} {
		r := NewResolver(&Static{})
		r.SetDynamic(c.dynamic, nil, removal.Defaults{})
		if got := r.Broker().CatchUpRate; got != c.want {
			t.Errorf("%v: %d, want %d", c.dynamic, got, c.want)
		}
	}
}
