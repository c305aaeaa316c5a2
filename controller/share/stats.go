package share

import (
	"cmp"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/share/internal/state"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// PartitionStats describes a share partition that this broker leads. Counters start when the broker opens it.
type PartitionStats struct {
	Group, Topic string
	Partition    int32

	Backlog            int64 // offsets that are unfinished or were not read yet
	InFlight           int64
	PendingDeadLetters int64
	// OldestAge is the age of the batch at the start offset, by its timestamp. It is 0 without a backlog.
	OldestAge time.Duration
	// Saturated means that a memory limit keeps the broker from reading further records.
	Saturated bool

	// CountedFor is the time since the counters started.
	CountedFor          time.Duration
	Redeliveries        int64
	DeadLetters         int64
	UncopiedDeadLetters int64
	MalformedDelays     int64
	// Expired counts the offsets that a time or size limit, or DeleteRecords, removed before the group finished them.
	Expired int64
}

// Stats returns the share partitions in the order of group, topic id and partition.
func (s *Service) Stats() (all []PartitionStats) {
	for _, p := range s.partitions.all() {
		p.whileOpen(func() {
			if p.window != nil {
				all = append(all, p.stats())
			}
		})
	}
	return all
}

func (p *partition) stats() PartitionStats {
	w := p.window.Stats()
	stats := PartitionStats{
		Group: p.key.Group, Topic: p.topic, Partition: p.key.ID.Partition,
		Backlog:  lag(state.Progress{End: w.End, Unfinished: int64(w.Unfinished)}, p.log.LogStart(), p.log.HighWatermark()),
		InFlight: int64(w.Acquired), PendingDeadLetters: int64(w.Dead), Saturated: p.saturated(),
		Redeliveries: w.Redelivered, DeadLetters: p.letters.written, UncopiedDeadLetters: p.letters.uncopied,
		MalformedDelays: p.reader.MalformedDelays, Expired: p.expiry.total,
		CountedFor: units.Duration(p.s.now().Steady-p.openedAt, time.Millisecond),
	}
	if stats.Backlog > 0 {
		if at := p.reader.TimestampAt(max(p.window.Start(), p.log.LogStart())); at >= 0 {
			stats.OldestAge = units.Duration(max(0, p.s.now().Wall-at), time.Millisecond)
		}
	}
	return stats
}

// InFlightRecord is a record that a member has acquired and not yet acknowledged.
type InFlightRecord struct {
	Topic       string
	Partition   int32
	Offset      int64
	Deliveries  int16
	Member      string
	ExpiresInMs int64
}

// InFlight returns at most limit records that a group has acquired from the topics on this broker, by lock expiry.
func (s *Service) InFlight(group string, topics []string, limit int) (records []InFlightRecord) {
	now := s.now().Steady
	for _, p := range s.partitions.ofGroup(group) {
		if !slices.Contains(topics, p.topic) {
			continue
		}
		p.whileOpen(func() {
			if p.window == nil {
				return
			}
			for _, l := range p.window.Locks(limit) {
				records = append(records, InFlightRecord{
					Topic: p.topic, Partition: p.key.ID.Partition, Offset: int64(l.Offset),
					Deliveries: l.Deliveries, Member: l.Member, ExpiresInMs: l.Deadline - now,
				})
			}
		})
		slices.SortStableFunc(records, func(a, b InFlightRecord) int { return cmp.Compare(a.ExpiresInMs, b.ExpiresInMs) })
		records = records[:min(len(records), limit)]
	}
	return records
}
