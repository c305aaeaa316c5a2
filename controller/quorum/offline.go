package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/salvage"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/log/vfs"
)

// Stopped is the controller's state in the data directory of a stopped broker.
type Stopped struct {
	Identity Identity
	// Member is false for a single-node broker.
	Member bool
	// Unapplied has the readable records that Metadata and MetadataIn found after a corruption, by offset.
	Unapplied map[kafkaproto.Offset]meta.Record

	fs   vfs.FS
	dir  string
	file incarnation
}

// OpenStopped reads the identity of a data directory. It writes nothing.
func OpenStopped(fsys vfs.FS, dir string) (*Stopped, error) {
	id, err := readIdentity(fsys, dir)
	if err != nil {
		return nil, err
	}
	if id == nil {
		return nil, fmt.Errorf("%s is not a data directory, or is empty: it has no %s", dir, propertiesFile)
	}
	return openStopped(fsys, dir, *id)
}

func openStopped(fsys vfs.FS, dir string, id Identity) (d *Stopped, err error) {
	d = &Stopped{Identity: id, Unapplied: make(map[kafkaproto.Offset]meta.Record), fs: fsys, dir: dir}
	if d.Member, err = Member(fsys, dir); err != nil {
		return nil, err
	}
	d.file, err = readIncarnation(fsys, dir)
	d.Member = d.Member || ranWithPeers(fsys, dir, d.file)
	return d, err
}

// Retired returns the loss of state that the broker has detected, or that its next start would find in the journal
// (PrepareReplica), or nil. log is the result of Metadata. Without the journal, a replica whose directory is missing
// looks like one that was never created, so none of the broker's replicas may vote.
func (d *Stopped) Retired(s *store.Store, log salvage.Copy) *StateLostError {
	// An interrupted recovery may have replaced the journal, and then cleared the history in RecordRecovery.
	hadRaftState := d.file.History.Directory == d.Identity.Directory || d.file.Recovery != nil && d.file.Recovery.Restored
	if d.Member && (s.JournalLost() || hadRaftState && len(log.Voters) == 0) {
		return &StateLostError{Reason: lostRaftState}
	}
	return d.file.Retired
}

// Metadata returns the newest image that the directory can produce, including uncommitted records. The copy ends there.
// The image also has tombstones for the deletions in readable records after a corruption.
func (d *Stopped) Metadata(s *store.Store) (*meta.Image, salvage.Copy, error) {
	id, tp := MetadataPartition()
	return d.replay(tp.String(), func(from kafkaproto.Offset, visit func(batch.Batch)) (salvage.Copy, error) {
		return s.InspectFrom(id, from, visit)
	})
}

// MetadataIn is Metadata for a copy of the log that was set aside under a name.
func (d *Stopped) MetadataIn(s *store.Store, name string) (*meta.Image, salvage.Copy, error) {
	return d.replay(name, func(_ kafkaproto.Offset, visit func(batch.Batch)) (salvage.Copy, error) {
		c, err := s.InspectOther(name, visit)
		c.Problem = cmp.Or(c.Problem, "the broker had not caught up with the metadata log that it set aside")
		return c, err
	})
}

// replay applies the batches that inspect finds to the newest snapshot in the directory of that name.
func (d *Stopped) replay(
	name string, inspect func(from kafkaproto.Offset, visit func(batch.Batch)) (salvage.Copy, error),
) (*meta.Image, salvage.Copy, error) {
	img, snapshot, err := loadSnapshot(d.fs, path.Join(d.dir, name), func(string, error) {})
	if err != nil {
		return nil, salvage.Copy{}, err
	}
	var term kafkaproto.LeaderEpoch // of the last record in the image
	if snapshot != nil {
		term = snapshot.epoch
	}
	var stopped error
	c, err := inspect(kafkaproto.Offset(img.Version()), func(b batch.Batch) {
		if stopped == nil {
			var next *meta.Image
			if next, stopped = applyBatches(img, b); stopped == nil {
				img, term = next, max(term, b.LeaderEpoch())
				return
			}
		}
		if records, err := decodeBatch(b); err == nil {
			img = img.WithTombstones(records...)
			for n, r := range records {
				d.Unapplied[b.BaseOffset()+kafkaproto.Offset(n)] = r
			}
		}
	})
	if err != nil || errors.Is(stopped, meta.ErrNewerRelease) {
		return nil, c, errors.Join(err, stopped)
	}
	if end := kafkaproto.Offset(img.Version()); end != c.End || c.Problem != "" {
		if c.Problem == "" && !d.Member { // a member gets snapshots from its peers
			c.Problem = fmt.Sprintf("the metadata log ends at offset %d, but its usable state is at offset %d", c.End, end)
		}
		c.End, c.KnownEnd, c.LastTerm = end, max(c.KnownEnd, end), uint64(term)
	}
	c.Start, c.KnownStart = 0, 0 // the image covers all earlier records
	return img, c, nil
}

// Draft starts changes to an image that Metadata has returned, for salvage.Target.Append. If the image is empty, the draft
// bootstraps the cluster at the given level.
func (d *Stopped) Draft(img *meta.Image, c salvage.Copy, level feature.Level, nowMs int64) (*Draft, error) {
	static, _, err := config.NewStatic()
	if err != nil {
		return nil, err
	}
	changes := batch.NewBuilder(batch.BuilderOptions{BaseOffset: c.End, LeaderEpoch: kafkaproto.LeaderEpoch(c.LastTerm)})
	draft := &Draft{Image: img, static: static, id: d.Identity, base: img.Version(), changes: changes, nowMs: nowMs}
	return draft, draft.bootstrap(level)
}

// Retire makes the broker rejoin as a new incarnation at its next start.
func (d *Stopped) Retire(reason string, metadataOnly bool) error {
	if err := d.file.retire(nil, reason, metadataOnly); err != nil {
		return err
	}
	return d.file.write(d.fs, d.dir)
}

// RecordRecovery stores a command that the broker submits at its next start, merged with one that is still pending.
// If the metadata is recovered from this directory, the directory keeps its id.
func (d *Stopped) RecordRecovery(c meta.CompleteRecovery) error {
	if c.Metadata {
		d.file.Retired, d.file.History = nil, runHistory{}
	}
	if old := d.file.Recovery; old != nil {
		c.Survivors = slices.Concat(old.Survivors, c.Survivors)
		c.LostDirectories = slices.Concat(old.LostDirectories, c.LostDirectories)
		c.Restored, c.Metadata = c.Restored || old.Restored, c.Metadata || old.Metadata
	}
	d.file.Recovery = &c
	return d.file.write(d.fs, d.dir)
}
