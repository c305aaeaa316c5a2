package tiering

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/log/vfs"
)

// Each of these deletes the records of a tiered topic. Other tests follow the advice of the commands for one topic.
func TestDeletionsNameTheirRestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		address := cluster.FreeAddress(t)
		r := start(t, 1, keepObjects, tieredByDefault, "sluice.http.listeners="+address)
		ends := make(map[string]int64)
		for _, topic := range []string{"deleted", "trimmed", "patched", "applied", "inheriting", "shortened"} {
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
			if status, undo := r.undoOf(address, c.method, c.path, c.body); status != http.StatusOK || advice.MatchString(undo) != c.advises {
				t.Errorf("%+v: status %d with the advice %q", c, status, undo)
			}
		}

		status, undo := r.undoOf(address, http.MethodPatch, "inheriting/config", `{"retention.ms": "1", "segment.ms": "-5"}`)
		if status != http.StatusBadRequest || undo != "" {
			t.Errorf("a rejected change: status %d with the advice %q", status, undo)
		}

		file := filepath.Join(t.TempDir(), "topics.yaml")
		r.Must(os.WriteFile(file, []byte("topics: [{name: applied, config: {retention.ms: 1}}]"), 0o600))
		r.mistake("apply --yes -f " + file)
		for _, line := range []string{"kafka-configs --alter --topic shortened --add-config retention.ms=1", "kafka-topics --delete --topic shortened"} {
			if result := r.Exec("", append(strings.Fields(line), "--bootstrap-server", r.Servers())...); result.Status != 0 || !advice.MatchString(result.Stderr) {
				t.Errorf("%s gave no deadline: %+v", line, result)
			}
		}
		r.mistake("config set broker log.retention.ms=1")
	})
}

// A follower that cannot write keeps one of two partitions from committing its new start.
func TestPartlyFailedTrimNamesItsRestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const restore = "sluice topic restore halves"
		r := start(t, 3, keepObjects, tieredByDefault, "sluice.balancer.enable=false")
		r.Sluice("topic create halves -p 2 -r 2 -c sluice.two.replica.failover=false")
		r.Sluice("partition move halves/0 --to 3,1 --wait")
		r.Sluice("partition move halves/1 --to 1,2 --wait")
		r.Await("", "partition leader halves/1 1")
		r.Produce("halves -p 0", 0, 10)
		r.Produce("halves -p 1", 0, 10)

		heal := bubble.FailFiles(r.Brokers[1], vfs.Rule{Op: vfs.OpWrite, Glob: "*.log", Err: syscall.ENOSPC})
		defer heal()
		r.Sluice("produce halves -p 1 --acks 0", "uncommitted")
		time.Sleep(time.Second)

		status, undo := r.undoOf(r.Brokers[0].HTTP(), http.MethodPost, "halves/trim", `{"to": "3"}`)
		if status < http.StatusInternalServerError || !strings.Contains(undo, restore) {
			t.Errorf("the HTTP API: status %d with the advice %q", status, undo)
		}
		r.Holds("halves -p 0", 3, 10)

		if result := r.Try("topic trim halves --to 6 --yes --timeout 5s"); result.Status == 0 || !strings.Contains(result.Stderr, restore) {
			t.Errorf("the CLI: %+v", result)
		}
		r.Holds("halves -p 0", 6, 10)
	})
}

// undoOf sends a request about a topic to the HTTP API, and returns the status and the header Sluice-Undo.
func (r *rig) undoOf(address, method, path, body string) (status int, undo string) {
	r.T.Helper()
	req, err := http.NewRequestWithContext(r.T.Context(), method, "http://"+address+"/api/v1/topics/"+path, strings.NewReader(body))
	r.Must(err)
	req.Header.Set("Content-Type", "application/json")

	resp, err := process.HTTPClient(nil).Do(req)
	r.Must(err)
	defer resp.Body.Close()
	return resp.StatusCode, resp.Header.Get("Sluice-Undo")
}
