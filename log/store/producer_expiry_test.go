package store

import (
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestExpiredProducersStayExpiredAfterKill(t *testing.T) {
	fsys, now := vfs.PowerLoss(1), clock.NewManual(time.UnixMilli(1_000_000))
	config := Config{ProducerExpiry: time.Second}
	s := openStore(t, testOptions(t, fsys, now))
	l := openLog(t, s, 1, config)
	for id := range kafkaproto.ProducerID(10) {
		appendTo(t, l, produced(id, 0, false, "old"))
	}
	now.Advance(2 * time.Second)
	appendTo(t, l, produced(10, 0, false, "new"))
	commitAll(t, l)
	s.retain()

	fsys = fsys.Crash(vfs.KillCrash)
	_ = s.Close()
	s = openStore(t, testOptions(t, fsys, now))
	defer closeStore(t, s)
	l = openLog(t, s, 1, config)
	if got := l.Producers(); len(got) != 1 || got[0].Producer != 10 {
		t.Errorf("producers after the restart: %+v, want only 10", got)
	}
}
