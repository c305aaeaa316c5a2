package store

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// replicaFile says which incarnation of the partition a directory holds. A directory of an earlier one
// must not vote, or be counted, under the id of a later one (ruling 23): it may lack what it has
// acknowledged since.
const replicaFile = "replica.metadata"

// Replica is the id that the controller gave to the replica in this directory; 0: none was noted. What a power
// cut left of a file that was never synced counts for nothing: the journal knows no replica that acted.
func (l *Log) Replica() (uint64, error) {
	if id := l.replica.Swap(0); id != 0 {
		return id, nil
	}
	id, err := readReplica(l.store.fs, l.dir, l.tp.String())
	if _, acted := l.store.journal.Group(l.id); !acted && kafkaproto.IsCorrupt(err) {
		return 0, nil
	}
	return id, err
}

func readReplica(fsys vfs.FS, dir, partition string) (uint64, error) {
	data, err := vfs.ReadFile(fsys, path.Join(dir, replicaFile), 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("replica id of %s: %w", partition, err)
	}
	version, rest, _ := strings.Cut(string(data), "\n")
	text, found := strings.CutPrefix(rest, "replica_id: ")
	id, err := strconv.ParseUint(strings.TrimSuffix(text, "\n"), 10, 64)
	number, _ := strconv.Atoi(strings.TrimPrefix(version, "version: ")) // anything but a number is corruption
	switch {
	case strings.HasPrefix(version, "version: ") && number > 0:
		return 0, fmt.Errorf("%s of %s has %s, this release supports version 0", replicaFile, partition, version)
	case version != "version: 0" || !found || err != nil || id == 0:
		return 0, kafkaproto.Corruptf("%s of %s says %.40q", replicaFile, partition, data)
	}
	return id, nil
}

// SetReplica notes the replica's id durably, before it votes or acknowledges anything; that of a new log is
// synced with its directory, by what starts it. A log that is offline does neither, and is left as it is.
func (l *Log) SetReplica(id uint64) error {
	if l.Offline() != nil {
		return nil
	}
	return l.writeReplica(id)
}

// CondemnReplica is for a log whose replica id is corrupt, so that it may belong to an earlier replica. It marks the log
// as corrupt and then records the current id, by which the replacement of this replica is recognized.
func (l *Log) CondemnReplica(id uint64, cause error) error {
	l.goOffline(cause)
	if err := l.Condemn(); err != nil || !l.marked.Load() {
		return errors.Join(cause, err)
	}
	return l.writeReplica(id)
}

func (l *Log) writeReplica(id uint64) error {
	l.dirMu.Lock()
	defer l.dirMu.Unlock()
	l.replica.Store(0)
	fsys := l.store.fs
	l.mu.Lock()
	if l.mu.fresh {
		fsys = unsynced{fsys}
	}
	l.mu.Unlock()
	name := path.Join(l.dir, replicaFile)
	if err := vfs.WriteFileAtomic(fsys, name, fmt.Appendf(nil, "version: 0\nreplica_id: %d\n", id)); err != nil {
		return fmt.Errorf("replica id of %s: %w", l.tp, err)
	}
	return nil
}
