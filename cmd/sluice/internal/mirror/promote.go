package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/replica/engine"
)

// quietPeriod is how long the source must take no write before a promotion.
const quietPeriod = 3 * time.Second

// takeOverWait is how long a promotion waits for an earlier one, which may still be running.
const takeOverWait = 5 * time.Second

// promotion is one attempt to promote a mirror. It pauses the mirror for its last checks, and resumes it if they fail.
type promotion struct {
	r     *runner
	m     *meta.Mirror
	rows  []mirrors.Partition
	found notes
}

func (s *Service) promote(ctx context.Context, m *meta.Mirror, req *mirrors.Request) (none mirrors.Status, err error) {
	p := promotion{m: m}
	switch p.r, err = s.runner(m.Name); {
	case err != nil:
	case req.Force:
		err = p.force(ctx, req)
	case len(req.Commit)+len(req.Abort) > 0:
		err = invalidf("--commit and --abort need --force")
	case m.PausedByPromotion:
		err = p.takeOver(ctx)
	case m.State == mirrors.Paused:
		err = rejectf("mirror %s is paused; resume it first", m.Name)
	case m.State == mirrors.Promoting:
		err = rejectf("a forced promotion of mirror %s was interrupted; repeat it with --force", m.Name)
	default:
		err = p.planned(ctx)
	}
	if err == nil {
		return statusOf(p.m, p.rows, p.found), nil
	}
	// Another request has changed the mirror, such as a promotion whose client was killed. The client repeats this one
	// unless the mirror is promoted.
	if now := s.image.Load().Mirror(m.Name); now != nil && (now.Version != p.m.Version || errors.Is(err, kerr.InvalidUpdateVersion)) {
		return s.status(ctx, now, nil), nil
	}
	if m.State == mirrors.Active && p.m.State == mirrors.Paused && p.enter(s.ctx, mirrors.Active) != nil {
		err = rejectf("%s; the mirror may still be paused", textOf(err))
	}
	return none, err
}

func (p *promotion) enter(ctx context.Context, state mirrors.State) error {
	next := *p.m
	next.State, next.PausedByPromotion = state, state == mirrors.Paused
	m, err := p.r.change(ctx, meta.ChangeMirror{Mirror: next})
	if err == nil {
		p.m = m
	}
	return err
}

// takeOver resumes a mirror that an earlier promotion left paused, so that the client's next request repeats all checks.
// The new version fences the earlier promotion.
func (p *promotion) takeOver(ctx context.Context) error {
	for waited := time.Duration(0); waited < takeOverWait && p.r.isCurrent(p.m); waited += scanInterval {
		p.r.sleep(ctx, scanInterval)
	}
	if err := p.enter(ctx, mirrors.Active); err != nil {
		return err
	}
	_, _ = p.survey(ctx, "") // only for the status
	return nil
}

// survey runs a step on all brokers and fails unless every partition's leader has done it.
func (p *promotion) survey(ctx context.Context, s step, producers ...int64) (report, error) {
	all := p.r.survey(ctx, surveyRequest{Mirror: p.m.Name, Step: s, Producers: producers})
	p.rows = all.Partitions
	return all, all.complete()
}

// planned promotes without loss. It leaves the mirror active, without an error, if it is still catching up.
func (p *promotion) planned(ctx context.Context) error {
	if ready, err := p.awaitQuiet(ctx); !ready || err != nil {
		return err
	}
	if err := p.enter(ctx, mirrors.Paused); err != nil {
		return err
	}
	p.found = p.r.syncMetadata(ctx, p.m)
	settled, err := p.survey(ctx, stepSettle)
	if err = cmp.Or(p.found.blocker(), err); err != nil {
		return err
	}
	if len(settled.Transactions) > 0 {
		t := settled.Transactions[0]
		return rejectf("producer %d has an open transaction in the copy of %s; use --force if the source has ended it", t.Producer, t.partition())
	}
	groups, err := p.survey(ctx, stepFinalGroups)
	if p.found = append(p.found, groups.Notes...); err != nil {
		return err
	}
	slices.Sort(groups.Shards)
	if home := p.r.image.Load().Topic(group.OffsetsTopic); home == nil || len(slices.Compact(groups.Shards)) < len(home.Partitions) {
		return rejectf("a group coordinator of this cluster is unavailable; try again")
	}
	copied := make(offsets)
	for _, row := range p.rows {
		copied[partitionOf(row)] = kafkaproto.Offset(row.End)
	}
	if err := cmp.Or(p.found.blocker(), p.checkSource(ctx, copied)); err != nil {
		return err
	}
	return p.finish(ctx)
}

// awaitQuiet watches the source for quietPeriod and reports whether everything has been copied.
func (p *promotion) awaitQuiet(ctx context.Context) (bool, error) {
	p.found = p.r.syncMetadata(ctx, p.m)
	if err := p.found.blocker(); err != nil {
		return false, err
	}
	_, _ = p.survey(ctx, "") // a partition without a leader counts as catching up
	for _, row := range p.rows {
		if row.State == mirrors.Stopped {
			return false, rejectf("%s is stopped: %s", partitionOf(row), row.Reason)
		}
	}
	ends, err := p.r.source.offsets(ctx, highWatermark, p.partitions()...)
	if err != nil {
		return false, err
	}
	p.r.sleep(ctx, quietPeriod)
	if err := p.checkSource(ctx, ends); err != nil {
		return false, err
	}
	_, _ = p.survey(ctx, "")
	return !slices.ContainsFunc(p.rows, func(row mirrors.Partition) bool {
		return row.State != mirrors.Copying || kafkaproto.Offset(row.End) != ends[partitionOf(row)]
	}), nil
}

func (p *promotion) partitions() (all []kafkaproto.TopicPartition) {
	for _, row := range p.rows {
		all = append(all, partitionOf(row))
	}
	return all
}

// checkSource fails unless the source ends at the given offsets and has no open transaction.
func (p *promotion) checkSource(ctx context.Context, want offsets) error {
	partitions := p.partitions()
	stable, err := p.r.source.offsets(ctx, lastStable, partitions...)
	if err != nil {
		return err
	}
	ends, err := p.r.source.offsets(ctx, highWatermark, partitions...)
	if err != nil {
		return err
	}
	for _, tp := range partitions {
		if ends[tp] != want[tp] {
			return rejectf("the source still takes writes: %s moved from offset %d to %d; stop its producers", tp, want[tp], ends[tp])
		}
	}
	for _, tp := range partitions {
		if stable[tp] < ends[tp] {
			return rejectf("the source has an open transaction in %s at offset %d; commit or abort it there", tp, stable[tp])
		}
	}
	return nil
}

// finish makes the topics writable, and waits until all brokers that are alive have applied that.
func (p *promotion) finish(ctx context.Context) error {
	if err := p.enter(ctx, mirrors.Promoted); err != nil {
		return err
	}
	p.r.survey(ctx, surveyRequest{Mirror: p.m.Name})
	p.r.log.Info("promoted the mirror; its topics are writable", "partitions", len(p.rows))
	return nil
}

// settle waits until the partitions of a mirror that is not active are committed. It returns their open transactions,
// and the last transactions of some more producers.
func (r *runner) settle(ctx context.Context, m *meta.Mirror, led []*engine.Partition, also []int64) (all []transaction, err error) {
	for _, p := range led {
		if err := awaitCommit(ctx, p, p.LogEnd()); err != nil {
			return nil, err
		}
		if start := min(r.copier.progressOf(p, m).source.start, p.HighWatermark()); start > p.LogStart() {
			if _, err := p.DeleteRecords(start); err != nil {
				return nil, err
			}
		}
		for _, w := range p.Producers() {
			if id := int64(w.Producer &^ foreignProducer); w.TxnFirstOffset >= 0 || slices.Contains(also, id) {
				all = append(all, transaction{
					Topic: p.TP().Topic, Partition: p.TP().Partition,
					Producer: id, Epoch: int16(w.Epoch), First: int64(w.TxnFirstOffset), LastMs: w.LastTimestamp,
				})
			}
		}
	}
	return all, nil
}
