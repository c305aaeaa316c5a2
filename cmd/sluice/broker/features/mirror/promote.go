package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/log/gate"
	"github.com/sluicelog/sluice/replica/engine"
)

// quietPeriod is how long the source must take no write before a promotion. Distance only lengthens the time between
// the two readings.
const quietPeriod = 3 * time.Second

// takeOverWait is how long a promotion waits for an earlier one, which may still be running. A slower one is fenced, and
// its checks are repeated.
const takeOverWait = 5 * time.Second

// promotion is one attempt to promote a mirror. It pauses the mirror for its last checks, and resumes it if they fail.
type promotion struct {
	r      *runner
	m      *meta.Mirror
	accept []string
	dryRun bool // force stops before its first change
	rows   []mirrors.Partition
	found  notes
	// ends is set by a forced promotion; see meta.ChangeMirror.
	ends map[string][]int64
	// seen and gaps are the result of the last call of judge.
	seen *observed
	gaps []mirrors.Gap
}

func (s *Service) promote(ctx context.Context, m *meta.Mirror, req *mirrors.Request) (status mirrors.Status, err error) {
	p := promotion{m: m, accept: req.Accept}
	p.r, err = s.runner(m.Name)
	switch err = cmp.Or(checkAccept(req.Accept), err); {
	case err != nil:
	case req.Force:
		err = p.force(ctx, req)
	case len(req.Commit)+len(req.Abort) > 0:
		err = invalidf("only a forced promotion can commit or abort transactions")
	case m.PausedByPromotion:
		err = p.takeOver(ctx)
	case m.State == mirrors.Paused:
		err = rejectf("mirror %s is paused; resume it first", m.Name)
	case m.State == mirrors.Promoting:
		err = rejectf("a forced promotion of mirror %s was interrupted; force the promotion again", m.Name)
	default:
		err = p.planned(ctx)
	}
	if err == nil && p.m.State != mirrors.Paused {
		return statusOf(p.m, p.seen, p.gaps), nil
	}
	// Another request has changed the mirror, such as a promotion whose client was killed. The client repeats this one
	// unless the mirror is promoted.
	if now := s.image.Load().Mirror(m.Name); now != nil && (now.Version != p.m.Version || errors.Is(err, kerr.InvalidUpdateVersion)) {
		return s.status(ctx, now, nil), nil
	}
	if m.State == mirrors.Active && p.m.State == mirrors.Paused {
		failure := host.ErrNotRunning
		s.o.Tasks.Run(context.WithoutCancel(ctx), func(ctx context.Context) { failure = p.enter(ctx, mirrors.Active) })
		if failure != nil {
			err = rejectf("%s; the mirror may still be paused", textOf(cmp.Or(err, failure)))
		}
	}
	if p.seen != nil && !req.Force && (err == nil || errors.Is(err, kerr.PolicyViolation)) {
		status = statusOf(p.m, p.seen, p.gaps)
	}
	return status, err
}

// check runs the steps of a promotion that need no pause. It copies only what the mirror copies anyway.
func (s *Service) check(ctx context.Context, m *meta.Mirror, req *mirrors.Request) (none mirrors.Status, err error) {
	p := promotion{m: m, accept: req.Accept}
	p.r, err = s.runner(m.Name)
	switch err = cmp.Or(checkAccept(req.Accept), err); {
	case err != nil:
		return none, err
	case req.Force:
		p.dryRun = true
		if err := p.force(ctx, req); err != nil {
			return none, err
		}
		return statusOf(m, p.seen, p.gaps), nil
	case m.State != mirrors.Active:
		return none, rejectf("mirror %s is %s; sluice mirror status %[1]s shows its last known gaps", m.Name, m.State)
	}
	_, err = p.inspect(ctx, true)
	return statusOf(m, p.seen, p.gaps), err
}

// judge lists the gaps. It returns an error if they prevent the promotion, and otherwise whether that must wait.
func (p *promotion) judge(source *sourceEnds, open []transaction) (wait bool, err error) {
	p.seen = p.r.observe(p.m, p.rows, p.found)
	p.seen.source, p.seen.open = source, open
	p.gaps = gapsOf(p.seen, p.accept)
	return verdict(p.gaps)
}

func (p *promotion) enter(ctx context.Context, state mirrors.State) error {
	next := *p.m
	next.State, next.PausedByPromotion = state, state == mirrors.Paused
	if state == mirrors.Promoted && p.r.image.Load().FeatureLevel() >= feature.Level7 {
		next.Report = reportOf(p.seen.found, p.gaps)
	}
	m, err := p.r.change(ctx, meta.ChangeMirror{Mirror: next, Ends: p.ends})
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
	_, _ = p.judge(nil, nil)
	return nil
}

// survey runs a step on all brokers and fails unless every partition's leader has done it.
func (p *promotion) survey(ctx context.Context, s step, producers ...int64) (report, error) {
	all := p.r.survey(ctx, surveyRequest{Mirror: p.m.Name, Step: s, Producers: producers})
	p.rows = all.Partitions
	return all, all.complete()
}

// planned promotes without loss (M9). It returns without an error and without promoting if the mirror is catching up.
func (p *promotion) planned(ctx context.Context) error {
	if wait, err := p.inspect(ctx, false); wait || err != nil {
		return err
	}
	if err := p.enter(ctx, mirrors.Paused); err != nil {
		return err
	}
	p.found = p.r.syncMetadata(ctx, p.m, 0)
	settled, err := p.survey(ctx, stepSettle)
	p.found.fail(gapCluster, "", "", err)
	p.copyGroups(ctx, stepFinalGroups)
	copied := make(offsets)
	for _, row := range p.rows {
		copied[partitionOf(row)] = kafkaproto.Offset(row.End)
	}
	if wait, err := p.judge(p.readSource(ctx, copied), settled.Transactions); wait || err != nil {
		return err
	}
	return p.finish(ctx)
}

// inspect watches the source of an active mirror for quietPeriod. Unless the result is needed, it leaves the groups of a
// mirror that is otherwise ready to the last checks.
func (p *promotion) inspect(ctx context.Context, needed bool) (wait bool, err error) {
	p.found = p.r.syncMetadata(ctx, p.m, 0)
	_, _ = p.survey(ctx, "") // a partition without a leader counts as catching up
	if p.found.has(gapSource) {
		return p.judge(nil, nil)
	}
	before, err := p.r.source.offsets(ctx, highWatermark, p.partitions()...)
	if p.found.fail(gapSource, "", "", err); err != nil {
		return p.judge(nil, nil)
	}
	p.r.sleep(ctx, quietPeriod)
	source := p.readSource(ctx, before)
	_, _ = p.survey(ctx, "")
	if wait, err := p.judge(source, nil); !wait && err == nil && !needed {
		return false, nil
	}
	rows := p.rows
	if shards := p.copyGroups(ctx, stepGroups); needed {
		p.found.fail(gapCluster, "", "", checkShards(p.r.image.Load().Topic(group.OffsetsTopic), shards))
	}
	p.rows = rows
	return p.judge(source, nil)
}

// copyGroups has every coordinator copy its groups, and returns the shards whose coordinators did.
func (p *promotion) copyGroups(ctx context.Context, s step) (shards []int32) {
	groups, err := p.survey(ctx, s)
	if p.found = append(p.found, groups.Notes...); s == stepFinalGroups {
		p.found.fail(gapCluster, "", "", cmp.Or(err, checkShards(p.r.image.Load().Topic(group.OffsetsTopic), groups.Shards)))
	}
	return groups.Shards
}

// checkShards fails unless shards has every partition of the offsets topic.
func checkShards(home *meta.Topic, shards []int32) error {
	if home == nil || len(slices.Compact(slices.Sorted(slices.Values(shards)))) < len(home.Partitions) {
		return errors.New("a group coordinator of this cluster is unavailable")
	}
	return nil
}

// partitions returns those that the source is expected to have.
func (p *promotion) partitions() (all []kafkaproto.TopicPartition) {
	for _, row := range p.rows {
		if row.State != mirrors.Stopped {
			all = append(all, partitionOf(row))
		}
	}
	return all
}

// readSource completes an earlier reading of the source's ends. It returns nil, and adds a finding, if that fails.
func (p *promotion) readSource(ctx context.Context, before offsets) *sourceEnds {
	ends := &sourceEnds{before: before}
	var err error
	if ends.stable, err = p.r.source.offsets(ctx, lastStable, p.partitions()...); err == nil {
		ends.after, err = p.r.source.offsets(ctx, highWatermark, p.partitions()...)
	}
	if p.found.fail(gapSource, "", "", err); err != nil {
		return nil
	}
	return ends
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
func (r *runner) settle(ctx context.Context, m *meta.Mirror, led []*engine.Partition, also []int64) ([]transaction, error) {
	for _, p := range led {
		if err := awaitCommit(ctx, p, p.LogEnd()); err != nil {
			return nil, err
		}
	}
	if err := r.trim(m, led); err != nil {
		return nil, err
	}
	return transactionsOf(led, also), nil
}

// trim follows the source's log starts a last time, and waits for that.
func (r *runner) trim(m *meta.Mirror, led []*engine.Partition) error {
	for _, p := range led {
		if start := min(r.copier.allowedStart(p, r.copier.progressOf(p, m).source.start), p.HighWatermark()); start > p.LogStart() {
			err := p.Log().Gate().Pass(fmt.Sprintf("%s before offset %d", p.TP(), start), gate.Command("mirror promote"), func() error {
				_, err := p.DeleteRecords(start)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func transactionsOf(led []*engine.Partition, also []int64) (all []transaction) {
	for _, p := range led {
		for _, w := range p.Producers() {
			if id := int64(w.Producer &^ foreignProducer); w.TxnFirstOffset >= 0 || slices.Contains(also, id) {
				all = append(all, transaction{
					Topic: p.TP().Topic, Partition: p.TP().Partition,
					Producer: id, Epoch: int16(w.Epoch), First: int64(w.TxnFirstOffset), LastMs: w.LastTimestamp,
				})
			}
		}
	}
	return all
}
