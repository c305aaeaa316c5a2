package queues

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// Replay is the reset after which a queue delivers its kept jobs from a position on again. Unlike a seek, it passes no
// unfinished job.
type Replay struct {
	Moves []groups.Move
	group groupadmin.Group
	since offsets.Position
	// earlier bounds the finished jobs before the position that run again, because they follow an unfinished one.
	earlier int64
	// trimmed names the partitions that have deleted jobs which may be from after the position.
	trimmed []string
}

// PlanReplay resolves a replay. It rejects one without jobs, and a queue with workers unless it is for a dry run.
func PlanReplay(ctx context.Context, c *ops.Client, name string, since offsets.Position, dryRun bool) (r Replay, err error) {
	r.since = since
	switch r.group, err = groups.Lookup(ctx, c, name, false); {
	case err != nil:
		return r, err
	case r.group.Type == groupadmin.Missing:
		return r, ops.Errorf(ops.NotFound, "queue %q does not exist%s", name, c.Style.Location)
	case r.group.Type != groupadmin.Share:
		return r, errNotShare(name, string(r.group.Type))
	}
	if !dryRun {
		if err := groups.RequireEmpty(ctx, c, r.group, "replay"); err != nil {
			return r, err
		}
	}
	if err := r.addMoves(ctx, c); err != nil || len(r.Moves) > 0 {
		return r, err
	}

	if since.Whence == offsets.AtTime && since.N > time.Now().UnixMilli() {
		return r, ops.Errorf(ops.NotFound, "queue %s has no job to replay, because %s is in the future", name, since.Time())
	}
	return r, ops.Errorf(ops.NotFound, "queue %s has kept no job%s; its topic's %s sets how long jobs are kept", name, r.sinceText(), keepKey)
}

func (r *Replay) addMoves(ctx context.Context, c *ops.Client) error {
	name := r.group.Name
	positions, err := c.Groups().Positions(ctx, r.group)
	if err != nil {
		return err
	}
	spans, err := offsets.Resolve(ctx, c, offsets.Query{Topics: []string{name}, Range: offsets.Range{From: r.since}})
	for _, p := range positions.Sorted() {
		at, log := positions[p], spans[p]
		if r.since.Whence == offsets.AtTime && log.Start > 0 && log.From <= log.Start {
			r.trimmed = append(r.trimmed, fmt.Sprintf("%s/%d", name, p.Number))
		}
		if first := max(at.Offset, log.Start); log.From < log.End {
			r.Moves = append(r.Moves, groups.Move{Topic: name, Partition: p.Number, From: at.Offset, To: min(log.From, first), End: log.End})
			r.earlier += max(0, min(log.From-first-1, log.End-first-max(at.Lag, 0)))
		}
	}
	return err
}

func (r *Replay) sinceText() string {
	if r.since.Whence != offsets.AtTime {
		return ""
	}
	return " since " + r.since.Time()
}

// Jobs describes the jobs that run again, with the resolved time.
func (r *Replay) Jobs() string {
	var n int64
	for _, m := range r.Moves {
		n += m.End - m.To
	}
	return wording.UpTo(n, "job") + r.sinceText()
}

// Earlier describes the finished jobs from before the time that run again too, or returns "".
func (r *Replay) Earlier() string {
	if r.earlier == 0 {
		return ""
	}
	return wording.UpTo(r.earlier, "finished job") + " from before " + r.since.Time() +
		", because the replay begins at an older unfinished job"
}

// Warning says that jobs since the time may be deleted, or returns "".
func (r *Replay) Warning() string {
	if len(r.trimmed) == 0 {
		return ""
	}
	return fmt.Sprintf("the replay may miss jobs: the oldest kept job of %s is newer than %s, and those before it are deleted "+
		"(after %s, or earlier by a low disk, a limit or a trim)", wording.SomeOf(r.trimmed), r.since.Time(), keepKey)
}

// Apply resets the group. The coordinator rejects that if a worker has joined since.
func (r *Replay) Apply(ctx context.Context, c *ops.Client) error {
	to := kadm.Offsets{}
	for _, m := range r.Moves {
		to.AddOffset(m.Topic, m.Partition, m.To, -1)
	}
	return c.Groups().Reset(ctx, r.group, to)
}
