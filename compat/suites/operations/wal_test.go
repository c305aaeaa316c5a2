package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// TestWALRestoresSegmentsOnBinary kills three brokers and empties their unsynced segments, as a power loss may.
func TestWALRestoresSegmentsOnBinary(t *testing.T) {
	t.Parallel()
	const partitions = 20
	brokers := cluster.StartSeveral(t, 3, cluster.Options{ReadyWithin: time.Minute})
	sluice := func(stdin string, args ...string) string {
		t.Helper()
		cmd := exec.Command(cluster.Binary(t), args...)
		cmd.Stdin, cmd.Env = strings.NewReader(stdin), append(os.Environ(), "SLUICE_BOOTSTRAP_SERVER="+brokers[0].Address())
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("sluice %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	sluice("", "topic", "create", "t", "-p", fmt.Sprint(partitions), "-r", "3", "--timeout=1m")
	sluice("", "cluster", "wait", "--healthy", "--timeout=1m")
	var records strings.Builder
	for p := range partitions {
		fmt.Fprintln(&records, p, "acknowledged")
	}
	sluice(records.String(), "produce", "t", "-f", `%p %v\n`, "--timeout=1m")
	for _, b := range brokers {
		b.Kill()
	}
	emptied, dumped := 0, 0
	for _, b := range brokers {
		for p := range partitions {
			if emptyIfInWAL(t, filepath.Join(b.DataDir(), fmt.Sprint("t-", p), "00000000000000000000.log")) {
				emptied++
			}
		}
		sluice("", "log", "verify", b.DataDir())
		dumped += strings.Count(sluice("", "log", "dump", filepath.Join(b.DataDir(), "t-0")), "isvalid: true")
	}
	if t.Logf("emptied %d segments", emptied); emptied == 0 || dumped < 2 {
		t.Fatalf("log dump shows the first record on %d brokers", dumped)
	}
	cluster.StartAll(t, brokers)
	sluice("", "cluster", "wait", "--healthy", "--timeout=1m")
	if got := strings.Count(sluice("", "consume", "t", "-e", "--timeout=1m"), "acknowledged"); got != partitions {
		t.Errorf("consumed %d of %d records", got, partitions)
	}
	err := brokers[0].Stop()
	if left, _ := filepath.Glob(filepath.Join(brokers[0].DataDir(), "wal", "*")); err != nil || len(left) > 0 {
		t.Errorf("a clean stop left %v: %v", left, err)
	}
}

// emptyIfInWAL empties a segment of one batch, unless a checkpoint has already synced it.
func emptyIfInWAL(t *testing.T, name string) bool {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	contents, err := os.ReadFile(name)
	check(err)
	check(os.Truncate(name, 0))
	view, err := segment.WithWAL(vfs.OS(), name)
	check(err)
	info, err := view.Stat(name)
	check(err)
	if info.Size() == 0 {
		check(os.WriteFile(name, contents, 0o600))
	}
	return info.Size() > 0
}
