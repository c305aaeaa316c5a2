package wal

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicelog/sluice/log/vfs"
)

func TestReplayKeepsTheTimeOfACompleteSegment(t *testing.T) {
	written := time.Unix(1_700_000_000, 0)
	for stored, keeps := range map[string]bool{"abcd": true, "abcdef": true, "abc": false, "ab": false} {
		name := filepath.Join(t.TempDir(), "segment")
		check(t, os.WriteFile(name, []byte(stored), 0o600))
		check(t, os.Chtimes(name, written, written))

		_, err := patch{{Position: 2, Data: []byte("cd")}}.apply(vfs.OS(), name)
		check(t, err)
		if got := must(os.Stat(name)).ModTime(); got.Equal(written) != keeps {
			t.Errorf("a segment with %q has the time %v after the replay", stored, got)
		}
	}
}
