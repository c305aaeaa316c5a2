package operations

import (
	"bytes"
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Both replicas lose power, and the one that starts first has lost an acknowledged record with its write-ahead log.
func TestCorruptWriteAheadLogLosesNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 3, noBalancer)
		s.Sluice("topic create t -p 1 -r 2")
		s.Sluice("topic create other -p 1 -r 3")
		s.Sluice("partition move t/0 --to 1,2 --wait")
		s.Healthy()
		inWAL := func(value string) (name string, at int) {
			for _, name := range s.Files(1, "wal/*.redo") {
				data, err := os.ReadFile(name)
				if s.Must(err); bytes.Contains(data, []byte(value)) {
					return name, bytes.Index(data, []byte(value))
				}
			}
			return "", 0
		}
		awaitWAL := func(value string) {
			s.Poll("a record in the write-ahead log", func() bool {
				s.Sluice("produce other", value)
				name, _ := inWAL(value)
				return name != ""
			})
		}
		awaitWAL("warm-up")
		s.Sluice("produce t", "acknowledged")
		awaitWAL("a later record")
		for _, b := range s.Brokers {
			b.Kill()
		}
		s.Corrupt(inWAL("acknowledged"))
		s.Must(os.Truncate(s.Path(1, "t-0", "00000000000000000000.log"), 0))

		s.Start()
		s.Logs(1, "the write-ahead log is corrupt")
		s.Healthy()
		s.Sluice("produce t", "next")
		s.Expect(0, "^acknowledged\nnext\n$", "consume t -e")
		if kept := s.Files(1, "wal-*-corrupt"); len(kept) != 1 {
			t.Errorf("kept %v", kept)
		}
	})
}

func TestTrimmedRecordsStayDeletedWithoutJournal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "sluice.http.listeners=")
		s.Sluice("topic create t -p 1")
		s.Produce("t", 0, 100)
		s.Sluice("topic trim t --to 90 --yes")
		s.Brokers[0].Kill()
		s.Must(os.RemoveAll(s.Path(1, "journal")))
		s.Start()
		s.Holds("t", 90, 100)
	})
}
