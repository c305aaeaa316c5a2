package store

import (
	"errors"

	"github.com/sluicelog/sluice/log/journal"
)

// Close stops the goroutines, makes everything durable and marks the shutdown as clean.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return nil
	}
	s.mu.closed = true
	s.mu.Unlock()
	close(s.fds.closing)
	s.priority.Close()
	s.cleaner.Stop()
	s.keyer.Stop()
	s.scrubber.tasks.Close()
	s.janitor.close()
	s.committer.close()
	s.pages.tasks.Close()
	s.home.tasks.Close()
	err := s.Err()
	if err == nil {
		err = s.closeClean()
	}
	if err == nil {
		err = s.home.detach()
	}
	for _, l := range s.Logs() {
		l.shut(ErrClosed)
	}
	s.stalls.tasks.Close() // last: a disk that hangs now is what holds up the end
	return errors.Join(err, s.closeFiles())
}

// closeClean writes what spares the next start its work, syncs, and says so in the journal.
func (s *Store) closeClean() error {
	logs := s.Logs()
	s.inParallel(len(logs), func(i int) {
		logs[i].writeSidecars()
		_ = writeCatalog(logs[i]) // without it, the next start reads each segment's own summary
	})
	_ = s.janitor.checkpoints.headers.clear() // a clean start ignores the files
	if err := s.syncAll(logs); err != nil {
		return s.fail(err)
	}
	recs := make([]journal.Record, 0, len(logs)+1)
	for _, l := range logs {
		if r, ok := l.markAtEnd(); ok {
			recs = append(recs, r)
		}
	}
	if !s.unhandled.Load() {
		recs = append(recs, journal.Record{Body: journal.Clean{BootID: s.o.BootID}})
	}
	return s.journalCommit(recs)
}

func (s *Store) closeFiles() error {
	var errs []error
	failed := s.Err() != nil // before the journal's last sync, which can fail too
	if s.journal != nil {
		errs = append(errs, s.journal.Close())
	}
	if s.home != nil {
		errs = append(errs, s.home.Close())
	}
	if s.lock != nil {
		errs = append(errs, s.lock.Close())
	}
	if failed { // the journal has said so already
		return nil
	}
	return errors.Join(errs...)
}
