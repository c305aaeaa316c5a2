package operations

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/log/vfs"
)

// A majority commits the write, so the high watermark does not show that its producer waits.
func TestHealthNamesAWriteThatWaitsForMinInSyncReplicas(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := slowSite(t, "1,2,3", "min.insync.replicas=3")
		heal := bubble.FailFiles(s.Brokers[2], vfs.Rule{Op: vfs.OpWrite, Glob: "*.log", Err: syscall.ENOSPC})
		written := make(chan error, 1)
		s.Connect().Produce(t.Context(), &kgo.Record{Topic: "t"}, func(_ *kgo.Record, err error) { written <- err })

		cleared := s.Problem("commit_stalled")
		explains := func(f site.Finding) bool {
			return strings.Contains(f.Text, "min.insync.replicas") && f.Kind == "commit_stalled" && slices.Equal(f.Partitions, []string{"t/0"})
		}
		if all := s.Health(); !slices.ContainsFunc(all, explains) || len(written) > 0 {
			t.Errorf("%d writes have ended, and health lists %+v", len(written), all)
		}

		heal()
		s.Must(<-written)
		cleared()
	})
}
