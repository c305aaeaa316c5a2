package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// NewLog returns a file for the output of processes, which is kept if the test fails.
func NewLog(t testing.TB) *os.File {
	t.Helper()
	dir := t.TempDir()
	log, err := os.OpenFile(filepath.Join(dir, isolate.LogFile), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := log.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			isolate.Keep(t, dir)
		}
	})
	return log
}
