package tiering

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
	"github.com/sluicelog/sluice/compat/internal/bubble"
	"github.com/sluicelog/sluice/compat/internal/process"
)

// Each of these deletes the records of a tiered topic. Other tests follow the advice of the commands for one topic.
func TestDeletionsNameTheirRestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		address := cluster.FreeAddress(t)
		r := start(t, 1, keepObjects, tieredByDefault, "sluice.http.listeners="+address)
		ends := make(map[string]int64)
		for _, topic := range []string{"deleted", "trimmed", "patched", "applied", "inheriting"} {
			r.Sluice("topic create -p 1 " + topic)
			r.Produce(topic, 0, 10)
			ends[topic+"-0"] = 10
		}
		r.awaitBackedUp(ends)

		for _, c := range []struct {
			method, path, body string
			advises            bool
		}{
			{http.MethodDelete, "deleted?dry_run=true", "", false},
			{http.MethodDelete, "deleted", "", true},
			{http.MethodPost, "trimmed/trim", `{"to": "end"}`, true},
			{http.MethodPatch, "patched/config", `{"retention.ms": "-1"}`, false},
			{http.MethodPatch, "patched/config", `{"retention.ms": "1"}`, true},
		} {
			req, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+address+"/api/v1/topics/"+c.path, strings.NewReader(c.body))
			r.Must(err)
			req.Header.Set("Content-Type", "application/json")
			resp, err := process.HTTPClient(nil).Do(req)
			r.Must(err)
			resp.Body.Close()
			if undo := resp.Header.Get("Sluice-Undo"); resp.StatusCode != http.StatusOK || advice.MatchString(undo) != c.advises {
				t.Errorf("%+v: status %d with the advice %q", c, resp.StatusCode, undo)
			}
		}

		file := filepath.Join(t.TempDir(), "topics.yaml")
		r.Must(os.WriteFile(file, []byte("topics: [{name: applied, config: {retention.ms: 1}}]"), 0o600))
		r.mistake("apply --yes -f " + file)
		r.mistake("config set broker log.retention.ms=1")
	})
}
