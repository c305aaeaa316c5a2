package store

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestBallastServesOnlyTheMetadataLog(t *testing.T) {
	fsys := vfs.Inject(vfs.Memory())
	o := testOptions(t, fsys, clock.NewManual(testStart))
	o.Reserve, o.Manual = 4<<20, true
	fsys.SetBudget(16 << 20)
	s := openStore(t, o)
	defer closeStore(t, s)
	metadata, offsets := openLog(t, s, 1, Config{Internal: true, Essential: true}), openLog(t, s, 2, Config{Internal: true})
	record := strings.Repeat("x", 20<<10)
	for range 2 {
		fsys.SetBudget(16 << 20)
		s.Step()
		if size := must(fsys.Stat("/data/ballast")).Size(); size != 64<<10 {
			t.Fatalf("the ballast has %d bytes", size)
		}
		for range 2 {
			fsys.SetBudget(0) // another program takes whatever is free
			if _, err := offsets.Append(values(1, record), AppendOptions{}); !vfs.IsNoSpace(err) {
				t.Fatalf("append to another internal log: %v", err)
			}
			appendTo(t, metadata, values(1, record))
		}
		if _, err := metadata.Append(values(1, record), AppendOptions{}); !vfs.IsNoSpace(err) {
			t.Fatalf("append after the ballast is used up: %v", err)
		}
	}
	fsys.SetBudget(16 << 20)
	wantValues(t, readAll(t, metadata, 0), 0, []string{record, record, record, record})
}
