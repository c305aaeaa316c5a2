package isolation

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

type benchResult struct {
	Records     int64   `json:"records"`
	Outstanding int64   `json:"outstanding_records"`
	OldestMs    float64 `json:"oldest_outstanding_ms"`
	Missing     int64   `json:"missing_records"`
}

// benchDuring runs sluice bench, which must succeed, and injects a fault after two seconds. It also returns the messages.
func benchDuring(s *site.Site, args string, fault func()) (result benchResult, messages string) {
	var stdout, stderr strings.Builder
	cmd := s.Command("bench " + args + " -o json")
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	s.Must(cmd.Start())

	time.Sleep(2 * time.Second)
	fault()
	if err := cmd.Wait(); err != nil {
		s.T.Fatalf("bench %s: %v\n%s", args, err, &stderr)
	}
	s.Must(json.Unmarshal([]byte(stdout.String()), &result))
	return result, stderr.String()
}

func TestBenchReportsAStall(t *testing.T) {
	for _, mode := range []string{"produce", "e2e"} {
		t.Run(mode, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := start(t, 3)
				create(s, "t", []int32{1}, []int32{3})
				args := mode + " t --keys --rate 20 --duration 6s"
				if r, messages := benchDuring(s, args, func() {}); r.OldestMs > 1000 || strings.Contains(messages, "warning") {
					t.Errorf("without a fault: %+v\n%s", r, messages)
				}

				defer s.Brokers[2].Signal(syscall.SIGCONT)
				r, messages := benchDuring(s, args, func() { s.Brokers[2].Signal(syscall.SIGSTOP) })
				counted := r.Outstanding >= 20 && r.Records+r.Outstanding >= 118 && r.Records+r.Outstanding <= 121
				if !counted || r.OldestMs < 3000 || r.Missing > 0 || !strings.Contains(messages, "warning: the run ended with") {
					t.Errorf("with a frozen broker: %+v\n%s", r, messages)
				}
			})
		})
	}
}

func TestBenchBlamesNoQuotaForAnOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := start(t, 3)
		create(s, "t", []int32{1, 2, 3}, []int32{3, 2, 1})

		r, messages := benchDuring(s, "e2e t --keys --rate 20 --duration 20s --timeout 25s", func() {
			s.Brokers[0].Kill()
			s.Brokers[1].Kill()
		})
		if r.Outstanding < 300 || strings.Contains(messages, "quota") {
			t.Errorf("%+v\n%s", r, messages)
		}
	})
}
