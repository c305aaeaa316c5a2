package clienthistory

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// FileName is in the data directory. The file holds magic, the encoding of package uses, and the CRC-32 of both.
	FileName     = "clients.history"
	magic        = "sluice clients 1\n"
	maxFileBytes = 4 * MaxBytes

	// A change is saved after saveInterval, or later if the file is so large that this would exceed saveBytesPerSec,
	// up to maxSavePause.
	saveInterval    = 10 * time.Second
	saveBytesPerSec = 32 << 10
	maxSavePause    = 5 * time.Minute
	// idleSaveInterval bounds the running time that the crash of an idle broker loses.
	idleSaveInterval = time.Hour
)

// saved is the head of the file.
type saved struct {
	AtMs int64 `json:"at_ms"`
	// StoppedRun is Options.Run if no request has followed the save, and otherwise 0.
	StoppedRun  uint64                       `json:"stopped_run,omitempty"`
	WatchedMs   int64                        `json:"watched_ms"`
	Gaps        []uses.Gap                   `json:"gaps"`
	Topics      []savedTopic                 `json:"topics"`
	Directories map[kafkaproto.NodeID]string `json:"directories"`
}

type savedTopic struct {
	ID      kafkaproto.TopicID `json:"id"`
	KnownMs int64              `json:"known_ms"`
}

// saves is the state of the loop that writes the file.
type saves struct {
	at, pauseMs int64
	bytes       int // of the file
	failing     bool
}

// Open reads the file and starts recording. It cannot fail: without a valid file, the history begins now.
func Open(o Options) *Recorder {
	r := &Recorder{o: o, tasks: task.NewGroup(o.Clock, nil), opened: o.Clock.Steady(), clients: make(map[uses.Client]*client)}
	r.crowds = make(crowds)
	r.coverage.topics = make(map[kafkaproto.TopicID]int64)
	r.coverage.addGap(r.load(), 0)
	r.follow()
	r.foldIfFull()
	r.tasks.Loop(r.tick)(clock.UntilTick(o.Clock.Now(), saveInterval))
	return r
}

// Discard removes the file of a broker that keeps no history, because its rows would never expire.
func Discard(fsys vfs.FS, dir string) error {
	return gate.RemoveDerived(fsys, path.Join(dir, FileName))
}

// Close saves the rows. The broker must have stopped serving requests.
func (r *Recorder) Close() {
	if r != nil {
		r.tasks.Close()
		r.save(r.o.Run)
	}
}

func (r *Recorder) stamp() int64 { return clock.Stamp(r.o.Clock) }

// load restores the rows and the coverage, and returns the gap before this start.
func (r *Recorder) load() uses.Gap {
	name := path.Join(r.o.Dir, FileName)
	data, err := vfs.ReadFile(r.o.FS, name, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return uses.Gap{ToMs: r.stamp(), Cause: "it has no earlier history"}
	}
	var head saved
	var rows []uses.Row
	if err == nil {
		head, rows, err = decodeFile(data)
	}
	if err != nil {
		r.o.Logger.Warn("failed to read the client history; it begins again", "file", name, "error", err)
		return uses.Gap{ToMs: r.stamp(), Cause: "its file was unreadable"}
	}

	for _, s := range rows {
		r.add(r.clientOf(s.Client), &row{Access: s.Access, firstMs: s.FirstMs, lastMs: s.LastMs, at: -s.IdleMs, bytes: s.Bytes})
	}
	for _, t := range head.Topics {
		r.coverage.topics[t.ID] = -t.KnownMs
	}
	r.coverage.since = -head.WatchedMs
	r.coverage.gaps = head.Gaps
	r.coverage.directories = head.Directories

	if head.StoppedRun != 0 && head.StoppedRun == r.o.PreviousRun {
		return uses.Gap{FromMs: head.AtMs, ToMs: r.stamp(), Cause: "it was stopped", Harmless: true}
	}
	return uses.Gap{FromMs: head.AtMs, ToMs: r.stamp(), Cause: "it was down or did not record"}
}

// seal completes a file that has the magic and the rows.
func seal(data []byte) []byte {
	return binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

func decodeFile(data []byte) (saved, []uses.Row, error) {
	end := len(data) - crc32.Size
	if end < len(magic) || !bytes.HasPrefix(data, []byte(magic)) || crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return saved{}, nil, uses.ErrMalformed
	}
	return uses.DecodeRows[saved](data[len(magic):end])
}

func (r *Recorder) tick(context.Context) time.Duration {
	waited := r.follow() - r.saves.at
	if (r.changed.Load() && waited >= r.saves.pauseMs) || waited >= idleSaveInterval.Milliseconds() {
		r.save(0)
	}
	return clock.UntilTick(r.o.Clock.Now(), saveInterval)
}

func (r *Recorder) save(stoppedRun uint64) {
	r.expire()
	now := r.follow()
	r.changed.Store(false)
	head := saved{AtMs: r.stamp(), StoppedRun: stoppedRun}

	r.mu.Lock()
	head.WatchedMs = now - r.coverage.since
	head.Gaps = slices.Clone(r.coverage.gaps)
	head.Directories = maps.Clone(r.coverage.directories)
	for id, seen := range r.coverage.topics {
		head.Topics = append(head.Topics, savedTopic{ID: id, KnownMs: now - seen})
	}
	r.mu.Unlock()

	buffer := make([]byte, 0, r.saves.bytes+r.saves.bytes/8)
	file := uses.NewEncoder(append(buffer, magic...), head)
	r.each(func(row *row) {
		exported := row.export(now)
		file.Add(&exported)
	})

	data := seal(file.Bytes())
	name := path.Join(r.o.Dir, FileName)
	err := vfs.WriteFileAtomic(r.o.FS, name, data)
	if err != nil {
		r.changed.Store(true)
		if !r.saves.failing {
			r.o.Logger.Warn("failed to save the client history; a restart would lose its latest part", "file", name, "error", err)
		}
	}

	pauseMs := min(int64(len(data))*1000/saveBytesPerSec, maxSavePause.Milliseconds())
	r.saves = saves{at: now, pauseMs: pauseMs, bytes: len(data), failing: err != nil}
}
