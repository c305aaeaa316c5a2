package store

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const sectorTestPage = 4096

// sectorRig has a log with three segments of several pages and every derived file, and a second log as a bystander.
type sectorRig struct {
	*walRig
	config  Config
	l       *Log
	records []rec
}

func newSectorRig(t *testing.T, compact bool) *sectorRig {
	r := &sectorRig{walRig: &walRig{t: t, disk: vfs.PowerLoss(1), clk: clock.NewManual(testStart)}}
	r.config = Config{SegmentBytes: 4 * sectorTestPage, IndexInterval: 500, Strict: true, Compact: compact, MinCleanableRatio: -1,
		Keys: []keyindex.Field{keyindex.Key}}
	r.start()
	t.Cleanup(func() { _ = r.Close() })
	r.write(r.strict(2), "bystander")
	r.l = openLog(t, r.Store, 1, r.config)
	for i := range int32(36) {
		appendTo(t, r.l, produced(7, i, true, fmt.Sprint(i, strings.Repeat("x", 500))))
		mark(t, r.l, []batch.ControlKind{batch.Commit, batch.Abort}[i%2], 7)
		commitAll(t, r.l)
		if i < 30 { // the last records stay in the write-ahead log
			r.Step()
		}
	}
	r.records = readAll(t, r.l, 0)
	return r
}

// files returns the size of every file below dir that is not empty.
func (r *sectorRig) files(dir string) map[string]int64 {
	sizes := make(map[string]int64)
	for _, e := range must(r.disk.ReadDir(dir)) {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			maps.Copy(sizes, r.files(name))
		} else if size := must(r.disk.Stat(name)).Size(); size > 0 {
			sizes[name] = size
		}
	}
	return sizes
}

// eachPage runs a test on a new rig for the pages of every file: all of a small file, and a sample of a large one.
func eachPage(t *testing.T, prepare func(*testing.T) *sectorRig, test func(r *sectorRig, name string, pos int64)) {
	files := prepare(t).files("/data")
	for _, ext := range []string{".log", ".index", ".timeindex", ".txnindex", ".raftindex", ".sum", sidecarExt} {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(files)), func(name string) bool { return strings.HasSuffix(name, ext) }) {
			t.Fatalf("no %s file among %v", ext, files)
		}
	}
	for name, size := range files {
		if path.Base(name) == formatFile || strings.Contains(name, testTP(2).String()) {
			continue
		}
		for pos := int64(0); pos < size; pos += sectorTestPage * (1 + pos/(4*sectorTestPage)) {
			t.Run(fmt.Sprint(strings.TrimPrefix(name, "/data/"), "@", pos), func(t *testing.T) {
				t.Parallel()
				r := prepare(t)
				noError(t, vfs.AddBadSector(r.disk, name, pos))
				test(r, name, pos)
			})
		}
	}
}

// sectorReaders each read the whole log.
var sectorReaders = map[string]func(r *sectorRig) error{
	"fetch": func(r *sectorRig) error { return readRanges(r.l, func(rg *Range) io.ReaderAt { return rg }) },
	"slice": func(r *sectorRig) error {
		return readRanges(r.l, func(rg *Range) io.ReaderAt { return new(rg.Slice(0, rg.Len)) })
	},
	"offset": func(r *sectorRig) error {
		for off := range r.l.EndOffset() {
			if _, err := r.l.RecordAt(r.l.HighWatermark(), off, true, false); err != nil {
				return err
			}
		}
		return nil
	},
	"lookup": func(r *sectorRig) error {
		_, err := r.l.FindRecords(r.l.HighWatermark(), lookup.Question{Field: keyindex.Key, Value: []byte(r.records[0].key), Limit: 10, MaxBytes: 1 << 20})
		return err
	},
	"upload": func(r *sectorRig) error {
		u, err := r.l.Uploadable(0, r.l.EndOffset(), 1<<30, nil)
		if err != nil {
			return err
		}
		return u.Scan(func(batch.Batch) error { return nil })
	},
	"snapshot": func(r *sectorRig) error {
		for _, seg := range r.l.list.Local() {
			x := Export{l: r.l, segs: []*segment.Segment{seg}, Manifest: Manifest{Segments: []SnapshotSegment{{Size: seg.Size()}}}}
			if _, err := x.ReadAt(0, make([]byte, seg.Size()), 0); err != nil {
				return err
			}
		}
		return nil
	},
	"time": func(r *sectorRig) error {
		_, err := r.l.OffsetForTime(0, r.l.EndOffset())
		return err
	},
	"scrubber": func(r *sectorRig) error { return errors.Join(r.scrubber.scrub(), r.l.Offline()) },
	"cleaner": func(r *sectorRig) error {
		r.StepCleaner()
		return r.l.Offline()
	},
	"indexer": func(r *sectorRig) error {
		noError(r.t, r.l.list.Local()[0].ForgetKeys())
		r.keyer.Look(r.l.keys)
		for range 5 {
			r.Step()
		}
		return r.l.Offline()
	},
}

func readRanges(l *Log, source func(*Range) io.ReaderAt) error {
	for off := l.StartOffset(); off < l.EndOffset(); {
		rg, err := l.Read(off, 3000, l.EndOffset(), true)
		if err != nil {
			return err
		}
		_, err = source(&rg).ReadAt(make([]byte, rg.Len), 0)
		rg.Release()
		if off = rg.Next; err != nil {
			return err
		}
	}
	_, err := l.Aborted(0, l.EndOffset())
	return err
}

// TestEveryReaderReportsBadSector breaks a page that has already been verified.
func TestEveryReaderReportsBadSector(t *testing.T) {
	for name, read := range sectorReaders {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newSectorRig(t, name == "cleaner")
			noError(t, vfs.AddBadSector(r.disk, r.l.list.Local()[0].Path(), 0))
			if err := read(r); !vfs.IsUnreadable(err) || !kafkaproto.IsCorrupt(r.l.Offline()) {
				t.Fatalf("the reader returns %v, and the log is offline with %v", err, r.l.Offline())
			}
		})
	}
}

// TestBadSectorWhileRunning requires that only a segment takes a log offline.
func TestBadSectorWhileRunning(t *testing.T) {
	eachPage(t, func(t *testing.T) *sectorRig { return newSectorRig(t, false) }, func(r *sectorRig, name string, _ int64) {
		segmentFile := path.Dir(name) == r.l.dir && path.Ext(name) == ".log"
		for _, reader := range slices.Sorted(maps.Keys(sectorReaders)) {
			if err := sectorReaders[reader](r); err != nil && !segmentFile {
				r.t.Fatalf("%s: %v", reader, err)
			}
		}
		if err := r.l.Offline(); vfs.IsUnreadable(err) != segmentFile {
			r.t.Fatalf("the log is offline with %v", err)
		}
	})
}

// TestBadSectorAtStart requires that the store opens, and that the log is complete or offline with its files untouched.
func TestBadSectorAtStart(t *testing.T) {
	for how, stop := range map[string]func(*sectorRig){
		"clean": func(r *sectorRig) { closeStore(r.t, r.Store) },
		"kill":  func(r *sectorRig) { r.crash(vfs.KillCrash) },
		"power": func(r *sectorRig) { r.crash(vfs.PowerCrash) },
	} {
		prepare := func(t *testing.T) *sectorRig {
			r := newSectorRig(t, false)
			stop(r)
			return r
		}
		t.Run(how, func(t *testing.T) { eachPage(t, prepare, checkStart) })
	}
}

func checkStart(r *sectorRig, name string, _ int64) {
	dir := r.l.dir
	before := r.files(dir)
	r.start()
	inWAL := path.Base(path.Dir(name)) == wal.DirName
	if !inWAL {
		wantValues(r.t, readAll(r.t, r.strict(2), 0), 0, []string{"bystander"})
	}
	l, err := r.OpenLog(testID(1), testTP(1), r.config)
	if err == nil {
		err = l.Offline()
	}
	if err == nil {
		r.l = openLog(r.t, r.Store, 1, r.config)
		commitAll(r.t, r.l)
		err = sectorReaders["fetch"](r)
	}
	if err == nil {
		got := readAll(r.t, r.l, 0)
		reported := slices.ContainsFunc(slices.Collect(maps.Keys(r.files("/data"))), func(name string) bool {
			return strings.Contains(name, corruptWALSuffix)
		})
		if !slices.Equal(got, r.records) && !(inWAL && reported) {
			r.t.Fatalf("the log serves %d of %d records", len(got), len(r.records))
		}
		if aborted := must(r.l.Aborted(0, r.l.EndOffset())); !inWAL && len(aborted) != len(r.records)/2 {
			r.t.Fatalf("%d transactions are aborted", len(aborted))
		}
		return
	}
	if path.Base(name) != segment.MetadataFile && (path.Ext(name) != ".log" && !inWAL || !kafkaproto.IsCorrupt(err)) {
		r.t.Fatalf("the log fails with %v", err)
	}
	after := r.files(dir)
	for file, size := range before {
		if path.Ext(file) == ".log" && after[file] < size {
			r.t.Errorf("%s had %d bytes and has %d", file, size, after[file])
		}
	}
}

// TestSalvageAroundBadSector loses exactly the batches that touch the page, and keeps the unreadable file.
func TestSalvageAroundBadSector(t *testing.T) {
	sample := newSectorRig(t, false)
	for _, seg := range sample.l.list.Local() {
		for pos := int64(0); pos < seg.Size(); pos += sectorTestPage {
			lost := salvage.Range{Start: -1}
			must(seg.ScanHeaders(0, func(h batch.Header, at int64) error {
				if at < pos+sectorTestPage && pos < at+int64(h.Size()) {
					if lost.End = h.NextOffset(); lost.Start < 0 {
						lost.Start = h.BaseOffset
					}
				}
				return nil
			}))
			for _, keep := range []salvage.Range{{End: lost.Start}, {Start: lost.End, End: sample.l.EndOffset()}} {
				if keep.Len() > 0 {
					t.Run(fmt.Sprint(seg.BaseOffset(), "@", pos, keep), func(t *testing.T) { checkSalvage(t, seg.Path(), pos, keep) })
				}
			}
		}
	}
}

func checkSalvage(t *testing.T, name string, pos int64, keep salvage.Range) {
	r := newSectorRig(t, false)
	closeStore(t, r.Store)
	size := r.files("/data")[name]
	noError(t, vfs.AddBadSector(r.disk, name, pos))
	r.start()
	if c := must(r.Inspect(testID(1), nil)); !slices.Contains(c.Runs, keep) || !strings.Contains(c.Problem, "unreadable") {
		t.Fatalf("runs %v, problem %q", c.Runs, c.Problem)
	}
	noError(t, r.Salvage(salvage.Target{ID: testID(1), TP: testTP(1), Term: 50, End: keep.End, Rest: "rest"}))
	closeStore(t, r.Store)
	r.start()
	want := slices.DeleteFunc(r.records, func(x rec) bool { return x.off < keep.Start || x.off >= keep.End })
	if got := readAll(t, openLog(t, r.Store, 1, r.config), keep.Start); !slices.Equal(got, want) {
		t.Errorf("the log serves %d of %d records", len(got), len(want))
	}
	if kept := r.files("/data/rest")[path.Join("/data/rest", path.Base(name))]; kept != size {
		t.Errorf("%d of the unreadable file's %d bytes are kept", kept, size)
	}
}

// TestAppendToBadSector covers the read that the kernel needs to extend a page.
func TestAppendToBadSector(t *testing.T) {
	r := newSectorRig(t, false)
	closeStore(t, r.Store)
	r.start()
	r.l = openLog(t, r.Store, 1, Config{}) // the appends of a relaxed log are not buffered
	active := r.l.mu.active
	noError(t, vfs.AddBadSector(r.disk, active.Path(), active.Size()-1))
	_, err := r.l.Append(values(1, "next"), AppendOptions{})
	if err == nil {
		err = r.l.Flush()
	}
	if err == nil || !vfs.IsUnreadable(r.l.Offline()) || r.Err() != nil {
		t.Fatalf("append: %v; log: %v; store: %v", err, r.l.Offline(), r.Err())
	}
}

// TestBadSectorUnderBufferedAppend stops the store, as any failed sync does, but condemns no other log.
func TestBadSectorUnderBufferedAppend(t *testing.T) {
	r := newSectorRig(t, false)
	active, bystander := r.l.mu.active, r.strict(2)
	noError(t, active.WriteBuffered())
	noError(t, vfs.AddBadSector(r.disk, active.Path(), active.Size()-1))
	r.write(r.l, "buffered")
	if err := r.fail(active.WriteBuffered()); kafkaproto.IsCorrupt(err) || !strings.Contains(err.Error(), "unreadable") {
		t.Fatalf("the store fails with %v", err)
	}
	r.janitor.pass()
	if err := bystander.Offline(); err == nil || kafkaproto.IsCorrupt(err) {
		t.Fatalf("the other log is offline with %v", err)
	}
	r.crash(vfs.KillCrash)
	r.start()
	wantValues(t, readAll(t, r.strict(2), 0), 0, []string{"bystander"})
	if err := must(r.OpenLog(testID(1), testTP(1), r.config)).Offline(); !kafkaproto.IsCorrupt(err) {
		t.Fatalf("after a restart the log is offline with %v", err)
	}
}
