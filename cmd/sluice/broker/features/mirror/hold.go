package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/barrier"
	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/replica/engine"
)

// The copy learns that a job is finished from a group's position, or from the log start of a topic with acked retention.
// Both pass a barrier (M11).

const (
	// holdRounds cover the skips that no leader reports: those of a new copy, and those before a change of leader.
	holdRounds = 4
	// holdWarning is the least time that a value may wait before that is a problem.
	holdWarning = time.Minute
)

type groupPartition struct {
	group string
	kafkaproto.TopicPartition
}

// held is what this broker holds back. groupSync.running orders the offers.
type held struct {
	positions barrier.Barrier[groupPartition, groupPosition]
	starts    barrier.Barrier[kafkaproto.PartitionID, kafkaproto.Offset]
	period    atomic.Int64 // the time between two offers, as a time.Duration
}

// notePoll lowers the period only gradually, because the values that wait have been through the last polls too.
func (h *held) notePoll(took time.Duration) {
	h.period.Store(max(int64(took+restAfter(took)), h.period.Load()/10*9))
}

// warnAfter allows for the rounds, which each take one period while the source is written to, even if nothing lags.
func (h *held) warnAfter() time.Duration {
	return max(holdWarning, (holdRounds+1)*time.Duration(h.period.Load()).Round(time.Second))
}

func (r *runner) heldProblems() []health.Problem {
	now, subject, remedy := r.o.Clock.Steady(), "mirror "+r.name, "correct what sluice mirror status "+r.name+" shows, raise its throttle, or add disk space"
	limit := r.held.warnAfter()
	return health.Merge(append(r.held.positions.Problems(now, limit, subject, remedy), r.held.starts.Problems(now, limit, subject, remedy)...))
}

// readProgress compares the copy with the source. That includes the topics and partitions that are yet to be created here.
func (r *runner) readProgress(ctx context.Context, m *meta.Mirror) (barrier.Partitions, error) {
	pattern, err := compilePattern(m.Pattern)
	if err != nil {
		return nil, err
	}
	here, img := r.survey(ctx, surveyRequest{Mirror: m.Name}), r.image.Load()
	source, err := r.source.catalog(ctx, m, nil)
	if err != nil {
		return nil, err
	}
	var listed []kafkaproto.TopicPartition
	for name, t := range source.topics {
		local, link := img.Topic(name), img.Mirrored(name)
		copied := link != nil && link.Mirror == m.Name && local != nil && !local.IsView()
		due := local == nil && !t.IsInternal && !meta.IsInternal(name) && pattern.MatchString(name) &&
			!slices.ContainsFunc(here.Notes, func(n mirrors.Note) bool { return n.Blocking && n.Topic == name }) // otherwise it is a gap
		for n := 0; (copied || due) && n < len(t.Partitions); n++ {
			listed = append(listed, kafkaproto.TopicPartition{Topic: name, Partition: int32(n)})
		}
	}
	ends, _ := r.source.offsets(ctx, highWatermark, listed...) // the others are unknown
	all := make(barrier.Partitions, len(listed))
	for _, tp := range listed {
		end, known := ends[tp]
		if !known {
			end = barrier.Unknown
		}
		all[tp] = barrier.Progress{End: end}
	}
	for _, row := range here.Partitions {
		if p, ok := all[partitionOf(row)]; ok && row.State != mirrors.Stopped { // a stopped one may have another history
			p.Copied, p.Skipped = kafkaproto.Offset(max(row.End, 0)), here.Skipped[partitionOf(row).String()]
			all[partitionOf(row)] = p
		}
	}
	return all, nil
}

// offerStarts passes the source's log starts of the partitions that this broker leads to the barrier.
func (r *runner) offerStarts(ctx context.Context, m *meta.Mirror) {
	r.groups.running.Lock()
	defer r.groups.running.Unlock()
	img, starts := r.image.Load(), make(map[kafkaproto.PartitionID]kafkaproto.Offset)
	for _, p := range r.ledPartitions(img, m.Name) {
		if start := r.copier.progressOf(p, m).source.start; start > p.LogStart() && ackedAtSource(img, p.TP().Topic) {
			starts[p.ID()] = start
		}
	}
	read := func() (barrier.Partitions, error) { return r.readProgress(ctx, m) }
	_ = r.held.starts.Offer(starts, r.o.Clock.Steady(), holdRounds, read) // the fetchers report a failing source
}

// allowedStart returns how far a partition may follow the source's log start. A low disk does not end the wait: it ends
// retention.acked.delay.ms (package acked), and a full one stops the copy.
func (c *copier) allowedStart(p *engine.Partition, start kafkaproto.Offset) kafkaproto.Offset {
	if !ackedAtSource(c.r.image.Load(), p.TP().Topic) {
		return start
	}
	allowed := c.r.held.starts.Released()[p.ID()]
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tasks[p]; t != nil {
		allowed = max(allowed, t.emptyTo)
	}
	return min(start, allowed)
}

// deletedEarly reports the led partitions that a low disk has made delete finished records which the source still keeps.
// A replay on the source can make those unfinished again.
func (r *runner) deletedEarly(img *meta.Image, m *meta.Mirror, led []*engine.Partition) (found notes) {
	for _, p := range led {
		if at := r.copier.progressOf(p, m); at.verified && at.source.start < p.LogStart() && ackedAtSource(img, p.TP().Topic) {
			found.fail(gapAhead, p.TP().Topic, "", fmt.Errorf("partition %d lacks finished records before offset %d that the source still keeps; "+
				"let the source finish any replay of them, and accept this gap", p.TP().Partition, p.LogStart()))
		}
	}
	return found
}

// finishes reports whether a position counts records as finished.
func (g *sourceGroup) finishes(p groupPosition) bool {
	return g.kind == shareType || g.acked || finished.IsProgress(g.id, p.metadata)
}

// offerPositions passes the positions that were just read to the barrier. A final copy needs none, because its promotion
// checks that all records are here.
func (c *groupCopy) offerPositions(ctx context.Context) error {
	all := make(map[groupPartition]groupPosition)
	for id, g := range c.groups {
		for tp, p := range g.positions {
			if g.finishes(p) && !c.final {
				all[groupPartition{id, tp}] = p
			}
		}
	}
	c.r.held.positions.Rewind(all, func(p groupPosition) kafkaproto.Offset { return kafkaproto.Offset(p.offset) })
	return c.r.held.positions.Offer(all, c.r.o.Clock.Steady(), holdRounds, func() (barrier.Partitions, error) { return c.r.readProgress(ctx, c.m) })
}

// allowedPositions lowers a group's positions to those that are released, or that it has here already.
func allowedPositions(g *sourceGroup, local positions, released map[groupPartition]groupPosition, found *notes) positions {
	all := maps.Clone(g.positions)
	for tp, want := range g.positions {
		limit, known := released[groupPartition{g.id, tp}]
		if have, exists := local[tp]; exists && (!known || have.offset > limit.offset) {
			limit, known = have, true
		}
		switch {
		case !g.finishes(want):
		case !known && g.kind != shareType: // it has finished nothing, and an offset below the log start would reset it
			delete(all, tp)
		case limit.offset < want.offset:
			all[tp] = groupPosition{offset: limit.offset, metadata: limit.metadata, doubted: want.doubted}
			found.repeatf(tp.Topic, g.id, "partition %d: it stays at offset %d instead of %d until earlier writes are copied", tp.Partition, limit.offset, want.offset)
		default:
			all[tp] = groupPosition{offset: want.offset, metadata: finished.Common(want.metadata, limit.offset, limit.metadata), doubted: want.doubted}
		}
	}
	return all
}
