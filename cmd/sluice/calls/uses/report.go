package uses

import (
	"cmp"

	"github.com/sluicelog/sluice/controller/acl"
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
	// Listings adds the rows of TopicListing to ByAccess.
	Listings bool `json:"listings,omitempty"`
	// Groups, with Topic, adds the rows for the groups of the topic's readers.
	Groups bool `json:"groups,omitempty"`
}

// OwnerPermission returns the permission with which the owner of a topic may ask for its clients. The result is false for
// a query that is not limited to those.
func (q Query) OwnerPermission() (acl.Operation, acl.Resource, bool) {
	return acl.Alter, acl.Topic(q.Topic), q.Topic != "" && (q.View == ByAccess || q.View == ByRecords)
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
	// TopicsHidden is true if Topics omits any that the caller may not describe.
	TopicsHidden bool `json:"topics_hidden,omitempty"`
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
	// ViewOf is the source of a view.
	ViewOf string `json:"view_of,omitempty"`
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

// Gap is a time that a broker's history does not cover.
type Gap struct {
	// FromMs is 0 if the history knows nothing before ToMs.
	FromMs int64  `json:"from_ms,omitempty"`
	ToMs   int64  `json:"to_ms"`
	Cause  string `json:"cause"`
	// Harmless is true if the broker is known to have served no client meanwhile.
	Harmless bool `json:"harmless,omitempty"`
	// BeforeMs is the running time that the history covers between the previous gap and this one, of those that are not
	// harmless. It is 0 if that is unknown, or if the gap has cost earlier rows.
	BeforeMs int64 `json:"before_ms,omitempty"`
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

// Busiest orders rows by their rate, and then the most recent first.
func Busiest(a, b Row) int {
	return cmp.Or(cmp.Compare(b.BytesPerSec, a.BytesPerSec), cmp.Compare(a.IdleMs, b.IdleMs))
}
