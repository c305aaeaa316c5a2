package view

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/selector"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Dir is the directory of a data directory that holds what is known of views.
const Dir = "views"

// saveEvery is the interval between writes of changed state. What a crash loses is found again by scanning.
const saveEvery = time.Minute

// Options are a Set's surroundings.
type Options struct {
	FS     vfs.FS
	Dir    string // the data directory
	Clock  clock.Clock
	Logger *slog.Logger
	// Jobs, if set, receives the results of background work.
	Jobs *jobs.Tracker
}

// Set holds the views that a broker serves.
type Set struct {
	o     Options
	scans chan struct{} // a place for each scan that runs
	// planFrom is from how many offsets on an index is asked before records are read: what few are new is read
	// faster.
	planFrom kafkaproto.Offset
	share    int // shareBytes, except in tests

	retention retention

	// saving is held while files are written or removed. It is taken before mu.
	saving struct {
		sync.Mutex
		closed bool
	}
	mu struct {
		sync.Mutex
		timer clock.Timer
		parts map[kafkaproto.PartitionID]*Partition
		alive func(kafkaproto.TopicID) bool // set while files of others may be there
	}
}

// NewSet makes a set without views.
func NewSet(o Options) *Set {
	s := &Set{o: o, scans: make(chan struct{}, places()), planFrom: 4096, share: shareBytes}
	s.retention.set, s.retention.sources = s, make(map[kafkaproto.PartitionID]*guarded)
	s.mu.parts = make(map[kafkaproto.PartitionID]*Partition)
	return s
}

// Open gives the view of a partition, the same one as long as its log is. id is the view's own, stats are
// shared by its partitions. Followers must open their views too, so that they keep track of the start.
func (s *Set) Open(id kafkaproto.PartitionID, f *selector.Filter, log *store.Log, stats *Stats) *Partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.mu.parts[id]; p != nil && p.log == log {
		return p
	}
	p := &Partition{log: log, id: id, filter: f, stats: stats, set: s, needs: needsOf(f)}
	s.mu.parts[id] = p
	s.retention.add(p)
	if s.mu.timer == nil {
		s.mu.timer = s.o.Clock.AfterFunc(saveEvery, s.tick)
	}
	return p
}

// Keep forgets the views of topics that are gone. Their files follow.
func (s *Set) Keep(alive func(kafkaproto.TopicID) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.mu.parts {
		if !alive(id.Topic) {
			delete(s.mu.parts, id)
		}
	}
	s.retention.keep(alive)
	s.mu.alive = alive
	if s.mu.timer == nil {
		s.mu.timer = s.o.Clock.AfterFunc(saveEvery, s.tick)
	}
}

func (s *Set) tick() {
	s.saving.Lock()
	defer s.saving.Unlock()
	if s.saving.closed {
		return
	}
	s.saveAll()
	s.mu.Lock()
	s.mu.timer.Reset(saveEvery)
	s.mu.Unlock()
}

// Close writes what has changed. The logs are still open.
func (s *Set) Close() {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.saving.closed = true
	s.retention.close()
	s.mu.Lock()
	if s.mu.timer != nil {
		s.mu.timer.Stop()
	}
	s.mu.Unlock()
	s.saveAll()
}

func (s *Set) saveAll() {
	s.mu.Lock()
	alive := s.mu.alive
	s.mu.alive = nil
	var parts []*Partition
	for _, p := range s.mu.parts {
		parts = append(parts, p)
	}
	s.mu.Unlock()
	slices.SortFunc(parts, func(a, b *Partition) int {
		return cmp.Or(bytes.Compare(a.id.Topic[:], b.id.Topic[:]), cmp.Compare(a.id.Partition, b.id.Partition))
	})
	for _, p := range parts {
		// A new file takes a block, and thousands of them the disk's reserve. A later pass writes it.
		if p.log.LowDisk() && !s.hasFile(p.id) {
			continue
		}
		p.save()
	}
	if alive != nil {
		s.sweepOrRetry(alive)
	}
}

// sweepOrRetry leaves a sweep that fails to the next pass.
func (s *Set) sweepOrRetry(alive func(kafkaproto.TopicID) bool) {
	err := s.sweep(alive)
	s.o.Jobs.Report(jobs.Job{Name: "view_removal"}, err)
	if err == nil {
		return
	}

	s.o.Logger.Warn("failed to remove the files of deleted views; they only take disk space; retrying in a minute", "error", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.alive == nil {
		s.mu.alive = alive
	}
}

func (s *Set) file(id kafkaproto.PartitionID) string {
	return path.Join(s.o.Dir, Dir, id.Topic.String()+"-"+strconv.Itoa(int(id.Partition))+".view")
}

func (s *Set) hasFile(id kafkaproto.PartitionID) bool {
	_, err := s.o.FS.Stat(s.file(id))
	return err == nil
}

// sweep removes the files of views that are gone.
func (s *Set) sweep(alive func(kafkaproto.TopicID) bool) error {
	dir := path.Join(s.o.Dir, Dir)
	entries, err := s.o.FS.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name := strings.TrimSuffix(e.Name(), ".tmp")
		name, ours := strings.CutSuffix(name, ".view")
		dash := strings.LastIndexByte(name, '-')
		if !ours || dash < 0 {
			continue
		}
		if id, bad := kafkaproto.ParseTopicID(name[:dash]); bad == nil && !alive(id) {
			err = errors.Join(err, gate.RemoveDerived(s.o.FS, path.Join(dir, e.Name())))
		}
	}
	return err
}

// save writes the state if it has changed. A failure is logged, and the next call tries again.
func (p *Partition) save() {
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	if !p.mu.changed {
		p.mu.Unlock()
		return
	}
	p.validateLocked()
	p.mu.changed = false
	last := p.mu.starts.before(maxOffset)
	st := state{start: last.start, source: last.source, ends: currentRules, exact: true, memo: p.mu.memo}
	st.epoch = p.log.EpochOf(st.memo.end() - 1)
	b := st.append(nil)
	p.mu.Unlock()
	name := p.set.file(p.id)
	err := p.set.o.FS.MkdirAll(path.Dir(name), 0o755)
	if err == nil {
		err = vfs.WriteFileAtomic(p.set.o.FS, name, b)
	}
	p.set.o.Jobs.Report(jobs.Job{Name: "view_checkpointing", Partition: p.log.TP(), Item: name}, err)
	if err != nil {
		p.set.o.Logger.Warn("failed to save view state; retrying in a minute", "source", p.log.TP().String(), "error", err)
		p.mu.Lock()
		p.mu.changed = true
		p.mu.Unlock()
	}
}

// loadLocked reads the saved state, if there is a usable one. The caller holds mu and validates the result.
func (p *Partition) loadLocked() {
	p.mu.loaded, p.mu.term = true, kafkaproto.NoEpoch
	b, err := vfs.ReadFile(p.set.o.FS, p.set.file(p.id), maxState)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var st *state
	if err == nil {
		st, err = parseState(b)
	}
	if err != nil {
		p.set.o.Logger.Warn("failed to load view state; scanning the source again", "source", p.log.TP().String(), "error", err)
		return
	}
	if st.exact && st.source <= p.log.EndOffset() {
		p.mu.starts = checkpoints{{start: st.start, source: st.source}}
		if st.ends == currentRules {
			p.mu.cache = cache{memo: st.memo, top: st.memo.end(), topEpoch: st.epoch}
		}
	}
}
