package acked

import (
	"maps"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// startMark is the log start that acked retention accounts for, during one leader epoch. A higher one means that a
// time or size limit, or DeleteRecords, removed records that some listed group had not finished in the last round.
type startMark struct {
	epoch kafkaproto.LeaderEpoch
	start kafkaproto.Offset
	// finished is above start while retention.acked.delay.ms keeps finished records, whose removal is no loss.
	finished kafkaproto.Offset
}

var lostMetric = host.Family{
	Name: "sluice_acked_retention_unfinished_deleted_total", Counter: true, Labels: []string{"topic"},
	Help: "Offsets that a time or size limit or DeleteRecords removed before every group in retention.acked.groups finished them.",
}

// Collect implements host.Part.
func (r *Retention) Collect(sink host.Sink) {
	for topic, n := range r.Lost() {
		sink(lostMetric.Name, float64(n), topic)
	}
}

// Lost returns, for each topic with acked retention, the offsets that were removed before all listed groups had
// finished them, while this broker led their partitions.
func (r *Retention) Lost() map[string]int64 {
	if r == nil {
		return nil
	}
	return maps.Clone(*r.lost.Load())
}

// mark returns the new mark of a led partition, and the offsets that it lost since the last one.
func (r *Retention) mark(p *engine.Partition) (startMark, int64) {
	now := startMark{epoch: p.LeaderEpoch(), start: p.LogStart()}
	switch last, seen := r.marks[p.ID()]; {
	case !seen || last.epoch != now.epoch:
		return now, 0
	case now.start <= max(last.start, last.finished):
		last.start = max(last.start, now.start)
		return last, 0
	default:
		from := max(last.start, last.finished)
		r.log.Warn("retention.ms, retention.bytes or DeleteRecords removed records that a listed group had not finished",
			"partition", p.TP().String(), "from", int64(from), "to", int64(now.start-1))
		return now, int64(now.start - from)
	}
}

// countLosses updates the marks and the counters. The log start of a mirrored topic follows its source.
func (r *Retention) countLosses() {
	img, totals := r.env.Controller.Image(), r.Lost()
	marks, byTopic := make(map[kafkaproto.PartitionID]startMark, len(r.marks)), make(map[string]int64, len(totals))
	for t := range img.Topics() {
		if len(r.groupsOf(t)) == 0 || img.Mirrored(t.Name) != nil {
			continue
		}
		byTopic[t.Name] = totals[t.Name]
		for n := range t.Partitions {
			if p := r.env.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: int32(n)}); p != nil && p.Serving() {
				mark, lost := r.mark(p)
				marks[p.ID()], byTopic[t.Name] = mark, byTopic[t.Name]+lost
			}
		}
	}
	r.marks = marks
	r.lost.Store(&byTopic)
}
