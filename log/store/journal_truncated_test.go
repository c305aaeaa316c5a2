package store

import (
	"bytes"
	"fmt"
	"path"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// truncateJournal keeps the first bytes of the journal's file, and reports whether it had more records.
func truncateJournal(t *testing.T, fsys vfs.FS, keep int) bool {
	dir := path.Join("/data", journalDir)
	files, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	name := path.Join(dir, files[0].Name())
	content, err := vfs.ReadFile(fsys, name, 1<<30)
	if err == nil {
		err = vfs.WriteFileAtomic(fsys, name, content[:keep])
	}
	if err != nil {
		t.Fatal(err)
	}
	return keep < len(bytes.TrimRight(content, "\x00"))
}

func TestTruncatedJournalLosesNoRecord(t *testing.T) {
	for _, starts := range []int{1, 2} {
		for keep, more := 0, true; more; keep += 23 {
			fsys := vfs.Memory()
			o := testOptions(t, fsys, clock.NewManual(testStart))
			cfg := Config{SegmentBytes: 500, Strict: true}

			var want []string
			for range starts {
				s := openStore(t, o)
				l := openLog(t, s, 1, cfg)
				for range 12 {
					want = append(want, fmt.Sprint("v", len(want)))
					appendTo(t, l, values(1, want[len(want)-1]))
				}
				commitAll(t, l)
				closeStore(t, s)
			}

			more = truncateJournal(t, fsys, keep)
			for range 2 {
				s := openStore(t, o)
				l := openLog(t, s, 1, cfg)
				wantValues(t, readAll(t, l, 0), 0, want)
				if int(l.Term()) <= starts {
					t.Fatalf("with %d bytes of the journal, term %d is used again", keep, l.Term())
				}
				closeStore(t, s)
			}
		}
	}
}
