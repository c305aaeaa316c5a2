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

		got := sum(responses, time.Now()).idle(Criteria{Period: Month}).Topics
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

func TestGapsAreToleratedOnlyUpToTheirKnownLength(t *testing.T) {
	const day = int64(24 * 3_600_000)
	crash := uses.Gap{FromMs: day, ToMs: day + 14_000, BeforeMs: 40 * day}
	again := uses.Gap{FromMs: 2 * day, ToMs: 2*day + 14_000, BeforeMs: day}
	const tooShort = "unknown: the history is complete for only 1 d"
	for name, c := range map[string]struct {
		gaps      []uses.Gap
		tolerated time.Duration
		want      string
	}{
		"no flag":             {gaps: []uses.Gap{crash}, want: "unknown: no use was seen, but up to 14 s of the last 32 d were not recorded"},
		"a gap on all":        {gaps: []uses.Gap{crash}, tolerated: 14 * time.Second, want: "unused"},
		"two gaps":            {gaps: []uses.Gap{crash, again}, tolerated: 20 * time.Second, want: "unknown: no use was seen, but up to 28 s of the last 32 d were not recorded"},
		"before the period":   {gaps: []uses.Gap{again, crash}, tolerated: 20 * time.Second, want: "unused"},
		"a short history":     {gaps: []uses.Gap{again}, tolerated: time.Hour, want: tooShort},
		"a lost disk":         {gaps: []uses.Gap{crash, {ToMs: 2 * day}}, tolerated: time.Hour, want: tooShort},
		"a clock that jumped": {gaps: []uses.Gap{{FromMs: 2 * day, ToMs: day, BeforeMs: 40 * day}}, tolerated: time.Hour, want: tooShort},
	} {
		report := uses.Report{WatchedMs: day, Gaps: c.gaps, Topics: []uses.Topic{{Name: "t", KnownMs: 40 * day}}}
		h := sum([]calls.Reply[uses.Report]{{Broker: 1, Value: report}, {Broker: 2, Value: report}}, time.Now())
		if got := h.idle(Criteria{Period: Month, Tolerated: c.tolerated}).Topics[0].Verdict(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOneBrowserIsOneClient(t *testing.T) {
	forwarded := uses.Client{Principal: acl.NewPrincipal("User:a"), ClientID: uses.HTTPClientID, Listener: uses.HTTPListener}
	browser := forwarded
	browser.Software = "Mozilla"
	browser.Cleartext = true
	details, script := browser, browser
	details.ClientID = uses.DetailsClientID
	script.Software = "curl"

	count := func(all ...uses.Client) int {
		var rows []uses.Row
		for _, c := range all {
			rows = append(rows, uses.Row{Client: c})
		}
		return len(withConsoleDetails(sum([]calls.Reply[uses.Report]{{Value: uses.Report{Rows: rows}}}, time.Now()).Rows))
	}
	if one, two := count(forwarded, browser, details), count(forwarded, browser, script); one != 1 || two != 3 {
		t.Errorf("one program has %d rows, and two have %d", one, two)
	}
}
