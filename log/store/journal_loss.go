package store

import (
	"errors"
	"io/fs"
	"path"

	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/vfs"
)

// journalLossFile stands in the data directory from the discovery of a lost journal until ClearJournalLoss.
const journalLossFile = "journal-lost"

// noteJournalLoss records a lost journal if the options ask for that. It must precede the new journal.
func (s *Store) noteJournalLoss() error {
	if !s.o.KeepJournalLoss {
		return nil
	}
	if level, err := s.RecordedLevel(); err != nil || level < feature.Level6 {
		return err
	}
	return vfs.WriteFileAtomic(s.fs, path.Join(s.o.Dir, journalLossFile), nil)
}

// noteMissingJournal is noteJournalLoss for a journal without files, which opening it would create.
func (s *Store) noteMissingJournal(dir string) error {
	if !s.o.KeepJournalLoss {
		return nil
	}
	entries, err := s.fs.ReadDir(dir)
	if len(entries) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return s.noteJournalLoss()
}

// JournalLossPending reports whether a lost journal is on record (Options.KeepJournalLoss).
func (s *Store) JournalLossPending() bool {
	_, err := s.fs.Stat(path.Join(s.o.Dir, journalLossFile))
	return err == nil
}

// ClearJournalLoss durably records that the effects of a lost journal have been dealt with.
func (s *Store) ClearJournalLoss() error {
	return errors.Join(removeIfThere(s.fs, path.Join(s.o.Dir, journalLossFile)), s.fs.SyncDir(s.o.Dir))
}
