package store

import (
	"errors"
	"io/fs"
	"math"
	"path"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

// journalLossFile stands in the data directory from the discovery of a lost journal or a corrupt write-ahead log until ClearJournalLoss.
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

// JournalLost reports whether Open had to rebuild the journal, and so could not tell whether the logs have lost their ends.
// It is also true while an earlier loss is pending.
func (s *Store) JournalLost() bool { return s.lostJournal || s.JournalLossPending() }

// JournalLossPending reports whether a lost journal is on record (Options.KeepJournalLoss).
func (s *Store) JournalLossPending() bool {
	_, err := s.fs.Stat(path.Join(s.o.Dir, journalLossFile))
	return err == nil
}

// ClearJournalLoss durably records that the effects of a lost journal have been dealt with.
func (s *Store) ClearJournalLoss() error {
	return errors.Join(removeIfThere(s.fs, path.Join(s.o.Dir, journalLossFile)), s.fs.SyncDir(s.o.Dir))
}

// errJournalTruncated is the evidence that the journal has lost synced records. Its own file cannot show that.
var errJournalTruncated = errors.New("the journal ends before that term")

// errShiftedIndexes is the evidence that this replica has batches at the indexes of the leader's non-data entries. If the
// leader's batch lies beyond the log end instead, the fault is the leader's.
var errShiftedIndexes = errors.New("the journal has lost Raft entries")

// isAheadOfJournal reports whether a log with one replica has a batch of a term that the journal does not know. No crash
// leaves one, because such a log syncs its term before the first append (R1). Before the recovery point, the batch is at fault.
func (r *logRecovery) isAheadOfJournal(h batch.Header) bool {
	return !replicated(r.g.Conf.State) && h.BaseOffset >= r.g.Synced.Offset && int64(h.LeaderEpoch) > int64(r.g.LastTerm())
}

// errUnknownTerm is the evidence that a replica's journal has lost synced records, or that a batch's leader epoch is corrupt.
var errUnknownTerm = errors.New("this replica's journal lacks that term")

// hasUnknownTerm reports whether a replica has an intact batch of a term that it has never entered. No crash leaves one (R1),
// so the batch may be acknowledged, and must not be truncated as a torn tail.
func (r *logRecovery) hasUnknownTerm(b batch.Batch) bool {
	return !r.o.lost && replicated(r.g.Conf.State) && int64(b.LeaderEpoch()) > int64(r.knownTerm())
}

// knownTerm returns the highest term that a batch can have after a crash. A replica may still have the batches of a term
// whose no-op it has truncated (R3).
func (r *logRecovery) knownTerm() uint64 {
	if replicated(r.g.Conf.State) {
		return max(r.g.HardState.Term, r.g.LastTerm())
	}
	return r.g.LastTerm()
}

// checkCounted compares the Raft indexes that the segments have stored with those that the journal implies. No crash loses a
// non-data entry before a batch (R1). A replica that lacks one would skip a configuration change that its peers have applied.
func (r *logRecovery) checkCounted() error {
	if !replicated(r.g.Conf.State) {
		return nil
	}
	for _, seg := range r.segs {
		if stored := r.storedBase[seg]; seg.Size() > 0 && stored > seg.BaseIndex() {
			return kafkaproto.Corruptf("%s starts at Raft index %d, but the journal lacks %d of the entries before it",
				seg.Path(), stored, stored-seg.BaseIndex())
		}
		if counted := r.counted[seg]; counted > 0 && seg.LastIndex() > counted {
			return kafkaproto.Corruptf("%s ends at Raft index %d, but the journal lacks %d of the entries before it",
				seg.Path(), seg.LastIndex(), seg.LastIndex()-counted)
		}
	}
	return nil
}

// checkTail must pass before the segments from i on lose the bytes that follow the offset end. It searches behind the bad
// bytes for a term that is ahead of the journal, or for any batch if the only replica was closed. After a crash it needs the
// epoch checkpoint as a second sign, because a torn record may contain a batch.
func (r *logRecovery) checkTail(i int, end kafkaproto.Offset) error {
	if r.o.lost {
		return nil
	}
	epochs, _ := segment.ReadEpochs(r.l.store.fs, r.l.dir) // an unreadable file shows nothing
	if !r.o.clean && (len(epochs) == 0 || int64(epochs[len(epochs)-1].Epoch) <= int64(r.knownTerm())) {
		return nil
	}
	scan := &copyScan{must: unjournaled(r.l.store.fs, r.l.dir), bases: r.bases[i:]}
	if err := scan.run(); err != nil {
		return err
	}
	if scan.end > r.g.Synced.Offset && scan.lastTerm() > r.knownTerm() {
		return kafkaproto.Corruptf("%s has corrupt or missing bytes before a batch of leader epoch %d, which the journal lacks", r.l.dir, scan.lastTerm())
	}
	if r.o.clean && !replicated(r.g.Conf.State) && scan.batchEnd > end && r.wasClosed() {
		return kafkaproto.Corruptf("%s has corrupt or missing bytes at offset %d, and batches up to offset %d, which the journal lacks",
			r.l.dir, end, scan.batchEnd-1)
	}
	return nil
}

// wasClosed reports whether the indexes of the active segment end where its file does. A clean stop alone does not prove
// that there is no torn tail: the directory may have been missing since a power loss.
func (r *logRecovery) wasClosed() bool {
	base := r.bases[len(r.bases)-1]
	sum, _ := segment.ReadSummary(r.l.store.fs, r.l.dir, base) // an unreadable summary shows nothing
	st, err := r.l.store.fs.Stat(path.Join(r.l.dir, segmentName(base)+".log"))
	return sum != nil && err == nil && !sum.Sealed && sum.LogSize == st.Size()
}

// checkLastEpoch keeps a new journal from adopting a corrupt leader epoch, which would outrank every other replica.
func (r *logRecovery) checkLastEpoch(i int) error {
	if !r.o.lost {
		return nil
	}
	if pos, isCorrupt := corruptLastEpoch(r.l.store.fs, r.l.dir, r.bases[i]); isCorrupt {
		return kafkaproto.Corruptf("%s: the batch at position %d has a corrupt leader epoch", path.Join(r.l.dir, segmentName(r.bases[i])+".log"), pos)
	}
	return nil
}

// recoverLog recovers one log. If the journal has lost its end, the log is recovered as after the loss of the whole journal,
// because its acknowledged records would otherwise count as a torn tail.
func (s *Store) recoverLog(d logDir, o *opening) (*logRecovery, error) {
	r := &logRecovery{l: newLog(s, d.id, d.tp), o: o, g: o.state.Groups[d.id]}
	err := r.run()
	if !errors.Is(err, errJournalTruncated) {
		return r, err
	}

	s.log.Error("the journal lacks its end; the partition's leader epochs are rebuilt from its log; check the disk",
		"partition", d.tp.String(), "error", err)
	lost := opening{state: o.state, lost: true, raiseTerms: true, sameBoot: o.sameBoot}
	r = &logRecovery{l: newLog(s, d.id, d.tp), o: &lost, g: o.state.Groups[d.id], changed: r.changed}
	return r, r.run()
}

// termAfterLoss returns the term from which a log continues without its journal (S15). known is the highest one in its
// batches. Later terms may have had no batch, or lost it, and the epoch checkpoint is written with a delay.
func (r *logRecovery) termAfterLoss(known uint64) uint64 {
	if !r.o.raiseTerms {
		return known
	}
	if epochs, _ := segment.ReadEpochs(r.l.store.fs, r.l.dir); len(epochs) > 0 { // the gap covers an unreadable file
		known = max(known, uint64(max(epochs[len(epochs)-1].Epoch, 0)))
	}
	if known == 0 { // see termFloor
		return 0
	}
	return pastGap(known)
}

// pastGap returns a term above those that may have followed the given one unnoticed.
func pastGap(term uint64) uint64 {
	return max(term, min(term+salvage.TermGap, math.MaxInt32-salvage.TermGap))
}

// noteTermFloor estimates from the other logs which terms a log may have used that was lost together with the journal.
func (s *Store) noteTermFloor() {
	if !s.JournalLost() {
		return
	}
	for _, l := range s.Logs() {
		s.termFloor = max(s.termFloor, pastGap(s.RaftTerm(l.id)))
	}
}
