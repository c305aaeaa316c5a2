package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/clienthistory"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestUnusedNeedsCompleteEvidence(t *testing.T) {
	const long, short = int64(33 * 24 * 3_600_000), int64(1000)
	cases := map[string]struct {
		change         func(second *calls.Reply[uses.Report])
		listed, unused bool
	}{
		"complete":           {change: func(*calls.Reply[uses.Report]) {}, listed: true, unused: true},
		"an old use":         {change: func(r *calls.Reply[uses.Report]) { r.Value.Topics[0].Use(1, long) }, listed: true, unused: true},
		"a recent use":       {change: func(r *calls.Reply[uses.Report]) { r.Value.Topics[0].Use(1, short) }},
		"a recent gap":       {change: func(r *calls.Reply[uses.Report]) { r.Value.WatchedMs = short }, listed: true},
		"a young topic":      {change: func(r *calls.Reply[uses.Report]) { r.Value.Topics[0].KnownMs = short }, listed: true},
		"a broker is down":   {change: func(r *calls.Reply[uses.Report]) { r.Value.Brokers = []kafkaproto.NodeID{3} }, listed: true},
		"an earlier release": {change: func(r *calls.Reply[uses.Report]) { *r = calls.Reply[uses.Report]{Broker: 2, Err: calls.ErrAbsent} }, listed: true},
		"no answer":          {change: func(r *calls.Reply[uses.Report]) { *r = calls.Reply[uses.Report]{Broker: 2, Err: io.EOF} }, listed: true},
		"the setting is off": {change: func(r *calls.Reply[uses.Report]) { r.Value = uses.Report{Off: true} }, listed: true},
		"a job":              {change: func(r *calls.Reply[uses.Report]) { r.Value.Topics[0].Job = "a mirror writes it" }, listed: true},
	}
	for name, c := range cases {
		responses := make([]calls.Reply[uses.Report], 2)
		for i := range responses {
			responses[i] = calls.Reply[uses.Report]{Broker: int32(i + 1), Value: uses.Report{WatchedMs: long, Topics: []uses.Topic{{Name: "t", KnownMs: long}}}}
		}
		c.change(&responses[1])

		got := sum(responses, time.Now()).idle(Month).Topics
		if listed := len(got) == 1; listed != c.listed || (listed && got[0].Unused != c.unused) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

// BenchmarkListing takes 100,000 rows from a broker's encoding to JSON.
func BenchmarkListing(b *testing.B) {
	var report uses.Report
	for n := range 100_000 {
		report.Rows = append(report.Rows, uses.Row{
			Client: uses.Client{
				Principal: acl.NewPrincipal(fmt.Sprint("User:app-", n/1000)), ClientID: fmt.Sprint("consumer-", n/20),
				Software: "apache-kafka-java", Version: "4.1.0", Host: netip.MustParseAddr("10.0.0.1"), Listener: "CLIENTS",
			},
			Access: clienthistory.Read(fmt.Sprint("topic-", n%500), kafkaproto.TopicID{1}),
			Totals: uses.Totals{FirstMs: 1_800_000_000_000, LastMs: 1_800_000_000_000, IdleMs: int64(n * 7919 % 100_003), Bytes: 1 << 30},
		})
	}

	for b.Loop() {
		decoded, err := uses.DecodeReport(report.Encode())
		if err != nil {
			b.Fatal(err)
		}
		out := json.NewEncoder(io.Discard)
		out.SetIndent("", "  ")
		if err := out.Encode(sum([]calls.Reply[uses.Report]{{Value: decoded}}, time.Now()).listing()); err != nil {
			b.Fatal(err)
		}
	}
}
