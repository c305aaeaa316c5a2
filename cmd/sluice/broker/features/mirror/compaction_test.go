package mirror

import (
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
)

func TestCopyCompactsOnlyWhatItsSourceMay(t *testing.T) {
	local := store.Config{Compact: true, MinCompactionLag: time.Second, DeleteRetention: math.MaxInt64}
	for _, c := range []struct {
		policy, lag, tombstones string
		want                    bool
	}{
		{"compact", "1000", "9223372036854775807", true},
		{"compact,delete", "0", "1", true},
		{"compact", "1001", "1", false},
		{"compact", "soon", "1", false},
		{"delete", "0", "1", false},
	} {
		source := describedSettings{
			"cleanup.policy": {Value: &c.policy}, "min.compaction.lag.ms": {Value: &c.lag}, "delete.retention.ms": {Value: &c.tombstones},
		}
		if got := source.allowCompaction(local); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}

		source["sluice.cleanup.suspended"] = kmsg.DescribeConfigsResponseResourceConfig{Value: new("true")}
		maps.DeleteFunc(source, func(name string, _ kmsg.DescribeConfigsResponseResourceConfig) bool {
			return !slices.Contains(leaseSettings, name) // A broker describes only what it is asked for.
		})
		if source.allowCompaction(local) {
			t.Errorf("%+v: the copy of a suspended topic may be compacted", c)
		}
	}
}

func TestCompactionLeaseEnds(t *testing.T) {
	var l compactionLeases
	c := clock.NewManual(time.Unix(1000, 0))
	l.update(map[string]bool{"kept": true, "revoked": true}, clock.NewLease(c, compactionLease))
	l.update(map[string]bool{"revoked": false}, clock.NewLease(c, compactionLease))
	if c.Advance(compactionLease - 1); !l.valid("kept") || l.valid("revoked") || l.valid("unknown") {
		t.Errorf("the leases are %v", l.asked)
	}
	if c.Advance(1); l.valid("kept") {
		t.Error("a lease outlasts its length")
	}
}
