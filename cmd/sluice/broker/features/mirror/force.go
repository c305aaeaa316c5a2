package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/replica/engine"
)

// everyOther in Request.Abort stands for all open transactions that Request.Commit does not name.
const everyOther = "*"

// transaction is the last transaction of a producer in one partition.
type transaction struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Producer  int64  `json:"producer"` // the source's id
	Epoch     int16  `json:"epoch"`
	First     int64  `json:"first"`  // its first offset, or -1 if it has ended
	LastMs    int64  `json:"lastMs"` // the timestamp of its last batch or marker
}

func (t transaction) partition() kafkaproto.TopicPartition {
	return kafkaproto.TopicPartition{Topic: t.Topic, Partition: t.Partition}
}

// describe names a transaction for the operator.
func (t transaction) describe(facts meta.MirrorFacts) string {
	for name, id := range facts.Producers {
		if id == t.Producer {
			return fmt.Sprintf("%q (producer %d, epoch %d)", name, t.Producer, t.Epoch)
		}
	}
	return fmt.Sprintf("producer %d (epoch %d)", t.Producer, t.Epoch)
}

// force promotes what has been copied. The decisions are stored before the first marker is written, so that a repeated
// attempt ends each transaction the same way in all partitions.
func (p *promotion) force(ctx context.Context, req *mirrors.Request) error {
	wasActive, settle := p.m.State == mirrors.Active, stepSettle
	if p.dryRun {
		if err := p.r.image.Load().FeatureLevel().Require(feature.Level7, "The preview of a forced promotion"); err != nil {
			return err
		}
		settle = stepOpen
	} else if wasActive {
		if err := p.enter(ctx, mirrors.Paused); err != nil {
			return err
		}
	}
	settled, err := p.survey(ctx, settle)
	if err != nil {
		return err
	}
	next := *p.m
	if p.m.State != mirrors.Promoting {
		if next.Commit, err = decide(settled.Transactions, p.m.Facts, req); err != nil {
			return err
		}
		p.copyIfReachable(ctx, wasActive)
	} else {
		p.found.warnf("", "", "continued an interrupted promotion with its original decisions")
	}
	var producers []int64
	for _, t := range settled.Transactions {
		producers = append(producers, t.Producer)
	}
	slices.Sort(producers)
	if settled, err = p.survey(ctx, settle, slices.Compact(producers)...); err != nil {
		return err
	}
	p.m, p.found = &next, slices.Concat(p.found, settled.Notes, losses(&next, settled))
	if len(settled.Partitions) > 0 {
		p.found.warnf("", "", "the source may have later settings, so retention, compaction and queues with a share.filter wait "+
			"in the whole cluster: check the settings, then run sluice cluster confirm-settings")
	}
	if p.dryRun {
		next.State = mirrors.Promoting
		_, _ = p.judge(nil, nil)
		return nil
	}
	if err := p.enter(ctx, mirrors.Promoting); err != nil {
		return err
	}
	for _, n := range p.found { // the response may be lost
		p.r.log.Warn("forced promotion; the topics may differ from the source; review the note", "note", n.String())
	}
	if _, err := p.survey(ctx, stepEnd); err != nil {
		return err
	}
	p.rows = settled.Partitions
	if p.r.image.Load().FeatureLevel() >= feature.Level6 {
		p.ends = make(map[string][]int64)
		for _, row := range p.rows {
			p.ends[row.Topic] = append(p.ends[row.Topic], row.End)
		}
	}
	_, _ = p.judge(nil, nil) // a forced promotion only lists the gaps
	return p.finish(ctx)
}

// copyIfReachable copies the group offsets a last time, if the source responds. A paused mirror does not notice that
// the source has lost records, so the source's positions might finish records that only the copy has.
func (p *promotion) copyIfReachable(ctx context.Context, wasActive bool) {
	probing, stopProbing := context.WithTimeout(ctx, sourceTimeout)
	defer stopProbing()
	p.found = p.r.survey(probing, surveyRequest{Mirror: p.m.Name}).Notes
	asked := p.r.o.Clock.Steady()
	if _, err := p.r.source.catalog(probing, p.m, []string{}); err != nil {
		p.found = slices.DeleteFunc(p.found, func(n mirrors.Note) bool {
			k, _ := classify(n)
			return n.Topic == "" && n.Group == "" && (k == "" || k == gapSource)
		})
		p.found.fail(gapSource, "", "", errors.New("the source is unavailable: its latest topics, settings and group offsets may be missing, "+
			"so consumers may repeat records; compare the clusters if it returns"))
		return
	}
	if !wasActive {
		p.found.warnf("", "", "the mirror was paused, so group offsets were not copied again; consumers may repeat records")
		return
	}
	if p.dryRun {
		return
	}

	// These round trips suffice for about 2,000 groups on each broker. The promotion keeps half of its time.
	const roundTrips = 100
	roundTrip := p.r.o.Clock.Steady() - asked
	ctx, cancel := context.WithTimeout(ctx, min(sourceTimeout+roundTrips*roundTrip, requestTimeout/2))
	defer cancel()
	p.found = slices.DeleteFunc(p.found, func(n mirrors.Note) bool { return n.Group != "" })
	p.found = append(p.found, p.r.checkGroupsVisible(ctx, p.m)...)
	p.copyGroups(ctx, stepGroups)
}

// decide returns the producers whose open transactions are committed. Only the source's coordinator knows whether a
// transaction is prepared. So if the source offers two-phase commit, every open transaction needs a decision.
func decide(open []transaction, facts meta.MirrorFacts, req *mirrors.Request) (commit []int64, err error) {
	decided := make(map[int64]bool)
	for i, name := range slices.Concat(req.Commit, req.Abort) {
		commits := i < len(req.Commit)
		if name == everyOther && !commits {
			continue
		}
		id, known := facts.Producers[name]
		if !known {
			id, err = strconv.ParseInt(name, 10, 64)
		}
		if err != nil || !slices.ContainsFunc(open, func(t transaction) bool { return t.Producer == id }) {
			return nil, invalidf("%.260q has no open transaction in the mirrored topics", name)
		}
		if earlier, twice := decided[id]; twice && earlier != commits {
			return nil, invalidf("%.260q is named both to commit and to abort", name)
		}
		if decided[id] = commits; commits {
			commit = append(commit, id)
		}
	}
	var undecided []string
	for _, t := range open {
		if _, ok := decided[t.Producer]; !ok && facts.TwoPhase && !slices.Contains(req.Abort, everyOther) {
			undecided = append(undecided, t.describe(facts))
		}
	}
	if slices.Sort(undecided); len(undecided) > 0 {
		return nil, rejectf("these open transactions may be prepared: %s; name each as one to commit or to abort",
			strings.Join(slices.Compact(undecided), ", "))
	}
	return commit, nil
}

// losses lists the records that may be missing and the transactions that may be split.
func losses(m *meta.Mirror, settled report) (found notes) {
	for _, row := range settled.Partitions {
		seen := time.UnixMilli(row.SeenMs).UTC().Format(time.RFC3339)
		switch {
		case row.State == mirrors.Stopped:
			found.warnf(row.Topic, "", "partition %d had stopped at offset %d: %s", row.Partition, row.End, row.Reason)
		case row.Lag < 0:
			found.warnf(row.Topic, "", "partition %d: offsets from %d may be missing; the source's end is unknown", row.Partition, row.End)
		case row.Lag == 1:
			found.warnf(row.Topic, "", "partition %d: offset %d is missing, and any written after %s", row.Partition, row.End, seen)
		case row.Lag > 0:
			found.warnf(row.Topic, "", "partition %d: offsets %d to %d are missing, and any written after %s", row.Partition, row.End, row.SourceEnd-1, seen)
		default:
			found.warnf(row.Topic, "", "partition %d: offsets from %d are missing if any were written after %s", row.Partition, row.End, seen)
		}
	}
	for _, t := range settled.Transactions {
		if t.First < 0 {
			continue
		}
		verb, split := "aborted", "the source may have decided otherwise"
		if slices.Contains(m.Commit, t.Producer) {
			verb, split = "committed", "any of its records that were not copied are missing"
		}
		for _, other := range settled.Transactions {
			if other.Producer == t.Producer && (other.Epoch > t.Epoch || other.First < 0 && other.LastMs >= t.LastMs) {
				split = fmt.Sprintf("it may be split, because the source had ended it in %s", other.partition())
			}
		}
		found.warnf(t.Topic, "", "partition %d: %s the transaction of %s from offset %d; %s", t.Partition, verb, t.describe(m.Facts), t.First, split)
	}
	return found
}

// endTransactions writes a marker for each open transaction and waits until the markers are committed (M6).
func (r *runner) endTransactions(ctx context.Context, m *meta.Mirror, led []*engine.Partition) error {
	if m.State != mirrors.Promoting {
		return fmt.Errorf("mirror %s is %s", m.Name, m.State)
	}
	for _, p := range led {
		epoch, cuts, end := p.LeaderEpoch(), p.Cuts(), p.LogEnd()
		var markers []batch.Batch
		for _, w := range p.Producers() {
			if w.TxnFirstOffset < 0 {
				continue
			}
			kind := batch.Abort
			if slices.Contains(m.Commit, int64(w.Producer&^foreignProducer)) {
				kind = batch.Commit
			}
			marker := batch.Control(kind, max(w.CoordinatorEpoch, 0), w.Producer, w.Epoch, clock.Stamp(r.o.Clock))
			marker.SetBaseOffset(end)
			markers, end = append(markers, marker), end+1
		}
		if err := p.AppendMirrored(markers, epoch); err != nil {
			return err
		}
		if err := awaitCommit(ctx, p, end); err != nil {
			return err
		}
		if p.Cuts() != cuts {
			return fmt.Errorf("the leader of %s has changed", p.TP())
		}
	}
	return nil
}
