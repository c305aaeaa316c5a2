package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// incarnationFile exists from feature level 5 on. docs/contributing/decisions.md describes it.
	incarnationFile     = "incarnation.json"
	maxIncarnationBytes = 64 << 20
	// maxRuns bounds the starts that a data directory remembers.
	maxRuns = 256

	lostRaftState = "the journal has lost the Raft state of the metadata log"
)

// incarnation is the content of incarnationFile.
type incarnation struct {
	Version int        `json:"version"`
	History runHistory `json:"history,omitzero"`
	// Retired is set from the detection of lost state until the broker has rejoined.
	Retired *StateLostError `json:"retired,omitempty"`
	// Recovery is set from an unclean recovery until the controller has recorded it.
	Recovery *meta.CompleteRecovery `json:"recovery,omitempty"`
}

// runHistory lists the latest starts of a broker on its data directory. A start is durable here before it registers.
type runHistory struct {
	Directory string `json:"directory"`
	// Epoch is the latest broker epoch that the directory knows to be its own.
	Epoch int64    `json:"epoch"`
	Runs  []uint64 `json:"runs"`
}

// registeredRun is the start of a broker that the metadata has registered last.
type registeredRun struct {
	Directory string `json:"directory"`
	Epoch     int64  `json:"epoch"`
	Run       uint64 `json:"run"`
}

func runOf(n *meta.Node) registeredRun {
	if n == nil {
		return registeredRun{}
	}
	return registeredRun{n.Directory, n.Epoch, n.Incarnation}
}

// misses reports whether a registration proves that the directory is an older copy.
func (h runHistory) misses(r registeredRun) bool {
	return r.Directory == h.Directory && r.Epoch > h.Epoch && !slices.Contains(h.Runs, r.Run)
}

// with returns the history after another start.
func (h runHistory) with(run uint64) runHistory {
	if !slices.Contains(h.Runs, run) {
		h.Runs = append(slices.Clone(h.Runs[max(0, len(h.Runs)+1-maxRuns):]), run)
	}
	return h
}

// StateLostError reports that a broker has durably given up its directory id. Its next start rejoins the cluster.
type StateLostError struct {
	// Successor is the new directory id.
	Successor string `json:"successor"`
	// MetadataOnly means that there is no evidence against the broker's partitions.
	MetadataOnly bool   `json:"metadata_only,omitempty"`
	Reason       string `json:"reason"`
}

// Error implements error.
func (e *StateLostError) Error() string {
	return "this broker has lost state and must restart to rejoin as a new incarnation: " + e.Reason
}

func readIncarnation(fsys vfs.FS, dir string) (incarnation, error) {
	name := path.Join(dir, incarnationFile)
	data, err := vfs.ReadFile(fsys, name, maxIncarnationBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return incarnation{}, nil
	}
	var in incarnation
	if err == nil {
		err = json.Unmarshal(data, &in)
	} else if !vfs.IsUnreadable(err) {
		return in, err
	}
	if err != nil {
		return in, kafkaproto.Corruptf("%s is corrupt; remove it and run `sluice recover --restored %s`: %w", name, dir, err)
	}
	if in.Version != 1 {
		return in, fmt.Errorf("%s has version %d: %w", name, in.Version, meta.ErrNewerRelease)
	}
	return in, nil
}

func (in *incarnation) write(fsys vfs.FS, dir string) error {
	in.Version = 1
	data, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, path.Join(dir, incarnationFile), append(data, '\n'))
}

// save is write for a running broker, which may use the store's ballast on a full disk.
func (in *incarnation) save(o Options) error {
	write := func() error { return in.write(o.FS, o.Dir) }
	if o.Store == nil {
		return write()
	}
	return o.Store.WithBallast(write)
}

// retire chooses the next directory id. It does not write the file.
func (in *incarnation) retire(random io.Reader, reason string, metadataOnly bool) error {
	id, err := kafkaproto.NewTopicID(random)
	if err == nil {
		in.Retired = &StateLostError{Successor: id.String(), MetadataOnly: metadataOnly, Reason: reason}
	}
	return err
}

// stateLost retires the data directory and returns the StateLostError. Below level 5 it returns advice instead.
func (in *incarnation) stateLost(o Options, cause error, metadataOnly bool) error {
	if o.Store == nil {
		return cause
	}
	level, err := o.Store.RecordedLevel()
	if err == nil && level < feature.Level5 {
		return fmt.Errorf("this broker has lost state, and its data directory is below feature level 5, so it cannot rejoin "+
			"automatically; replace this broker as if its disk were lost (see `sluice docs operate/recover`): %w", cause)
	}
	if err == nil {
		err = in.retire(o.Random, cause.Error(), metadataOnly)
	}
	if err == nil {
		err = in.save(o)
	}
	if err != nil {
		return errors.Join(cause, err)
	}
	return in.Retired
}

// PrepareReplica checks the local replica of the metadata log before Raft starts on it, and returns a StateLostError if it
// must not vote. After a rejoin it sets the log of the previous incarnation aside.
func PrepareReplica(o Options, m Membership) error {
	in, err := readIncarnation(o.FS, o.Dir)
	if err != nil {
		return err
	}
	id, tp := MetadataPartition()
	if in.Retired != nil {
		if in.Retired.Successor != m.Identity.Directory {
			return in.Retired
		}
		if err := o.Store.SetAside(id, tp); err != nil {
			return err
		}
		in.Retired, in.History = nil, runHistory{}
		return in.save(o)
	}
	l, err := o.Store.OpenLog(id, tp, logConfig(o.Config.Broker().Metadata))
	if err != nil {
		return err
	}
	registered := in.History.Directory == m.Identity.Directory
	hasPeers := registered || len(m.Founders)+len(m.Contacts) > 1
	if err := l.Remember(hasPeers); err != nil {
		return err
	}
	_, err = l.Replica()
	switch err = errors.Join(l.Offline(), err); {
	case hasPeers && kafkaproto.IsCorrupt(err):
		return in.stateLost(o, err, l.Replicated())
	case registered && !l.Replicated():
		return in.stateLost(o, errors.New(lostRaftState), false)
	}
	return nil
}
