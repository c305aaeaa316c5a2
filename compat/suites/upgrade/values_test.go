//go:build upgrade

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestFiltersOfRelease03 upgrades a view, an index and a queue whose results change with exact comparisons.
func TestFiltersOfRelease03(t *testing.T) {
	t.Parallel()
	previous, current := release(t, 3), cluster.Binary(t)
	f := &fleet{site.New(t, 1, cluster.Options{Binary: previous, Registry: true, Overrides: []string{
		"sluice.http.listeners=", "share.coordinator.state.topic.num.partitions=1", "offsets.topic.num.partitions=1",
		"group.share.min.heartbeat.interval.ms=300", "group.share.heartbeat.interval.ms=300",
	}})}
	f.Binary = previous
	f.startAll()
	b, schema := f.Brokers[0], filepath.Join(t.TempDir(), "order.json")
	f.Must(os.WriteFile(schema, []byte(`{"type":"object"}`), 0o600))
	f.Sluice("schema register orders-value " + schema)
	f.Sluice("topic create orders -p 1 -c confluent.value.schema.validation=true -c index.keys=field:$.region -c segment.bytes=1048576")
	f.Sluice("topic create orders.us -c view.source=orders -c view.filter=field('$.region')='us'")
	f.Sluice("produce orders", "\x00\x00\x00\x00\x01"+`{"region":"eu","region":"us"}`)
	for range 2 { // to seal the segment
		f.Sluice("produce orders --value-schema latest", `{"padding":"`+strings.Repeat("x", 600_000)+`"}`)
	}
	indexFinds := func(region string) {
		t.Helper()
		f.Await(`(?s)"offset": ?0.*"indexed": ?\[\s*\{.*"scanned": ?\[\]`, "get orders "+region+" --by field:$.region --history -o json")
	}
	indexFinds("eu")
	if got := f.Sluice(`consume orders.us -e -f %o`); got != "" {
		t.Fatalf("release 0.3 shows %q", got)
	}
	const filter = "json('$')=12345678901234567890"
	f.Sluice("topic create jobs -p 1 -c retention.policy=acked -c retention.acked.groups=workers")
	f.Sluice("config set group workers share.filter=" + filter)
	firstJobEndsWith := func(digit int) {
		t.Helper()
		f.Sluice("produce jobs", "12345678901234567891\n12345678901234567890\n")
		f.Expect(0, fmt.Sprintf(`(?m)^1234567890123456789%d\n`, digit), fmt.Sprint("consume jobs --share -g workers -n ", digit+1))
	}

	f.upgradeStopped(false)
	f.Await(`(?m)^0,`, "consume orders.us -e -f %o,")
	indexFinds("us")
	if got := f.upgrade(); got.exit != 0 {
		t.Fatalf("cluster upgrade: %+v", got)
	}
	f.Sluice("config set group workers share.filter=" + filter)
	firstJobEndsWith(1)
	f.Sluice("config set group workers share.filter=(" + filter + ")")
	f.replace(b, current, true)
	firstJobEndsWith(0)
}
