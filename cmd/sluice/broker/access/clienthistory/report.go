package clienthistory

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// InTurn runs the work for a query after that for earlier ones, because each can need a copy of all rows.
func (r *Recorder) InTurn(work func()) {
	if r != nil {
		r.querying.Lock()
		defer r.querying.Unlock()
	}
	work()
}

// Report answers the query of a caller who may describe the cluster, or who has its OwnerPermission.
func (r *Recorder) Report(q uses.Query, mayDescribe func(acl.Resource) bool) uses.Report {
	if r == nil {
		return uses.Report{Off: true}
	}
	now := r.follow()
	selected := r.selection(q, now)

	var report uses.Report
	r.mu.Lock()
	report.Brokers = slices.Sorted(maps.Keys(r.coverage.directories))
	report.WatchedMs = r.coverage.watched(now)
	report.Gaps = slices.Clone(r.coverage.gaps)
	r.mu.Unlock()

	switch q.View {
	case uses.ByTopic:
		report.Topics, report.TopicsHidden = visibleTopics(r.topics(now, selected), mayDescribe)
	case uses.ByClient:
		report.Rows, report.Truncated = limitClients(r.clientRows(now, selected))
	default:
		all := r.rows(now, selected)
		report.Rows = slices.DeleteFunc(all, func(row uses.Row) bool {
			isNameless := row.ListsTopics() || (row.Unnamed && row.Resource.Name == "")
			return !isNameless && !mayDescribe(row.Resource)
		})
		report.Hidden = len(report.Rows) < len(all)
	}
	if q.Groups && q.Topic != "" {
		groups := r.groupsOfReaders(q.Topic, now)
		report.Rows = append(report.Rows, slices.DeleteFunc(groups, func(row uses.Row) bool { return !mayDescribe(row.Resource) })...)
	}
	if q.Topic != "" && !mayDescribe(acl.Topic(q.Topic)) { // Not even Hidden may show that the topic exists.
		report.Rows = nil
		report.Hidden = true
	}
	return report
}

// visibleTopics removes the names of the topics that the caller may not describe. It reuses the slice.
func visibleTopics(all []uses.Topic, mayDescribe func(acl.Resource) bool) (visible []uses.Topic, anyHidden bool) {
	hidden, hasHiddenView := make(map[string]bool), make(map[string]bool)
	for _, t := range all {
		if !mayDescribe(acl.Topic(t.Name)) {
			hidden[t.Name] = true
			hasHiddenView[t.ViewOf] = true
		}
	}

	visible = slices.DeleteFunc(all, func(t uses.Topic) bool { return hidden[t.Name] })
	for i := range visible {
		t := &visible[i]
		if hidden[t.ViewOf] {
			t.ViewOf = ""
		}
		if hasHiddenView[t.Name] {
			t.Job = cmp.Or(t.Job, "a group may need a view of it that you may not describe")
		}
	}
	return visible, len(hidden) > 0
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
		case q.View == uses.ByTopic:
			return row.JoinsGroup() || row.isUse()
		case q.View == uses.ByRecords:
			return row.Records() && img.TopicByID(row.TopicID) != nil
		}
		return q.View == uses.ByClient || row.Operation != 0 || (q.Listings && row.ListsTopics())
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
	r.each(func(row *row) {
		if selected(row) {
			all = append(all, row.export(now))
		}
	})
	return all
}

func (r *row) export(now int64) uses.Row {
	recent := r.recentAt(now)
	rateMs := max(min(now, rateSlotMs+now%rateSlotMs), 1000)
	return uses.Row{Client: r.client.Client, Access: r.Access, Totals: uses.Totals{
		FirstMs: r.firstMs, LastMs: r.lastMs, IdleMs: max(now-r.at, 0),
		Bytes: r.bytes, BytesPerSec: (recent[0] + recent[1]) * 1000 / rateMs,
	}}
}

// groupsOfReaders returns the rows for the groups of the clients that read a topic or its views. A group's coordinator has
// both, because members subscribe and commit there. A client may use some of these groups only for other topics.
func (r *Recorder) groupsOfReaders(topic string, now int64) []uses.Row {
	img := r.o.Image()
	t := img.Topic(topic)
	if t == nil {
		return nil
	}
	names := map[string]bool{topic: true}
	for _, view := range img.Views(t.ID) {
		names[view.Name] = true
	}

	readers := make(map[*client]bool)
	r.each(func(row *row) {
		isOneClient := !row.client.Merged || row.client.Host.IsValid()
		if isOneClient && row.ReadsTopic() && names[row.Resource.Name] {
			readers[row.client] = true
		}
	})
	return r.rows(now, func(row *row) bool { return readers[row.client] && row.JoinsGroup() })
}

// clientRows sums up the selected rows of each client.
func (r *Recorder) clientRows(now int64, selected func(*row) bool) (all []uses.Row) {
	var previous *client
	r.each(func(row *row) {
		switch {
		case !selected(row):
		case row.client == previous:
			all[len(all)-1].Add(row.export(now).Totals)
		default:
			all = append(all, uses.Row{Client: row.client.Client, Totals: row.export(now).Totals})
			previous = row.client
		}
	})
	return all
}

// topics sums up the selected rows for each topic other than Kafka's internal ones.
func (r *Recorder) topics(now int64, selected func(*row) bool) (all []uses.Topic) {
	img := r.o.Image()
	places := make(map[kafkaproto.TopicID]int)
	r.mu.Lock()
	for t := range img.Topics() {
		if t.Internal {
			continue
		}
		topic := uses.Topic{Name: t.Name}
		if source := img.TopicByID(t.ViewOf); source != nil {
			topic.ViewOf = source.Name
		}
		if seen, known := r.coverage.topics[t.ID]; known {
			topic.KnownMs = now - seen
		}
		places[t.ID] = len(all)
		all = append(all, topic)
	}
	r.mu.Unlock()

	groups := groupNames{whole: make(map[string]bool), stems: make(map[string]bool)}
	r.each(func(row *row) {
		if !selected(row) {
			return
		}
		groups.add(row.Access)
		if t := img.TopicByID(row.TopicID); t != nil {
			for _, id := range [...]kafkaproto.TopicID{t.ID, t.ViewOf} {
				if at, listed := places[id]; listed {
					all[at].Use(row.lastMs, max(now-row.at, 0))
				}
			}
		}
	})

	jobs := r.jobsByTopic(img, groups)
	for i := range all {
		all[i].Job = jobs[all[i].Name]
	}
	return all
}

func (r *Recorder) jobsByTopic(img *meta.Image, groups groupNames) map[string]string {
	jobs := make(map[string]string)
	for t := range img.Topics() {
		switch {
		case img.Mirrored(t.Name) != nil:
			jobs[t.Name] = "a mirror writes it"
		case groups.mayRestoreFrom(t.Name):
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

// groupNames has the groups that clients have joined. Of those whose names are lost it has the stems, which may be empty.
type groupNames struct{ whole, stems map[string]bool }

func (g groupNames) add(a uses.Access) {
	switch {
	case !a.JoinsGroup():
	case a.Unnamed:
		g.stems[a.Resource.Name] = true
	default:
		g.whole[a.Resource.Name] = true
	}
}

// mayRestoreFrom reports whether a topic may back a state store of one of the groups. A running application neither writes
// nor reads it while the store is unchanged.
func (g groupNames) mayRestoreFrom(topic string) bool {
	rest, found := strings.CutSuffix(topic, "-changelog")
	if !found {
		return false
	}

	for end := range len(rest) {
		isGroup := rest[end] == '-' && g.whole[rest[:end]]
		if isGroup || g.stems[rest[:end]] {
			return true
		}
	}
	return false
}

// limitClients returns at most uses.MaxClients rows. It merges generated client ids before it omits any client.
func limitClients(all []uses.Row) (rows []uses.Row, truncated bool) {
	if len(all) > uses.MaxClients {
		for i := range all {
			all[i].Client = all[i].Stemmed()
		}
		all = uses.Sum(all)
	}
	if len(all) <= uses.MaxClients {
		return all, false
	}

	// Each user's first client outranks any user's second, so that no user can push the others out.
	slices.SortFunc(all, uses.Busiest)
	var rounds [][]uses.Row
	counts := make(map[string]int)
	for _, row := range all {
		n := counts[row.Principal.String()]
		counts[row.Principal.String()]++
		if n == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[n] = append(rounds[n], row)
	}
	return slices.Concat(rounds...)[:uses.MaxClients], true
}
