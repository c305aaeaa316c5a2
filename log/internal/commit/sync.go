package commit

import (
	"cmp"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/sluicelog/sluice/log/internal/tail"
	"github.com/sluicelog/sluice/log/internal/wal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// maxSerialFiles is how many files are synced one after the other.
	maxSerialFiles = 2
	// MaxParallelFiles is how many files are synced in parallel. For more, one syncfs is faster.
	MaxParallelFiles = 8
	// MaxPenalty is the most rounds that avoid syncfs after a slow one. It also writes other processes' dirty pages.
	MaxPenalty = 64
	// A syncfs is slow if it takes more than syncFSFloor, and slowFactor times as long as parallel syncs.
	syncFSFloor = 100 * time.Millisecond
	slowFactor  = 4
)

// Plan is what one round must make durable.
type Plan struct {
	Segments []*segment.Segment
	Dirs     []string
	Journal  bool
	// Logged is the number of entries that were added to the write-ahead log.
	Logged int
	// Bytes is the size of the appends that clients or leaders wait for.
	Bytes int64

	probe, diverted int // how many appends Diverts may take, and has taken
}

func (p *Plan) reset() {
	clear(p.Segments)
	*p = Plan{Segments: p.Segments[:0], Dirs: p.Dirs[:0]}
}

func (p *Plan) files() int {
	n := len(p.Segments) + len(p.Dirs) + min(p.Logged, 1)
	if p.Journal {
		n++
	}
	return n
}

// syncer chooses between one syncfs and parallel fdatasyncs, by how long they have taken.
type syncer struct {
	o           *Options
	unsupported bool
	perFile     time.Duration // moving average over parallel rounds
	banned      int           // remaining rounds without syncfs
	penalty     int           // length of the last ban; 0 if the last syncfs was fast
	logged      int           // write-ahead log entries since the last syncfs
	streak      int           // files of consecutive rounds above MaxParallelFiles
}

// sync makes the plan durable. It sets p.Journal if it synced the journal without being asked.
func (s *syncer) sync(p *Plan) error {
	n := p.files()
	if n == 0 {
		return nil
	}
	s.logged += p.Logged
	if s.prefersSyncFS(n - p.diverted) {
		if err := s.syncFS(p, n); !s.unsupported {
			return err
		}
	}
	s.banned = max(s.banned-1, 0)
	if n == 1 && p.Logged > 0 {
		return s.o.WAL.Commit()
	}
	return s.syncFiles(p, n)
}

// prefersSyncFS takes into account that syncfs also writes every segment that the write-ahead log covers. An
// occasional round with several files must not wait for thousands of those.
func (s *syncer) prefersSyncFS(n int) bool {
	if n <= MaxParallelFiles {
		s.streak = 0
		return false
	}
	s.streak += n
	return !s.unsupported && s.banned == 0 && slowFactor*s.streak >= min(s.logged, s.o.WAL.Unsynced())
}

func (s *syncer) syncFS(p *Plan, n int) error {
	pos, begun := s.o.Journal.Pos(), s.o.Clock.Now()
	err := s.o.FS.SyncFS(s.o.Dir)
	if s.unsupported = errors.Is(err, vfs.ErrUnsupported); s.unsupported {
		s.o.Logger.Info("syncfs is not used here; files are synced individually", "reason", err)
	}
	if err != nil {
		return err
	}
	if took := s.o.Clock.Now().Sub(begun); took > max(syncFSFloor, slowFactor*s.perFile*time.Duration(n)) {
		s.penalty = min(max(1, 2*s.penalty), MaxPenalty)
		s.banned = s.penalty
	} else {
		s.penalty = 0
	}
	s.o.WAL.Discard()
	s.logged, p.Journal = 0, true
	return s.o.Journal.NoteSynced(pos)
}

func (s *syncer) syncFiles(p *Plan, n int) error {
	begun := s.o.Clock.Now()
	jobs := make([]func() error, 0, n)
	for _, seg := range p.Segments {
		var lost error
		if n > maxSerialFiles { // start all writes before waiting for the first
			lost = StartWriteback(seg)
		}
		jobs = append(jobs, func() error { return errors.Join(lost, UnlessGone(s.o.SyncFile(seg.Sync))) })
	}
	for _, dir := range p.Dirs {
		jobs = append(jobs, func() error { return UnlessGone(s.o.FS.SyncDir(dir)) })
	}
	if p.Logged > 0 {
		jobs = append(jobs, s.o.WAL.Commit)
	}
	if p.Journal {
		jobs = append(jobs, s.o.Journal.Sync)
	}
	err := runJobs(jobs)
	if err == nil && n > maxSerialFiles {
		each := s.o.Clock.Now().Sub(begun) / time.Duration(n)
		s.perFile = (7*cmp.Or(s.perFile, each) + each) / 8
	}
	return err
}

// StartWriteback starts to write all of a segment to disk, including its buffered appends. An error must stop the directory.
func StartWriteback(seg *segment.Segment) error {
	return errors.Join(seg.WriteBuffered(), tail.LostPages(seg.StartWriteback(0, 0)))
}

// UnlessGone drops the error of an operation on a segment or directory that was deleted meanwhile.
func UnlessGone(err error) error {
	if errors.Is(err, segment.ErrGone) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func runJobs(jobs []func() error) error {
	if len(jobs) <= maxSerialFiles {
		for _, job := range jobs {
			if err := job(); err != nil {
				return err
			}
		}
		return nil
	}
	var wg sync.WaitGroup
	errs := make([]error, min(len(jobs), wal.SyncDepth))
	for w := range errs {
		wg.Go(func() {
			for i := w; i < len(jobs) && errs[w] == nil; i += len(errs) {
				errs[w] = jobs[i]()
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
