package queues

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

// Replay is the reset after which a queue delivers its kept jobs from a position on again. Unlike a seek, it passes no
// unfinished job.
type Replay struct {
	Group groupadmin.Group
	Moves []groups.Move
	// Earlier bounds the finished jobs before the position that run again, because they follow an unfinished one.
	Earlier int64
	// Trimmed names the partitions that have deleted jobs which may be from after the position.
	Trimmed []string
}

// PlanReplay works while the queue has workers, but the plan is then only a preview.
func PlanReplay(ctx context.Context, c *ops.Client, name string, since offsets.Position) (r Replay, err error) {
	switch r.Group, err = groups.Lookup(ctx, c, name, false); {
	case err != nil:
		return r, err
	case r.Group.Type == groupadmin.Missing:
		return r, ops.Errorf(ops.NotFound, "queue %q does not exist%s", name, c.Style.Location)
	case r.Group.Type != groupadmin.Share:
		return r, errNotShare(name, string(r.Group.Type))
	}
	positions, err := c.Groups().Positions(ctx, r.Group)
	if err != nil {
		return r, err
	}
	spans, err := offsets.Resolve(ctx, c, offsets.Query{Topics: []string{name}, Range: offsets.Range{From: since}})
	for _, p := range positions.Sorted() {
		at, log := positions[p], spans[p]
		if since.Whence == offsets.AtTime && log.Start > 0 && log.From <= log.Start {
			r.Trimmed = append(r.Trimmed, fmt.Sprintf("%s/%d", name, p.Number))
		}
		if first := max(at.Offset, log.Start); log.From < log.End {
			r.Moves = append(r.Moves, groups.Move{Topic: name, Partition: p.Number, From: at.Offset, To: min(log.From, first), End: log.End})
			r.Earlier += max(0, min(log.From-first-1, log.End-first-max(at.Lag, 0)))
		}
	}
	return r, err
}

// Apply resets the group. The coordinator rejects that if a worker has joined since.
func (r Replay) Apply(ctx context.Context, c *ops.Client) error {
	to := kadm.Offsets{}
	for _, m := range r.Moves {
		to.AddOffset(m.Topic, m.Partition, m.To, -1)
	}
	return c.Groups().Reset(ctx, r.Group, to)
}
