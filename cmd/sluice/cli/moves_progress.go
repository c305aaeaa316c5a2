package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

const (
	// A wait reports its progress after firstReport, and then at intervals that double up to lastReport.
	firstReport, lastReport = 5 * time.Second, time.Minute
	// fewMoves are listed during a wait, and manyMoves by cluster status.
	fewMoves, manyMoves = 3, 20
)

// moveReporter prints the progress of reassignments during a wait.
type moveReporter struct {
	e *env
	c *client
	// awaited selects the partitions; nil selects all.
	awaited          []moveRow
	waited, interval time.Duration
}

// pause is like the function pause, and reports the progress if that is due.
func (r *moveReporter) pause(ctx context.Context, wait time.Duration) bool {
	r.waited += wait
	if due := max(r.interval, firstReport); r.waited > due && !r.e.quiet {
		r.waited = 0
		r.interval = min(2*due, lastReport)
		r.e.sayProgress(r.c.runningMoves(ctx, r.awaited))
	}
	return pause(ctx, wait)
}

// runningMoves returns the progress of the partitions of some moves, or of all for nil.
func (c *client) runningMoves(ctx context.Context, of []moveRow) []cluster.MoveProgress {
	selected := make(map[cluster.Name]bool, len(of))
	for _, m := range of {
		selected[m.Name()] = true
	}
	return slices.DeleteFunc(cluster.RunningMoves(ctx, c.service()), func(m cluster.MoveProgress) bool {
		return of != nil && !selected[m.Name()]
	})
}

func (e *env) sayProgress(running []cluster.MoveProgress) {
	if !e.quiet {
		writeMoves(e.stderr, running, fewMoves)
	}
}

// writeMoves lists at most limit reassignments, those with a warning first, and sums up the others.
func writeMoves(w io.Writer, all []cluster.MoveProgress, limit int) {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b cluster.MoveProgress) int { return cmp.Compare(b.Warning, a.Warning) })
	shown := min(len(all), limit)
	for _, m := range all[:shown] {
		writeTo(w, "in progress: %s\n", m.String())
		if m.Warning != "" {
			writeTo(w, "warning: %s: %s\n", m.Name(), m.Warning)
		}
	}

	var left int64
	for _, m := range all[shown:] {
		left += max(m.BytesLeft, 0)
	}
	if more := len(all) - shown; more > 0 {
		writeTo(w, "in progress: %d more, with %s left\n", more, bytesText(left))
	}
}

// waitTimedOut replaces the timeout of a request with the state of the reassignments. It keeps the exit status.
func (e *env) waitTimedOut(running []cluster.MoveProgress) error {
	e.sayProgress(running)
	return failf(exitUnreachable, "timed out with %s still being reassigned; the reassignment continues, "+
		`and "sluice cluster status" shows its progress`, count(int64(len(running)), "partition"))
}
