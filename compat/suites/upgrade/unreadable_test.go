package upgrade

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// binaryWithoutViews copies the current binary with another name for the record type of views, which takes no compilation.
// It stands for a release that meets a record which the feature level failed to gate.
func binaryWithoutViews(t *testing.T) string {
	t.Helper()
	original, err := os.ReadFile(cluster.Binary(t))
	site.Must(t, err)
	binary := filepath.Join(t.TempDir(), "sluice")
	syscall.ForkLock.RLock() // a child that inherited the open file would make it busy
	defer syscall.ForkLock.RUnlock()
	site.Must(t, os.WriteFile(binary, bytes.ReplaceAll(original, []byte("VIEW_RECORD"), []byte("NONE_RECORD")), 0o700))
	return binary
}

// TestUnreadableMetadata checks that a broker exits with the reason, at run time and at start, and that
// the cluster fences it and continues.
func TestUnreadableMetadata(t *testing.T) {
	t.Parallel()
	const reason = `"VIEW_RECORD": written by a newer release`
	limited, current := binaryWithoutViews(t), cluster.Binary(t)
	f := startFleet(t, current, current, current)
	b := joiner(t, 4, limited, f.Brokers[0])
	b.Restart()
	site.Must(t, f.createTopic("source", 4))
	site.Must(t, f.createTopic("view", -1, "view.source=source", "view.filter=key = 'a'"))
	site.AwaitOutput(t, b, reason)
	if err := b.Wait(); err == nil {
		t.Fatal("the broker exited with status 0")
	}
	cl := f.Connect()
	site.Eventually(t, func() error {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.IncludeFencedBrokers = true
		resp, err := req.RequestWith(t.Context(), cl.Broker(1))
		fenced := func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == 4 && b.IsFenced }
		if err == nil && !slices.ContainsFunc(resp.Brokers, fenced) {
			return errors.New("broker 4 is not fenced")
		}
		return err
	})
	site.Must(t, f.createTopic("later", 1))
	wantExit(t, b, reason)
	b.SetBinary(current)
	b.Restart()
}
