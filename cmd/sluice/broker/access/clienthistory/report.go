package clienthistory

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Report answers the query of a caller who may describe the cluster.
func (r *Recorder) Report(q uses.Query, mayDescribe func(acl.Resource) bool) uses.Report {
	if r == nil {
		return uses.Report{Off: true}
	}
	now := r.follow()
	report := uses.Report{Rows: r.rows(now, r.selection(q, now))}

	r.mu.Lock()
	report.Brokers = slices.Sorted(maps.Keys(r.coverage.directories))
	report.WatchedMs = r.coverage.watched(now)
	report.Gaps = slices.Clone(r.coverage.gaps)
	r.mu.Unlock()

	switch q.View {
	case uses.ByTopic:
		report.Topics = slices.DeleteFunc(r.topics(report.Rows, now), func(t uses.Topic) bool { return !mayDescribe(acl.Topic(t.Name)) })
		report.Rows = nil
	case uses.ByClient:
		sumByClient(&report)
	default:
		all := len(report.Rows)
		report.Rows = slices.DeleteFunc(report.Rows, func(row uses.Row) bool { return !row.Unnamed && !mayDescribe(row.Resource) })
		report.Hidden = len(report.Rows) < all
	}
	if q.Topic != "" && !mayDescribe(acl.Topic(q.Topic)) { // Not even Hidden may show that the topic exists.
		report.Rows = nil
		report.Hidden = true
	}
	return report
}

func (r *Recorder) selection(q uses.Query, now int64) func(*row) bool {
	topics := make(map[kafkaproto.TopicID]bool)
	img := r.o.Image()
	if t := img.Topic(q.Topic); t != nil {
		topics[t.ID] = true
		for _, view := range img.Views(t.ID) {
			topics[view.ID] = true
		}
	}

	return func(row *row) bool {
		switch {
		case q.WithinMs > 0 && now-row.at > q.WithinMs:
			return false
		case q.Topic != "":
			return topics[row.TopicID]
		case q.View == uses.ByTopic && joinsGroup(row.Access):
			return true
		case q.View == uses.ByTopic || q.View == uses.ByRecords:
			return row.Records() && img.TopicByID(row.TopicID) != nil
		}
		return q.View == uses.ByClient || row.Operation != 0
	}
}

// rows returns the selected rows. Those of a client are adjacent.
func (r *Recorder) rows(now int64, selected func(*row) bool) (all []uses.Row) {
	count := 0
	r.each(func(row *row) {
		if selected(row) {
			count++
		}
	})

	all = make([]uses.Row, 0, count)
	rateMs := max(min(now, rateSlotMs+now%rateSlotMs), 1000)
	r.each(func(row *row) {
		if selected(row) {
			recent := row.recentAt(now)
			all = append(all, uses.Row{Client: row.client.Client, Access: row.Access, Totals: uses.Totals{
				FirstMs: row.firstMs, LastMs: row.lastMs, IdleMs: max(now-row.at, 0),
				Bytes: row.bytes, BytesPerSec: (recent[0] + recent[1]) * 1000 / rateMs,
			}})
		}
	})
	return all
}

// topics sums up rows for each topic other than Kafka's internal ones.
func (r *Recorder) topics(rows []uses.Row, now int64) (all []uses.Topic) {
	img, places := r.o.Image(), make(map[kafkaproto.TopicID]int)
	jobs := r.jobsByTopic(img, rows)
	r.mu.Lock()
	for t := range img.Topics() {
		if t.Internal {
			continue
		}
		topic := uses.Topic{Name: t.Name, Job: jobs[t.Name]}
		if seen, known := r.coverage.topics[t.ID]; known {
			topic.KnownMs = now - seen
		}
		places[t.ID] = len(all)
		all = append(all, topic)
	}
	r.mu.Unlock()

	for _, row := range rows {
		if t := img.TopicByID(row.TopicID); t != nil {
			for _, id := range [...]kafkaproto.TopicID{t.ID, t.ViewOf} {
				if at, listed := places[id]; listed {
					all[at].Use(row.LastMs, row.IdleMs)
				}
			}
		}
	}
	return all
}

func (r *Recorder) jobsByTopic(img *meta.Image, rows []uses.Row) map[string]string {
	groups := make(map[string]bool)
	for i := range rows {
		if joinsGroup(rows[i].Access) {
			groups[rows[i].Resource.Name] = true
		}
	}

	jobs := make(map[string]string)
	for t := range img.Topics() {
		switch {
		case img.Mirrored(t.Name) != nil:
			jobs[t.Name] = "a mirror writes it"
		case isChangelog(t.Name, groups):
			jobs[t.Name] = "Kafka Streams may restore its state from it"
		}
	}
	for group := range img.ConfiguredGroups() {
		jobs[img.GroupConfig(group)[config.DeadLetterTopicKey]] = "it takes dead letters"
	}
	if r.o.Followed != nil {
		jobs[r.o.Followed()] = "the schema registry follows it"
	}
	return jobs
}

// isChangelog reports whether a topic may back a state store of one of the groups. A running application neither writes
// nor reads it while the store is unchanged. The empty name stands for the groups whose names are lost.
func isChangelog(topic string, groups map[string]bool) bool {
	rest, found := strings.CutSuffix(topic, "-changelog")
	if !found {
		return false
	}

	for end := range len(rest) {
		if rest[end] == '-' && groups[rest[:end]] {
			return true
		}
	}
	return groups[""]
}

func sumByClient(r *uses.Report) {
	for i := range r.Rows {
		r.Rows[i].Access = uses.Access{}
	}
	r.Rows = uses.Sum(r.Rows)
	if len(r.Rows) <= uses.MaxClients {
		return
	}

	// Each user's first client outranks any user's second, so that no user can push the others out.
	slices.SortFunc(r.Rows, uses.Busiest)
	var rounds [][]uses.Row
	counts := make(map[string]int)
	for _, row := range r.Rows {
		n := counts[row.Principal.String()]
		counts[row.Principal.String()]++
		if n == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[n] = append(rounds[n], row)
	}
	r.Rows = slices.Concat(rounds...)[:uses.MaxClients]
	r.Truncated = true
}
