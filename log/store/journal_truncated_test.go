package store

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/segment"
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

// filesWithExt returns the files of a directory that have an extension, by path.
func filesWithExt(fsys vfs.FS, dir, ext string) map[string][]byte {
	contents := make(map[string][]byte)
	for _, e := range must(fsys.ReadDir(dir)) {
		if name := path.Join(dir, e.Name()); path.Ext(name) == ext {
			contents[name] = must(vfs.ReadFile(fsys, name, 1<<30))
		}
	}
	return contents
}

func TestOlderJournalAndCorruptBatchTruncateNothing(t *testing.T) {
	for _, c := range []struct{ isShort, lacksEpochs bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			disk, journals := vfs.PowerLoss(1), path.Join("/data", journalDir)
			open := func() *Store { return openStore(t, testOptions(t, disk, clock.NewManual(testStart))) }
			cfg := Config{SegmentBytes: 500, Strict: true}

			s := open()
			l := openLog(t, s, 1, cfg)
			appendTo(t, l, values(1, "first term"))
			commitAll(t, l)
			name, size := l.mu.active.Path(), l.mu.active.Size()
			closeStore(t, s)
			older := filesWithExt(disk, journals, ".wal")

			s = open()
			l = openLog(t, s, 1, cfg)
			for range 12 {
				appendTo(t, l, values(1, "second term"))
			}
			commitAll(t, l)
			closeStore(t, s)

			noError(t, disk.RemoveAll(journals))
			noError(t, disk.MkdirAll(journals, 0o755))
			for name, content := range older {
				noError(t, vfs.WriteFileAtomic(disk, name, content))
			}
			data := must(vfs.ReadFile(disk, name, 1<<20))
			if data[size+16] ^= 0xff; c.isShort {
				data = data[:size]
			}
			noError(t, vfs.WriteFileAtomic(disk, name, data))
			starts := 2 // the second follows a crash
			if c.lacksEpochs {
				noError(t, disk.Remove(path.Join(l.dir, segment.EpochFile)))
				starts = 1
			}

			want := filesWithExt(disk, l.dir, ".log")
			for start := range starts {
				s = open()
				if err := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline(); !kafkaproto.IsCorrupt(err) {
					t.Errorf("start %d: the log is offline with %v", start, err)
				}
				disk = disk.Crash(vfs.KillCrash)
				_ = s.Close()
				if !maps.EqualFunc(filesWithExt(disk, l.dir, ".log"), want, bytes.Equal) {
					t.Fatalf("start %d has changed the segments", start)
				}
			}
		})
	}
}

func TestBatchWithinATornRecordIsNoLaterTerm(t *testing.T) {
	r := newWALRig(t, 1)
	l := r.strict(1)
	r.write(l, "first")
	name := l.mu.active.Path()
	r.crash(vfs.KillCrash)

	inner := values(1, "inner")
	inner.SetBaseOffset(1)
	inner.SetLeaderEpoch(99)
	outer := values(1, string(inner), "torn")
	outer.SetBaseOffset(1)
	outer.SetLeaderEpoch(l.Term())
	r.start() // It writes what only the write-ahead log had.
	r.crash(vfs.KillCrash)
	data := must(vfs.ReadFile(r.disk, name, 1<<20))
	noError(t, vfs.WriteFileAtomic(r.disk, name, append(data, outer[:len(outer)-2]...)))
	r.start()
	wantValues(t, readAll(t, r.strict(1), 0), 0, []string{"first"})
}

func TestClosedLogIsNotTruncatedInTheJournalsTerm(t *testing.T) {
	disk, journals := vfs.PowerLoss(1), path.Join("/data", journalDir)
	open := func() *Store { return openStore(t, testOptions(t, disk, clock.NewManual(testStart))) }
	cfg := Config{SegmentBytes: 500, Strict: true}
	s := open()
	l := openLog(t, s, 1, cfg)
	appendTo(t, l, values(1, "first"))
	commitAll(t, l)
	name, size, term := l.mu.active.Path(), l.mu.active.Size(), l.Term()
	closeStore(t, s)
	older := filesWithExt(disk, journals, ".wal")

	noError(t, disk.RemoveAll("/data"))
	s = open()
	l = openLog(t, s, 1, cfg)
	for range 12 {
		appendTo(t, l, values(1, "first"))
	}
	commitAll(t, l)
	if l.Term() != term {
		t.Fatalf("the terms are %d and %d", term, l.Term())
	}
	closeStore(t, s)
	noError(t, errors.Join(disk.RemoveAll(journals), disk.MkdirAll(journals, 0o755)))
	for name, content := range older {
		noError(t, vfs.WriteFileAtomic(disk, name, content))
	}
	data := must(vfs.ReadFile(disk, name, 1<<20))
	data[size+16] ^= 0xff
	noError(t, vfs.WriteFileAtomic(disk, name, data))

	want := filesWithExt(disk, l.dir, ".log")
	s = open()
	if err := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline(); !kafkaproto.IsCorrupt(err) {
		t.Errorf("the log is offline with %v", err)
	}
	closeStore(t, s)
	if !maps.EqualFunc(filesWithExt(disk, l.dir, ".log"), want, bytes.Equal) {
		t.Error("the start has changed the segments")
	}
}

func TestTornTailOutlastsACleanStopWithoutItsLog(t *testing.T) {
	for seed := range uint64(60) {
		disk, cfg := vfs.PowerLoss(seed), Config{SegmentBytes: 30000, RetentionAge: -1, RetentionBytes: -1}
		open := func() *Store { return openStore(t, salvageOptions(t, disk)) }
		s := open()
		l := openLog(t, s, 1, cfg)
		appendTo(t, l, values(1, "first"))
		commitAll(t, l)
		closeStore(t, s)
		s = open()
		l = openLog(t, s, 1, cfg)
		for range 20 {
			appendTo(t, l, values(1, strings.Repeat("x", 3000)))
		}
		disk = disk.Crash(vfs.PowerCrash)
		_ = s.Close()

		metadata := path.Join(l.dir, segment.MetadataFile)
		noError(t, disk.Rename(metadata, "/away"))
		closeStore(t, open())
		noError(t, disk.Rename("/away", metadata))
		s = open()
		if err := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		closeStore(t, s)
	}
}

func TestLostJournalAdoptsNoCorruptEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(b batch.Batch)
		isCorrupt bool
	}{
		"intact":        {func(batch.Batch) {}, false},
		"corrupt epoch": {func(b batch.Batch) { b.SetLeaderEpoch(b.Header().LeaderEpoch | 0x7f<<24) }, true},
		"another batch": {func(b batch.Batch) { copy(b[16:], values(1, "other")[16:]) }, false},
	} {
		fsys := vfs.Memory()
		o, cfg := testOptions(t, fsys, clock.NewManual(testStart)), Config{Strict: true}
		s := openStore(t, o)
		l := openLog(t, s, 1, cfg)
		appendTo(t, l, values(1, "first"))
		commitAll(t, l)
		file := l.mu.active.Path()
		closeStore(t, s)

		data := must(vfs.ReadFile(fsys, file, 1<<20))
		c.change(data)
		noError(t, vfs.WriteFileAtomic(fsys, file, data))
		noError(t, fsys.RemoveAll(path.Join("/data", journalDir)))
		s = openStore(t, o)
		if err := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline(); kafkaproto.IsCorrupt(err) != c.isCorrupt {
			t.Errorf("%s: offline: %v", name, err)
		}
		closeStore(t, s)
	}
}

func TestLostJournalTruncatesNoBatchAfterACorruptEpoch(t *testing.T) {
	fsys := vfs.Memory()
	o, cfg := testOptions(t, fsys, clock.NewManual(testStart)), Config{Strict: true}
	s := openStore(t, o)
	l := openLog(t, s, 1, cfg)
	appendTo(t, l, values(1, "first"))
	appendTo(t, l, values(1, "second"))
	commitAll(t, l)
	file := l.mu.active.Path()
	closeStore(t, s)

	data := must(vfs.ReadFile(fsys, file, 1<<20))
	batch.Batch(data).SetLeaderEpoch(254)
	noError(t, errors.Join(vfs.WriteFileAtomic(fsys, file, data), fsys.RemoveAll(path.Join("/data", journalDir))))
	s = openStore(t, o)
	err := must(s.OpenLog(testID(1), testTP(1), cfg)).Offline()
	if isWhole := bytes.Equal(must(vfs.ReadFile(fsys, file, 1<<20)), data); !kafkaproto.IsCorrupt(err) || !isWhole {
		t.Errorf("the file is whole: %v; offline: %v", isWhole, err)
	}
	closeStore(t, s)
}
