package engine

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/group"
)

// unspread is what a majority has committed, but fewer replicas have than min.insync.replicas demands. It stays in the
// window of its route. Otherwise a load with acks=0 or acks=1 would run at the rate of the majority, and push a replica out
// of the ISR without which every write with acks=all fails.
type unspread struct {
	// commits has the index of each such commit, and the high watermark before it. The group's lock guards it.
	commits []commitPoint
	// from is one more than the first of those offsets, or 0.
	from atomic.Int64
}

// limit returns the offset up to which tickets may leave the window, if they are committed.
func (u *unspread) limit() kafkaproto.Offset {
	if from := u.from.Load(); from > 0 {
		return kafkaproto.Offset(from - 1)
	}
	return math.MaxInt64
}

// needsMoreThanAMajority reports whether min.insync.replicas exceeds the quorum.
func (r *replicated) needsMoreThanAMajority() bool { return r.minInSync() > int(r.quorum.Load()) }

// noteSpread precedes the publication of a commit. Nothing is held once writes with acks=all fail anyway. The caller holds mu.
func (r *replicated) noteSpread(out *group.Output) {
	s := r.p.admitted.Load()
	if s == nil {
		return
	}

	u := &s.unspread
	if out.Committed && r.needsMoreThanAMajority() {
		u.commits = append(u.commits, commitPoint{index: r.g.Commit(), end: r.p.HighWatermark()})
	}
	if len(u.commits) == 0 {
		return
	}

	spread := r.p.spread.Load()
	futile := !out.Role.Leading || r.enough(kerr.NotEnoughReplicas, true) != nil
	u.commits = slices.DeleteFunc(u.commits, func(c commitPoint) bool { return futile || c.index <= spread })

	var from int64
	if len(u.commits) > 0 {
		from = int64(u.commits[0].end) + 1
	}
	if u.from.Swap(from) != from {
		r.p.noteDurable()
	}
}
