package upgrade

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/site"
)

// binaryWithoutViews builds the current source without the record type for views. It stands for a release
// that meets a record which the feature level failed to gate.
func binaryWithoutViews(t *testing.T) string {
	t.Helper()
	dir, original := t.TempDir(), filepath.Join(cluster.Root(), "controller", "meta", "record.go")
	source, err := os.ReadFile(original)
	site.Must(t, err)
	patched, overlay, binary := filepath.Join(dir, "record.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "sluice")
	site.Must(t, os.WriteFile(patched, bytes.ReplaceAll(source, []byte(`"VIEW_RECORD"`), []byte(`"OTHER_RECORD"`)), 0o600))
	replacements, err := json.Marshal(map[string]map[string]string{"Replace": {original: patched}})
	site.Must(t, err)
	site.Must(t, os.WriteFile(overlay, replacements, 0o600))
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-overlay", overlay, "-o", binary, "./cmd/sluice")
	build.Dir, build.Env = cluster.Root(), append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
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
