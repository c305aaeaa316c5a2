package commit

import (
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/jobs"
	"github.com/sluicelog/sluice/log/journal"
)

const (
	// PointInterval is how often recovery points are written to the journal.
	PointInterval = 250 * time.Millisecond
	// PointSyncDelay is how long they wait for a sync of the journal before they cause one.
	PointSyncDelay = time.Second
)

// recoveryPoints batches the recovery points of many rounds into one journal append.
type recoveryPoints struct {
	o             *Options
	appending     sync.Mutex // held from the check of the epochs until the append returns
	queue         []*Member
	written       time.Time
	unsyncedSince time.Time // zero if all written points are durable
}

// VoidRecoveryPoint keeps any recovery point that the committer has already read out of the journal. The caller holds
// the lock that Log.RecoveryPoint takes, until it has lowered the point.
func (c *Committer) VoidRecoveryPoint(m *Member) {
	c.points.appending.Lock()
	defer c.points.appending.Unlock()
	m.epoch.Add(1)
}

func (r *recoveryPoints) pending() bool { return len(r.queue) > 0 || !r.unsyncedSince.IsZero() }

// write appends the points of earlier rounds when they are due, and adds the journal to the plan when its sync is.
func (r *recoveryPoints) write(p *Plan) {
	now := r.o.Clock.Now()
	if len(r.queue) > 0 && now.Sub(r.written) >= PointInterval {
		r.written = now
		wrote, err := r.appendQueued()
		r.o.Jobs.Report(jobs.Job{Name: "recovery_point_update"}, err)
		if err != nil {
			r.o.Logger.Warn("failed to write recovery points; the next start will scan more; check the disk", "error", err)
		} else if wrote && r.unsyncedSince.IsZero() {
			r.unsyncedSince = now
		}
	}
	p.Journal = p.Journal || !r.unsyncedSince.IsZero() && now.Sub(r.unsyncedSince) >= PointSyncDelay
}

// appendQueued writes the queued points. A point that is voided meanwhile stays queued and is read again.
func (r *recoveryPoints) appendQueued() (wrote bool, err error) {
	type point struct {
		member  *Member
		epoch   uint64
		records []journal.Record
	}
	points := make([]point, len(r.queue))
	for i, m := range r.queue {
		epoch := m.epoch.Load()
		points[i] = point{m, epoch, m.Log.RecoveryPoint()}
	}
	clear(r.queue)
	r.queue = r.queue[:0]

	r.appending.Lock()
	defer r.appending.Unlock()
	records := make([]journal.Record, 0, len(points))
	for _, p := range points {
		if p.epoch == p.member.epoch.Load() {
			records = append(records, p.records...)
		} else {
			r.queue = append(r.queue, p.member)
		}
	}
	if len(records) == 0 {
		return false, nil
	}
	_, err = r.o.Journal.Append(records...)
	return err == nil, err
}
