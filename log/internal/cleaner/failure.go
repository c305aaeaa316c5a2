package cleaner

import (
	"errors"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/log/internal/pace"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

func compactionOf(l Log) jobs.Job { return jobs.Job{Name: jobs.Compaction, Partition: l.TP()} }

// failed handles a pass that ended early, and reports whether the round goes on with other logs.
func (c *Cleaner) failed(l Log, err error) bool {
	interrupted := errors.Is(err, pace.ErrStop) || errors.Is(err, segment.ErrGone) || errors.Is(err, gate.ErrRejected)
	switch {
	case interrupted || l.Offline() != nil || c.env.Err() != nil:
		return false
	case kafkaproto.IsCorrupt(err):
		_ = l.ReadFailed(err)
		return true
	}

	c.env.Logger.Warn("failed to compact a log; obsolete records remain until a retry succeeds",
		"partition", l.TP().String(), "error", err)
	backoff := c.env.Jobs.Report(compactionOf(l), err)
	if vfs.IsNoSpace(err) { // Writes may wait for the space that a pass frees, so the next round tries again.
		return false
	}

	l.State().Failed = true
	c.retryAt = c.env.Clock.Steady() + backoff
	return true
}

// endBackoff makes a failed log cleanable again once the backoff of the latest failure of any log has passed.
// With a backoff each, logs whose passes fail slowly would take turns and starve the others.
func (c *Cleaner) endBackoff(l Log) {
	if state := l.State(); state.Failed && c.env.Clock.Steady() >= c.retryAt {
		state.Failed = false
	}
}

// settle is called when no log is due. A log whose pass has failed may need none any more, as under another policy.
func (c *Cleaner) settle() {
	for l := range c.env.Logs {
		if !l.State().Failed || !l.Policy().Compact {
			c.env.Jobs.Report(compactionOf(l), nil)
		}
	}
}
