package store

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/commit"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/vfs"
)

// hintFS notes which ranges of .log files were given back and which were started to be written.
type hintFS struct {
	vfs.FS
	mu    sync.Mutex
	hints []string
	fail  error // of StartWriteback
}

type hintFile struct {
	vfs.File
	fs *hintFS
}

func (h *hintFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := h.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return &hintFile{f, h}, nil
}

func (h *hintFS) note(what, name string, off, n int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hints = append(h.hints, fmt.Sprintf("%s %s %d-%d", what, name, off>>20, (off+n)>>20))
}

func (h *hintFS) take() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	defer func() { h.hints = nil }()
	return h.hints
}

func (f *hintFile) DropCache(off, n int64) error {
	f.fs.note("drop", f.Name(), off, n)
	return f.File.DropCache(off, n)
}

func (f *hintFile) StartWriteback(off, n int64) error {
	if n > 0 { // a whole file is about to be synced
		f.fs.note("write", f.Name(), off, n)
	}
	return errors.Join(f.fs.fail, f.File.StartWriteback(off, n))
}

// TestLostBeforeTheSync: pages that the disk has refused before the sync may not be there any more for the sync to fail
// on. A system that takes no hints is no fault.
func TestLostBeforeTheSync(t *testing.T) {
	for _, fail := range []error{syscall.EIO, syscall.ENOSYS} {
		h := &hintFS{FS: vfs.Memory(), fail: fail}
		s := openStore(t, testOptions(t, h, clock.NewManual(testStart)))
		var logs []*Log
		for n := range byte(commit.MaxParallelFiles) {
			logs = append(logs, openLog(t, s, n, Config{Strict: true}))
		}
		for _, l := range logs {
			_, _ = l.Append(values(1, "a"), AppendOptions{More: true})
		}
		err := logs[0].Flush()
		if lost := fail == syscall.EIO; (err != nil) != lost || (s.Err() != nil) != lost {
			t.Errorf("%v: flush gives %v, the store %v", fail, err, s.Err())
		}
		_ = s.Close()
	}
}

func inPageTest(t *testing.T, budget int64, f func(h *hintFS, s *Store)) {
	synctest.Test(t, func(t *testing.T) {
		h := &hintFS{FS: vfs.Memory()}
		o := testOptions(t, h, nil)
		o.PageCache = budget
		s := openStore(t, o)
		h.take()
		f(h, s)
		closeStore(t, s)
	})
}

// appendMiB appends n batches of one MiB and a little.
func appendMiB(t *testing.T, l *Log, n int) {
	t.Helper()
	value := strings.Repeat("x", 1<<20)
	for range n {
		appendTo(t, l, values(1, value))
	}
}

func TestPagesBeyondTheBudgetAreGivenBack(t *testing.T) {
	inPageTest(t, 8<<20, func(h *hintFS, s *Store) {
		a, b := openLog(t, s, 1, Config{Strict: true}), openLog(t, s, 2, Config{Strict: true, SegmentBytes: 3 << 20})
		appendMiB(t, a, 6)
		appendMiB(t, b, 17)
		synctest.Wait()
		if got := h.take(); len(got) != 0 {
			t.Fatalf("given back within the budget and its slack: %q", got)
		}
		appendMiB(t, a, 3)
		synctest.Wait()
		got := h.take()
		// The six of a, oldest first, and of b what is more than 8 MiB old when the worker comes to it.
		if len(got) < 16 || got[0] != "drop /data/topic1-0/00000000000000000000.log 0-1" ||
			got[5] != "drop /data/topic1-0/00000000000000000000.log 1-6" ||
			got[6] != "drop /data/topic2-0/00000000000000000000.log 0-1" {
			t.Fatalf("given back: %q", got)
		}
		for _, hint := range got {
			if strings.Contains(hint, "-9") || strings.HasPrefix(hint, "write") {
				t.Errorf("given back: %q, which is new or strict", hint)
			}
		}
	})
}

func TestPagesOfRelaxedLogsAreWrittenSoon(t *testing.T) {
	inPageTest(t, 8<<20, func(h *hintFS, s *Store) {
		appendMiB(t, openLog(t, s, 1, Config{}), 2)
		synctest.Wait()
		if got := h.take(); len(got) == 0 || got[0] != "write /data/topic1-0/00000000000000000000.log 0-1" {
			t.Fatalf("started to write: %q", got)
		}
	})
}

// TestPagesOfATopicAreWrittenInTurns: partitions that grow at the same pace do not all go to the disk at once.
func TestPagesOfATopicAreWrittenInTurns(t *testing.T) {
	inPageTest(t, 64<<20, func(h *hintFS, s *Store) {
		var logs []*Log
		for i := range int32(6) {
			id, tp := testID(1), testTP(1)
			id.Partition, tp.Partition = i, i
			l := must(s.OpenLog(id, tp, Config{}))
			if err := s.StartSolo(l); err != nil {
				t.Fatal(err)
			}
			logs = append(logs, l)
		}
		value, total := strings.Repeat("x", 64<<10), 0
		for range 34 {
			for _, l := range logs {
				appendTo(t, l, values(1, value))
			}
			synctest.Wait()
			got := h.take()
			if total += len(got); len(got) > 1 {
				t.Errorf("started to write at once: %q", got)
			}
		}
		if total < 12 {
			t.Errorf("%d chunks started of the 2 MiB of each partition", total)
		}
	})
}

func TestPagesThatAReaderComesToAreKept(t *testing.T) {
	inPageTest(t, 1<<20, func(h *hintFS, s *Store) {
		l := openLog(t, s, 1, Config{Strict: true})
		appendMiB(t, l, 10)
		r, err := l.Read(5, 1, l.EndOffset(), true)
		if err != nil {
			t.Fatal(err)
		}
		r.Release()
		appendMiB(t, l, 20)
		synctest.Wait()
		got := h.take()
		if len(got) != 5 {
			t.Fatalf("given back with a reader at offset 5: %q", got)
		}
	})
}

func TestPagesOfADeletedLogAreForgotten(t *testing.T) {
	inPageTest(t, 1<<20, func(h *hintFS, s *Store) {
		l, other := openLog(t, s, 1, Config{Strict: true}), openLog(t, s, 2, Config{Strict: true})
		appendMiB(t, l, 10)
		if err := s.DeleteLogs(l.id); err != nil {
			t.Fatal(err)
		}
		appendMiB(t, other, 20)
		synctest.Wait()
		if got := h.take(); len(got) == 0 {
			t.Fatal("nothing was given back")
		}
	})
}

func TestPagesAreTheKernelsWithoutABudget(t *testing.T) {
	inPageTest(t, 0, func(h *hintFS, s *Store) {
		appendMiB(t, openLog(t, s, 1, Config{}), 40)
		synctest.Wait()
		if got := h.take(); len(got) != 0 {
			t.Fatalf("given back: %q", got)
		}
	})
}

// TestPagesOfFollowersAreGivenBackSooner: nobody reads what a leader sent, whatever the budget is.
func TestPagesOfFollowersAreGivenBackSooner(t *testing.T) {
	inPageTest(t, 1<<30, func(h *hintFS, s *Store) {
		led, followed := openLog(t, s, 1, Config{Strict: true}), must(s.OpenLog(testID(2), testTP(2), Config{Strict: true}))
		if err := followed.StartReplica(journal.ConfState{Voters: []uint64{1, 2, 3}}); err != nil {
			t.Fatal(err)
		}
		appendMiB(t, led, 60)
		appendEntries(t, followed, []Entry{{Index: 1, Term: 1, Kind: EntryNoop}})
		value := strings.Repeat("x", 1<<20)
		for i := range 60 {
			b := values(1, value)
			b.SetBaseOffset(kafkaproto.Offset(i))
			b.SetLeaderEpoch(1)
			appendEntries(t, followed, []Entry{{Index: uint64(i) + 2, Term: 1, Kind: EntryData, Batch: b}})
		}
		synctest.Wait()
		got := h.take()
		if len(got) < 60-followerPages>>20-pageSlack>>20 || len(got) > 60-followerPages>>20 {
			t.Errorf("%d chunks given back", len(got))
		}
		for _, hint := range got {
			if !strings.HasPrefix(hint, "drop /data/topic2-0/") {
				t.Errorf("given back: %q, which is read here", hint)
			}
		}
	})
}
