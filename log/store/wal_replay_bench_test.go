package store

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/vfs"
)

// BenchmarkReplay measures Open after a crash that left both files of the write-ahead log full, at the default size.
func BenchmarkReplay(b *testing.B) {
	for _, partitions := range []int{300, 3000} {
		b.Run(fmt.Sprint(partitions, "-partitions"), func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				o := testOptions(b, vfs.OS(), clock.System)
				o.Dir, o.Manual, o.WALBytes = b.TempDir(), true, 128<<20
				crashWithFullWAL(b, o, partitions)
				b.StartTimer()
				s := openStore(b, o)
				b.StopTimer()
				closeStore(b, s)
				b.StartTimer()
			}
		})
	}
}

func crashWithFullWAL(b *testing.B, o Options, partitions int) {
	s := openStore(b, o)
	noError(b, startWAL(s))
	logs := make([]*Log, partitions)
	for i := range logs {
		id, tp := testID(1), testTP(1)
		id.Partition, tp.Partition = int32(i), int32(i)
		logs[i] = must(s.OpenLog(id, tp, Config{Strict: true}))
	}
	noError(b, s.StartSolo(logs...))
	record := values(1, strings.Repeat("x", 200))
	round := func() {
		for _, l := range logs {
			appendTo(b, l, record)
		}
		s.StepSync()
	}
	for s.WALStats().Size < o.WALBytes {
		round()
		noError(b, s.wal.Maintain())
	}
	for before := s.WALStats().Overflows; s.WALStats().Overflows == before; {
		round()
	}
	if crash := s.fail(errors.New("crash")); s.Close() == nil {
		b.Fatalf("the store closed cleanly after %v", crash)
	}
}
