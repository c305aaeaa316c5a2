package bubble

import (
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/replica/member"
)

const (
	// operationBytes is the largest request that counts as one operation.
	operationBytes = 256 << 10
	pageBytes      = 4 << 10
	// journalBytes is the size of a commit of the file system's journal.
	journalBytes = 32 << 10
	// burst is the idle time that a limit saves up.
	burst = 50 * time.Millisecond
	// coldBytes is the smallest read that waits for the device. Smaller ones look for a position, possibly under a mutex.
	coldBytes = 128 << 10
)

// Volume has the limits of a cloud volume, like that of "make bench CASE=volume".
type Volume struct {
	BytesPerSecond, IOPS float64
	Latency              time.Duration
	// ColdTopic names a topic whose records are never in the page cache. All other reads are free.
	ColdTopic string
	// DelaysProbe makes the disk probe wait in the queue too.
	DelaysProbe bool
}

// device serves requests in the order of their arrival. A nil device takes no time.
type device struct {
	Volume

	mu                sync.Mutex
	bytes, operations time.Time // up to when each limit is used up
	files             map[string]*cachedFile
	journal           struct{ began, ends time.Time } // its latest commit
}

// cachedFile is what the kernel knows of a file.
type cachedFile struct {
	from, to  int64 // the dirty range
	size      int64
	grown     bool // since its last sync
	writtenAt time.Time
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// submitLocked returns when a request will be complete.
func (d *device) submitLocked(bytes int64) time.Time {
	now := time.Now()
	after := func(used time.Time, seconds float64) time.Time {
		return later(used, now.Add(-burst)).Add(time.Duration(seconds * float64(time.Second)))
	}

	d.bytes = after(d.bytes, float64(bytes)/d.BytesPerSecond)
	d.operations = after(d.operations, float64((bytes+operationBytes-1)/operationBytes)/d.IOPS)
	return later(now, later(d.bytes, d.operations)).Add(d.Latency)
}

// flushLocked starts to write a file's dirty pages, and returns when all of its writes will be complete.
func (d *device) flushLocked(f *cachedFile) time.Time {
	if f.to > f.from {
		f.writtenAt = d.submitLocked(((f.to+pageBytes-1)/pageBytes - f.from/pageBytes) * pageBytes)
		f.from, f.to = 0, 0
	}
	return f.writtenAt
}

func (d *device) fileLocked(name string) *cachedFile {
	if d.files[name] == nil {
		d.files[name] = &cachedFile{}
		if info, err := os.Stat(name); err == nil && isWAL(name) {
			d.files[name].size = info.Size()
		}
	}
	return d.files[name]
}

func isWAL(name string) bool { return strings.HasSuffix(name, ".redo") }

// mayWait is false for the files that are synced under a sync.Mutex.
func mayWait(name string) bool { return isWAL(name) || strings.HasSuffix(name, ".log") }

// write dirties the page cache. The write-ahead log uses direct I/O instead, which ends at the returned time.
func (d *device) write(name string, off, n int64) (done time.Time) {
	if d == nil {
		return done
	}

	d.mu.Lock()
	f := d.fileLocked(name)
	if f.to == f.from {
		f.from, f.to = off, off
	}
	f.from, f.to = min(f.from, off), max(f.to, off+n)
	f.grown = f.grown || off+n > f.size
	f.size = max(f.size, off+n)
	d.mu.Unlock()

	if isWAL(name) {
		return d.startWriteback(name)
	}
	return done
}

// read returns when the device will have read a part of a file, or zero if it is cached.
func (d *device) read(name string, n int64) (done time.Time) {
	if d == nil || d.ColdTopic == "" || n < coldBytes || !strings.Contains(name, "/"+d.ColdTopic+"-") {
		return done
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	return d.submitLocked(n)
}

func (d *device) startWriteback(name string) (done time.Time) {
	if d == nil {
		return done
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	return d.flushLocked(d.fileLocked(name))
}

func (d *device) sync(name string) {
	if d == nil {
		return
	}

	d.mu.Lock()
	f := d.fileLocked(name)
	done := d.flushLocked(f)
	grown := f.grown
	f.grown = false
	waits := mayWait(name) || (d.DelaysProbe && strings.HasSuffix(name, member.ProbeFile))
	if grown && !waits {
		d.submitLocked(pageBytes)
	}
	d.mu.Unlock()

	if !waits {
		return
	}
	time.Sleep(time.Until(done))
	if grown {
		d.commitJournal()
	}
}

func (d *device) syncAll() {
	if d == nil {
		return
	}

	var done time.Time
	d.mu.Lock()
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		done = later(done, d.flushLocked(d.files[name]))
		d.files[name].grown = false
	}
	d.mu.Unlock()

	time.Sleep(time.Until(done))
	d.commitJournal()
}

// commitJournal waits for a commit that begins after the call. Callers share it.
func (d *device) commitJournal() {
	for asked, covered := time.Now(), false; !covered; {
		d.mu.Lock()
		j := &d.journal
		if now := time.Now(); j.began.Before(asked) && !now.Before(j.ends) {
			j.began = now
			j.ends = d.submitLocked(journalBytes)
		}
		covered = !j.began.Before(asked)
		ends := j.ends
		d.mu.Unlock()

		time.Sleep(time.Until(ends))
	}
}
