package uses

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// MaxClients bounds the rows of a broker's response to a query for ByClient.
const MaxClients = 5000

// View selects the form of a Report.
type View string

// The views.
const (
	// ByAccess has a row for each client and access.
	ByAccess View = ""
	// ByClient has one row for each client, without an access. It includes the clients that only list topics or groups.
	ByClient View = "clients"
	// ByRecords is ByAccess for the records of the present topics.
	ByRecords View = "records"
	// ByTopic has Topics and no rows.
	ByTopic View = "topics"
)

// Query selects rows.
type Query struct {
	View View `json:"view,omitempty"`
	// Topic, if set, selects the access to the records of the topic that has this name now, and of its views.
	Topic string `json:"topic,omitempty"`
	// WithinMs, if set, omits the rows that have been idle for longer.
	WithinMs int64 `json:"within_ms,omitempty"`
}

// Report is the response of one broker.
type Report struct {
	// Off is true if the broker keeps no history.
	Off bool `json:"off,omitempty"`
	// Brokers lists all registered brokers, including those that are down.
	Brokers []kafkaproto.NodeID `json:"brokers,omitempty"`
	// WatchedMs is the running time since the last gap that is not harmless, up to Retention.
	WatchedMs int64 `json:"watched_ms"`
	Gaps      []Gap `json:"gaps,omitempty"`
	// Hidden is true if rows are omitted, because the caller may not describe their resources.
	Hidden bool `json:"hidden,omitempty"`
	// GroupsHidden is true if HideGroups has removed any.
	GroupsHidden bool `json:"groups_hidden,omitempty"`
	// Policy is nil without an authorizer. It has only the super users that have rows.
	Policy *acl.Policy `json:"policy,omitempty"`
	// Truncated is true if there are more than MaxClients.
	Truncated bool    `json:"truncated,omitempty"`
	Topics    []Topic `json:"topics,omitempty"`
	Rows      []Row   `json:"-"`
}

// Topic is the last use of a topic's records. Reading a view is also a use of its source.
type Topic struct {
	Name string `json:"name"`
	// KnownMs is the running time since the broker first saw the topic.
	KnownMs int64 `json:"known_ms"`
	// LastMs is 0 if there was no use. IdleMs is then meaningless.
	LastMs int64 `json:"last_ms,omitempty"`
	IdleMs int64 `json:"idle_ms,omitempty"`
	// Job says which work depends on the topic without leaving a row, if any.
	Job string `json:"job,omitempty"`
}

// Use includes a use.
func (t *Topic) Use(lastMs, idleMs int64) {
	if lastMs != 0 && (t.LastMs == 0 || idleMs < t.IdleMs) {
		t.LastMs = lastMs
		t.IdleMs = idleMs
	}
}

// Report answers the query of a caller who may describe the cluster.
func (r *Recorder) Report(q Query, mayDescribe func(acl.Resource) bool) Report {
	if r == nil {
		return Report{Off: true}
	}
	now := r.follow()
	report := Report{Rows: r.rows(now, r.selection(q, now))}

	r.mu.Lock()
	report.Brokers = slices.Sorted(maps.Keys(r.coverage.directories))
	report.WatchedMs = r.coverage.watched(now)
	report.Gaps = slices.Clone(r.coverage.gaps)
	r.mu.Unlock()

	switch q.View {
	case ByTopic:
		report.Topics = slices.DeleteFunc(r.topics(report.Rows, now), func(t Topic) bool { return !mayDescribe(acl.Topic(t.Name)) })
		report.Rows = nil
	case ByClient:
		report.sumByClient()
	default:
		all := len(report.Rows)
		report.Rows = slices.DeleteFunc(report.Rows, func(row Row) bool { return !row.Unnamed && !mayDescribe(row.Resource) })
		report.Hidden = len(report.Rows) < all
	}
	if q.Topic != "" && !mayDescribe(acl.Topic(q.Topic)) { // Not even Hidden may show that the topic exists.
		report.Rows = nil
		report.Hidden = true
	}
	return report
}

// HideGroups removes the groups that the users of the rows are members of.
func (r *Report) HideGroups() {
	for i := range r.Rows {
		if p := &r.Rows[i].Principal; !p.Groups().IsZero() {
			*p = p.WithGroups(acl.Groups{})
			r.GroupsHidden = true
		}
	}
}

func (r *Recorder) selection(q Query, now int64) func(*row) bool {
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
		case q.View == ByTopic && row.joinsGroup():
			return true
		case q.View == ByTopic || q.View == ByRecords:
			return row.Records() && img.TopicByID(row.TopicID) != nil
		}
		return q.View == ByClient || row.Operation != 0
	}
}

// rows returns the selected rows. Those of a client are adjacent.
func (r *Recorder) rows(now int64, selected func(*row) bool) (all []Row) {
	count := 0
	r.each(func(row *row) {
		if selected(row) {
			count++
		}
	})

	all = make([]Row, 0, count)
	rateMs := max(min(now, rateSlotMs+now%rateSlotMs), 1000)
	r.each(func(row *row) {
		if selected(row) {
			recent := row.recentAt(now)
			all = append(all, Row{Client: row.client.Client, Access: row.Access, Totals: Totals{
				FirstMs: row.firstMs, LastMs: row.lastMs, IdleMs: max(now-row.at, 0),
				Bytes: row.bytes, BytesPerSec: (recent[0] + recent[1]) * 1000 / rateMs,
			}})
		}
	})
	return all
}

// topics sums up rows for each topic other than Kafka's internal ones.
func (r *Recorder) topics(rows []Row, now int64) (all []Topic) {
	img, places := r.o.Image(), make(map[kafkaproto.TopicID]int)
	jobs := r.jobsByTopic(img, rows)
	r.mu.Lock()
	for t := range img.Topics() {
		if t.Internal {
			continue
		}
		topic := Topic{Name: t.Name, Job: jobs[t.Name]}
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

func (r *Recorder) jobsByTopic(img *meta.Image, rows []Row) map[string]string {
	groups := make(map[string]bool)
	for i := range rows {
		if rows[i].joinsGroup() {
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

func (r *Report) sumByClient() {
	for i := range r.Rows {
		r.Rows[i].Access = Access{}
	}
	r.Rows = Sum(r.Rows)
	if len(r.Rows) <= MaxClients {
		return
	}

	// Each user's first client outranks any user's second, so that no user can push the others out.
	slices.SortFunc(r.Rows, Busiest)
	var rounds [][]Row
	counts := make(map[string]int)
	for _, row := range r.Rows {
		n := counts[row.Principal.String()]
		counts[row.Principal.String()]++
		if n == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[n] = append(rounds[n], row)
	}
	r.Rows = slices.Concat(rounds...)[:MaxClients]
	r.Truncated = true
}

// Busiest orders rows by their rate, and then the most recent first.
func Busiest(a, b Row) int {
	return cmp.Or(cmp.Compare(b.BytesPerSec, a.BytesPerSec), cmp.Compare(a.IdleMs, b.IdleMs))
}
