package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// damagedFile stands in the directory of a replica that was found damaged while it ran, and says of what kind. A
	// start reads the end of the log alone, and would have the replica vote again for what it may have lost (G18).
	damagedFile = salvage.DamagedFile
	// forgetfulFile stands in the directory of a replica whose part of the journal was lost: nobody knows whom it has
	// voted for, nor whose votes it needs.
	forgetfulFile = salvage.ForgetfulFile
)

// Condemn notes durably that the log is damaged, if it is: it is offline after a restart, too. It is for a log
// that has other replicas, to be made anew from them.
func (l *Log) Condemn() error {
	why := l.Offline()
	if why == nil || !kafkaproto.IsCorrupt(why) || l.marked.Load() {
		return nil
	}
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	l.mu.Lock()
	fresh := l.mu.fresh
	shut := l.mu.shut // another log may have its directory's name by now
	l.mu.Unlock()
	if shut != nil {
		return fmt.Errorf("mark %s as corrupt: %w", l.tp, shut)
	}
	if fresh { // it has acknowledged nothing
		return nil
	}
	if _, err := l.store.fs.Stat(l.dir); errors.Is(err, fs.ErrNotExist) { // the journal knows what is missing
		return nil
	}
	if err := vfs.WriteFileAtomic(l.store.fs, path.Join(l.dir, damagedFile), fmt.Appendf(nil, "%.1000s\n", why.Error())); err != nil {
		return fmt.Errorf("mark %s as corrupt: %w", l.tp, err)
	}
	l.marked.Store(true)
	return nil
}

// withoutCorruption removes the corruption mark from an error that every log will report. One unreadable file must not
// condemn the others; the next start finds it.
func withoutCorruption(err error) error {
	if kafkaproto.IsCorrupt(err) {
		return errors.New(err.Error())
	}
	return err
}

// takeMarks is why a log is offline though its end is whole. One that has lost its part of the journal is marked before
// the new journal knows it.
func (r *logRecovery) takeMarks() error {
	l := r.l
	if slices.Contains(r.others, damagedFile) {
		name := path.Join(l.dir, damagedFile)
		why, err := vfs.ReadFile(l.store.fs, name, 4<<10)
		if err != nil {
			why = []byte(err.Error())
		}
		l.marked.Store(true)
		return kafkaproto.Corruptf("%s says: %s", name, bytes.TrimSpace(why))
	}
	forgetful := slices.Contains(r.others, forgetfulFile)
	if !forgetful && r.o.lost && slices.Contains(r.others, replicaFile) {
		forgetful = true
		if err := vfs.WriteFileAtomic(l.store.fs, path.Join(l.dir, forgetfulFile), nil); err != nil {
			return err
		}
	}
	l.forgetful.Store(forgetful)
	return nil
}

// Remember settles what becomes of a replica that has lost its part of the journal: where others have what it has it is
// taken for damaged, as it might vote and acknowledge against what it has promised them (ruling 7); else it goes on.
func (l *Log) Remember(others bool) error {
	if !l.forgetful.Load() || l.Offline() != nil {
		return nil
	}
	if others {
		l.goOffline(kafkaproto.Corruptf("the journal or the write-ahead log was lost or corrupt: this replica of %s may lack what it has acknowledged", l.tp))
		return nil
	}
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	if err := removeIfThere(l.store.fs, path.Join(l.dir, forgetfulFile)); err != nil {
		return err
	}
	l.forgetful.Store(false)
	return nil
}
