package operations

import (
	"net/http"
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestStorageThatDoesNotLastIsAWarning puts one broker's audit log in /tmp, because TMPDIR may be on any kind of storage.
func TestStorageThatDoesNotLastIsAWarning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, err := os.MkdirTemp("/tmp", "sluice-test-")
		site.Must(t, err)
		t.Cleanup(func() { os.RemoveAll(dir) })
		s := emptySite(t, 3)
		b := s.Brokers[1]

		s.Stop(2)
		b.Override("sluice.audit.log.file=" + dir + "/audit.log")
		b.Override("sluice.data.ephemeral=false")
		s.Start(2)
		cleared := s.Problem("storage_ephemeral")
		s.Healthy()
		s.Expect(0, `warning: on node 2, the audit log .*sluice.data.ephemeral=true`, "cluster health")
		s.Responds(b.HTTP(), "/readyz", http.StatusOK, "")
		s.Responds(b.HTTP(), "/api/v1/safe-to-restart", http.StatusOK, "")

		s.Stop(2)
		b.Override("sluice.data.ephemeral=true")
		s.Start(2)
		cleared()
	})
}
