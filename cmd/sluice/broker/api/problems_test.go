package api

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

// TestProblemsNameOnlyWhatMayBeDescribed draws problems and permissions. With Describe on the cluster no kind may be lost.
func TestProblemsNameOnlyWhatMayBeDescribed(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		cluster, names := rng.IntN(2) == 0, []string{"open1", "open2", "secret1", "secret2"}
		may := func(r acl.Resource) bool {
			return r == acl.Cluster() && cluster || strings.HasPrefix(r.Name, "open")
		}
		var all []health.Problem
		for i := range 1 + rng.IntN(5) {
			p := health.Problem{Kind: fmt.Sprint("kind", i), Severity: health.Error, Text: "secret of the cluster"}
			for range rng.IntN(3) {
				p.Text, p.Topics = "", append(p.Topics, names[rng.IntN(4)]+"/0")
			}
			if rng.IntN(2) == 0 {
				p.Group = names[rng.IntN(4)]
				p.Text = "group " + p.Group
			}
			if prefix := []string{"", "mirror_", "remote_"}[rng.IntN(3)]; prefix != "" {
				p.Kind, p.Remedy = prefix+p.Kind, "secret of the cluster"
			}
			all = append(all, p)
		}
		got := visibleProblems(all, may)
		text := fmt.Sprintf("%#v", got)
		if strings.Contains(text, "secret1") || strings.Contains(text, "secret2") || !cluster && strings.Contains(text, "secret") {
			t.Fatalf("seed %d: %s", seed, text)
		}
		for _, p := range all {
			own := !strings.HasPrefix(p.Group, "secret") && strings.Contains(fmt.Sprint(p.Topics), "open")
			if (cluster || own) && !slices.ContainsFunc(got, func(o health.Problem) bool { return o.Kind == p.Kind }) {
				t.Fatalf("seed %d: %s lacks %#v", seed, text, p)
			}
		}
	}
}

func TestSlowedWritersNeedAllTheirTopics(t *testing.T) {
	may := func(r acl.Resource) bool { return r.Name != "secret" }
	for other, named := range map[string]bool{"open2": true, "secret": false} {
		slowed := health.Problem{Kind: "writes_slowed", Text: "the most bytes come from payroll", Topics: []string{"open1", other}}
		text := fmt.Sprintf("%#v", visibleProblems([]health.Problem{slowed}, may))
		if strings.Contains(text, "payroll") != named || !strings.Contains(text, "open1") || strings.Contains(text, "secret") {
			t.Errorf("with the topic %s: %s", other, text)
		}
	}
}

func TestOnlyLastingFailuresAreProblems(t *testing.T) {
	for name, c := range map[string]struct {
		every, lasts, quiet time.Duration
		advance             kafkaproto.Offset
		served              bool // after each failure
		want                int
	}{
		"lasting":         {every: time.Second, lasts: failingAfter, want: 1},
		"slow retries":    {every: 5 * time.Second, lasts: failingAfter, quiet: 5 * time.Second, want: 1},
		"brief":           {every: time.Second, lasts: failingAfter - time.Second},
		"over":            {every: time.Second, lasts: time.Minute, quiet: failingGap + time.Second},
		"rare":            {every: 2 * failingGap, lasts: 10 * failingGap},
		"a slow backfill": {every: time.Second, lasts: time.Minute, advance: 1},
		"cache misses":    {every: 5 * time.Second, lasts: time.Minute, served: true},
	} {
		var f failures
		r := request{key: kmsg.Fetch}
		for now := time.Duration(0); now <= c.lasts; now, r.offset = now+c.every, r.offset+c.advance {
			if f.add(r, errLoading, now); c.served {
				f.forget(r)
			}
		}
		if got := f.problems(c.lasts + c.quiet); len(got) != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
