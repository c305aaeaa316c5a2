package store

import (
	"errors"
	"fmt"
	"path"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/internal/headers"
	"github.com/sluicelog/sluice/log/journal"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// opening is what one Open of a data directory goes by.
type opening struct {
	state *journal.State
	// clean: everything was synced and closed by the process before this one.
	clean bool
	// lost: there is no journal, or not a whole one. The marks in state still hold, as they only
	// move up; terms and raft indexes do not (ruling 7).
	lost bool
	// raiseTerms: the lost journal was this broker's, and may have held higher terms than the logs show.
	raiseTerms bool
	// sameBoot: the page cache has survived, so what is read may not be on disk yet.
	sameBoot bool
	// headers spare recovery the batches after each checkpoint.
	headers map[headers.SegmentID]*headers.Known
}

// recover opens the journal and every log. It checks the directory before it changes anything.
// Steps, with the rules of docs/contributing/decisions.md:
//
//  1. The journal: no-ops, marks, windows, swaps. A damaged one is set aside.
//  2. After an unclean stop the write-ahead log is replayed, and everything is synced (R5) before it is read.
//  3. Each log, in parallel: swaps finished or undone, tails cut, side entries beyond the prefix
//     dropped (R2).
//  4. Another sync when something was cut, then one commit of the journal: RESET and the new mark
//     of each log (R4), DROP of groups whose deletion had begun, and that the directory is open.
//  5. The directories of deleted logs go.
func (s *Store) recover() error {
	dirs, err := s.listDirs()
	if err != nil {
		return err
	}
	if err := checkFormat(s.fs, s.o.Dir, len(dirs.logs)+len(dirs.half) > 0 ||
		dirs.unreadable); err != nil {
		return err
	}
	if err := dirs.checkDistinct(); err != nil {
		return err
	}
	o, err := s.openJournal(len(dirs.logs) > 0)
	if err != nil {
		return err
	}
	if o.state.BootID == "" { // no start has completed here
		if err := s.syncParents(); err != nil {
			return fmt.Errorf("sync parent directories: %w", err)
		}
	}
	if err := newWALReplay(s, dirs.logs, o).run(); err != nil {
		return fmt.Errorf("replay the write-ahead log: %w", err)
	}
	if err := s.removeHalfMade(&dirs); err != nil {
		return err
	}
	if !o.clean && !s.o.knobs.off.syncFound {
		if err := s.syncFound(dirs.logs); err != nil {
			return fmt.Errorf("sync existing files: %w", err)
		}
	}
	recs, changed, err := s.recoverLogs(dirs.logs, o)
	if err != nil {
		return err
	}
	if changed {
		if err := s.syncFound(dirs.logs); err != nil {
			return fmt.Errorf("sync recovered logs: %w", err)
		}
	}
	if err := s.wal.kept.settle(dirs); err != nil {
		return fmt.Errorf("keep entries of the write-ahead log: %w", err)
	}
	recs = append(recs, s.noteAbsent(o.state, dirs)...)
	s.lostJournal = o.lost
	s.unhandled.Store(s.o.KeepOutage && s.outage && len(dirs.logs) > 0)
	recs = append(recs, s.openedRecord())
	if err := s.journalCommit(recs); err != nil {
		return err
	}
	s.noteTermFloor()
	for _, name := range dirs.kept { // by an earlier run
		if id, ok := s.deletedID(name); ok {
			s.aside.add(id, path.Join(s.o.Dir, name))
		}
	}
	for _, name := range dirs.aside {
		id, _ := s.deletedID(name) // without a topic id, the directory stays
		s.setAside(id, path.Join(s.o.Dir, name))
	}
	for _, name := range dirs.gone {
		s.janitor.removeSoon(path.Join(s.o.Dir, name), renamedForDeletion)
	}
	return nil
}

// dirList is what a data directory holds.
type dirList struct {
	logs []logDir
	gone []string // of deleted logs
	kept []string // of damaged replicas in whose place there is another one
	half []string // paths of directories whose making was interrupted
	// unreadable: a partition's directory does not say whose it is.
	unreadable bool
	// aside are the directories whose replacement was interrupted.
	aside []string
}

// checkDistinct rejects a copy of a partition's directory, into which the write-ahead log could be replayed.
func (d dirList) checkDistinct() error {
	seen := make(map[kafkaproto.PartitionID]kafkaproto.TopicPartition, len(d.logs))
	for _, l := range d.logs {
		if other, twice := seen[l.id]; twice {
			return fmt.Errorf("directories %s and %s have the same topic id; move the copy out of the data directory", other, l.tp)
		}
		seen[l.id] = l.tp
	}
	return nil
}

type logDir struct {
	id kafkaproto.PartitionID
	tp kafkaproto.TopicPartition
}

// listDirs reads whose logs are here.
func (s *Store) listDirs() (dirList, error) {
	var d dirList
	entries, err := s.fs.ReadDir(s.o.Dir)
	if err != nil {
		return d, err
	}
	type found struct {
		dir string
		tp  kafkaproto.TopicPartition
		id  kafkaproto.TopicID
		err error
	}
	var all []found
	for _, e := range entries {
		tp, gone, ok := partitionDir(e.Name())
		switch {
		case e.IsDir() && isMovedAway(e.Name(), damagedSuffix):
			d.kept = append(d.kept, e.Name())
		case e.IsDir() && isMovedAway(e.Name(), asideSuffix):
			d.aside = append(d.aside, e.Name())
		case !ok || !e.IsDir():
		case gone:
			d.gone = append(d.gone, e.Name())
		default:
			all = append(all, found{dir: path.Join(s.o.Dir, e.Name()), tp: tp})
		}
	}
	s.inParallel(len(all), func(i int) { all[i].id, all[i].err = segment.ReadMetadata(s.fs, all[i].dir) })
	for _, f := range all {
		dir, err := f.dir, f.err
		if err == nil {
			d.logs = append(d.logs, logDir{kafkaproto.PartitionID{Topic: f.id, Partition: f.tp.Partition}, f.tp})
			continue
		}
		empty, listErr := s.holdsNothing(dir)
		if listErr != nil && !vfs.IsUnreadable(listErr) {
			return d, listErr
		}
		if empty { // a crash while it was made
			d.half = append(d.half, dir)
			continue
		}
		d.unreadable = true
		s.log.Error("directory has records but no readable topic id and is ignored; restore its partition.metadata",
			"dir", dir, "error", err)
	}
	return d, nil
}

// holdsNothing reports whether a partition's directory has no record in it.
func (s *Store) holdsNothing(dir string) (bool, error) {
	files, err := segment.List(s.fs, dir)
	if err != nil || len(files.Segments) > 1 || len(files.Suffixed) > 0 {
		return false, err
	}
	for _, base := range files.Segments {
		st, err := s.fs.Stat(path.Join(dir, fmt.Sprintf("%020d.log", base)))
		if err != nil || st.Size() > 0 {
			return false, err
		}
	}
	return true, nil
}

// openJournal opens the journal. One that is damaged is set aside, and the logs go on above the
// highest term in them (ruling 7).
func (s *Store) openJournal(hasLogs bool) (*opening, error) {
	dir := path.Join(s.o.Dir, journalDir)
	if hasLogs {
		if err := s.noteMissingJournal(dir); err != nil {
			return nil, fmt.Errorf("check for a missing journal: %w", err)
		}
	}
	var j *journal.Journal
	var state *journal.State
	err := s.WithBallast(func() (err error) { // The journal may have used up its own reserve.
		j, state, err = journal.Open(s.fs, dir, s.journalOptions())
		return err
	})
	o := &opening{state: state}
	if err != nil {
		if !kafkaproto.IsCorrupt(err) || errors.Is(err, journal.ErrNewerFormat) {
			return nil, fmt.Errorf("open journal: %w", err)
		}
		if err := s.noteJournalLoss(); err != nil {
			return nil, fmt.Errorf("record the loss of the journal: %w", err)
		}
		names, aside := journal.SetAside(s.fs, dir)
		if aside != nil {
			return nil, fmt.Errorf("set corrupt journal aside: %w", aside)
		}
		s.log.Error("the journal is corrupt; leader epochs are rebuilt from the logs; check the disk and see `sluice docs operate/recover`", "error",
			err, "kept", names)
		if j, _, err = journal.Open(s.fs, dir, s.journalOptions()); err != nil {
			return nil, fmt.Errorf("begin new journal: %w", err)
		}
		if o.state == nil {
			o.state = &journal.State{}
		}
		o.lost = true
	} else if state.Fresh && hasLogs {
		s.log.Error("the journal is missing; leader epochs are rebuilt from the logs; see `sluice docs operate/recover`")
		if err := s.noteJournalLoss(); err != nil {
			return nil, errors.Join(fmt.Errorf("record the loss of the journal: %w", err), j.Close())
		}
		o.lost = true
	}
	s.journal = j
	j.OnFailed(func(err error) { _ = s.fail(err) })
	o.clean, o.raiseTerms = o.state.Clean && !o.lost, o.lost
	o.sameBoot = o.state.BootID != "" && o.state.BootID == s.o.BootID
	s.outage, s.unclean = !o.clean && !o.sameBoot, !o.clean
	return o, nil
}

func (s *Store) journalOptions() journal.Options {
	o := s.o.Journal
	o.Logger = s.log
	return o
}

// recoverLogs recovers the logs, a few at a time. One that is damaged is offline afterwards, and
// the others are served.
func (s *Store) recoverLogs(dirs []logDir, o *opening) (recs []journal.Record, changed bool,
	err error) {
	var mu sync.Mutex
	begun := s.clock.Now()
	if !o.clean && !o.lost {
		o.headers = s.janitor.checkpoints.headers.files.Read()
	}
	s.inParallel(len(dirs), func(i int) {
		d := dirs[i]
		r, failed := s.recoverLog(d, o)
		l := r.l
		// Read the id for the first who asks: at a start that is one goroutine for all logs, and would wait for the disk
		// ten thousand times.
		if id, err := readReplica(l.store.fs, l.dir, l.tp.String()); err == nil {
			l.replica.Store(id)
		}
		if failed == nil {
			failed = r.takeMarks()
		}
		mu.Lock()
		defer mu.Unlock()
		changed = changed || r.changed
		s.mu.logs[d.id], s.mu.names[d.tp], s.mu.sorted = l, l, nil
		switch {
		case failed == nil:
			recs = append(recs, r.recs...)
		case kafkaproto.IsCorrupt(failed):
			l.goOffline(fmt.Errorf("recover %s: %w", d.tp, failed))
		default:
			err = errors.Join(err, fmt.Errorf("recover %s: %w", d.tp, failed))
		}
	})
	if len(dirs) > 0 && !o.clean {
		s.log.Info("recovered logs after an unclean shutdown", "logs", len(dirs), "took",
			s.clock.Now().Sub(begun).String())
	}
	return recs, changed, err
}
