package store

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/vfs"
)

const (
	// scrubFile holds a scrubState. Releases before 0.7 ignore it.
	scrubFile         = "scrub-checkpoint"
	maxScrubFileBytes = 4 << 10
)

// scrubState is the scrubber's position. It needs no checksum: with any content, a complete pass begins at most one
// interval after the current one has ended.
type scrubState struct {
	IdleSinceMs int64 `json:"idle_since_ms"` // the next pass is due one interval later
	CompletedMs int64 `json:"completed_ms"`  // the end of the last pass, or 0

	// While Running, the pass has covered the partitions before this one, and this one below From. Until is the log end when the
	// pass arrived, so that a log that grows faster than it is read cannot hold the pass forever.
	Running   bool              `json:"running"`
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	From      kafkaproto.Offset `json:"from"`
	Until     kafkaproto.Offset `json:"until"`
}

// load reads the checkpoint. Without a valid one, the interval counts from now.
func (c *scrubber) load() {
	var state scrubState
	data, err := vfs.ReadFile(c.s.fs, path.Join(c.s.o.Dir, scrubFile), maxScrubFileBytes)
	if err == nil {
		err = json.Unmarshal(data, &state)
	}
	if err == nil {
		c.saved = state
		state.IdleSinceMs = max(state.IdleSinceMs, 0)
		c.state.Store(&state)
		return
	}

	if !errors.Is(err, fs.ErrNotExist) {
		c.s.log.Warn("failed to read "+scrubFile+"; the scrub begins again after its interval", "error", err)
	}
	c.state.Store(&scrubState{IdleSinceMs: clock.Stamp(c.s.clock)})
}

// save replaces the checkpoint if the state has changed. After a failure, as on a full disk, the pass goes on.
func (c *scrubber) save() { c.retries.Run(jobs.Job{Name: "scrub_checkpoint"}, c.trySave) }

func (c *scrubber) trySave() error {
	state := *c.state.Load()
	if state == c.saved || c.s.Err() != nil {
		return nil
	}

	c.savedAt = c.s.clock.Steady()
	data, err := json.Marshal(state)
	if err == nil {
		err = vfs.WriteFileAtomic(c.s.fs, path.Join(c.s.o.Dir, scrubFile), append(data, '\n'))
	}
	if err == nil {
		c.saved = state
	} else if c.warning.allow(c.s.clock.Now(), c.s.o.Scrub.Interval) {
		c.s.log.Warn("failed to write "+scrubFile+"; a restart may repeat or delay the scrub; check the disk", "error", err)
	}
	return jobFailure(err)
}
