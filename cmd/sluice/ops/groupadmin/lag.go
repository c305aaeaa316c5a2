package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// PartitionLag is the progress of a group in one partition.
type PartitionLag struct {
	Partition
	Position   int64 // -1 if the group has none; the lag then counts from Start
	Start, End int64 // of the log; -1 if unavailable, and the lag is then 0
	Lag        int64
	Members    []Member // more than one only in a share group
	Denied     bool     // The client may not describe the topic, so Start and End are -1.
}

// Lag returns, by group name, every partition of the topics that the group consumes or has positions in.
func (a Admin) Lag(ctx context.Context, groups []Group) (map[string][]PartitionLag, error) {
	positions, logs, err := a.positionsAndLogs(ctx, groups)
	if err != nil {
		return nil, err
	}
	lags := make(map[string][]PartitionLag, len(groups))
	for _, g := range groups {
		lags[g.Name] = lagOf(g, topicsOf(g, positions[g.Name]), positions[g.Name], logs)
	}
	return lags, nil
}

func (a Admin) positionsAndLogs(ctx context.Context, groups []Group) (map[string]Positions, logOffsets, error) {
	positions, err := a.positions(ctx, groups)
	if err != nil {
		return nil, logOffsets{}, err
	}
	all := make(map[string]bool)
	for _, g := range groups {
		maps.Copy(all, topicsOf(g, positions[g.Name]))
	}
	logs, err := a.logs(ctx, slices.Collect(maps.Keys(all)))
	return positions, logs, err
}

func topicsOf(g Group, positions Positions) map[string]bool {
	topics := g.Topics()
	for p := range positions {
		topics[p.Topic] = true
	}
	return topics
}

// lag returns the number of records from the position to the end of a log.
func (at Position) lag(end int64) int64 {
	lag := max(end-at.Offset, 0)
	if at.Lag >= 0 {
		return min(lag, at.Lag)
	}
	return lag
}

func lagOf(g Group, topics map[string]bool, positions Positions, logs logOffsets) []PartitionLag {
	members := make(map[Partition][]Member)
	for p := range positions {
		members[p] = nil
	}
	for topic := range topics {
		for _, p := range logs.partitions(topic) {
			members[p] = nil
		}
	}
	for _, m := range g.Members {
		for _, p := range m.Assigned {
			// A streams task spans all its input topics, and some may have fewer partitions.
			if _, exists := members[p]; exists || g.Type != Streams {
				members[p] = append(members[p], m)
			}
		}
	}
	var rows []PartitionLag
	for _, p := range slices.SortedFunc(maps.Keys(members), ComparePartitions) {
		row := PartitionLag{Partition: p, Position: -1, Members: members[p], Denied: logs.denied[p.Topic]}
		row.Start, row.End = logs.bounds(p)
		row.Lag = row.End - row.Start
		if at, ok := positions[p]; ok {
			row.Position, row.Lag = at.Offset, at.lag(row.End)
		}
		rows = append(rows, row)
	}
	return rows
}

type logOffsets struct {
	starts, ends kadm.ListedOffsets
	denied       map[string]bool
}

func (l logOffsets) partitions(topic string) []Partition {
	var partitions []Partition
	for _, n := range slices.Sorted(maps.Keys(l.ends[topic])) {
		if n >= 0 { // kadm reports a missing topic as partition -1
			partitions = append(partitions, Partition{topic, n})
		}
	}
	return partitions
}

func (l logOffsets) bounds(p Partition) (start, end int64) {
	first, hasFirst := l.starts.Lookup(p.Topic, p.Number)
	last, hasLast := l.ends.Lookup(p.Topic, p.Number)
	if !hasFirst || !hasLast || first.Err != nil || last.Err != nil {
		return -1, -1
	}
	return min(first.Offset, last.Offset), last.Offset // The start may have been read later, after a deletion.
}

func (a Admin) logs(ctx context.Context, topics []string) (logs logOffsets, err error) {
	if len(topics) == 0 {
		return logs, nil
	}

	var endsErr error
	roundtrip.Together(
		func() { logs.starts, err = a.listAvailable(ctx, (*kadm.Client).ListStartOffsets, topics) },
		func() { logs.ends, endsErr = a.listAvailable(ctx, (*kadm.Client).ListEndOffsets, topics) },
	)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // kadm fails all topics for one that is denied.
		if allowed := a.withoutDenied(ctx, topics); len(allowed) < len(topics) {
			logs, err = a.logs(ctx, allowed)
			logs.denied = make(map[string]bool)
			for _, topic := range topics {
				logs.denied[topic] = true
			}
			for _, topic := range allowed {
				delete(logs.denied, topic)
			}
			return logs, err
		}
	}
	return logs, cmp.Or(err, endsErr)
}

// withoutDenied returns the topics that the client may describe, or all if the request fails.
func (a Admin) withoutDenied(ctx context.Context, topics []string) (allowed []string) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, a.cl)
	if err != nil {
		return topics
	}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode != kerr.TopicAuthorizationFailed.Code {
			allowed = append(allowed, *t.Topic)
		}
	}
	return allowed
}

// listAvailable retries for a third of the remaining time, so that an offline partition does not hide the others.
func (a Admin) listAvailable(ctx context.Context,
	list func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error), topics []string,
) (kadm.ListedOffsets, error) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/3)
		defer cancel()
	}
	available := kadm.ListedOffsets{}
	err := a.retrying(ctx, func(a Admin) error {
		found, err := list(a.adm, ctx, topics...)
		maps.Copy(available, found)
		found.Each(func(o kadm.ListedOffset) {
			if o.Partition >= 0 && kerr.IsRetriable(o.Err) {
				err = cmp.Or(err, o.Err)
			}
		})
		return err
	})
	if retry.Retriable(err) || errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	return available, err
}
