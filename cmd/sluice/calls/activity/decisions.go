package activity

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

// Kind says what a broker did to a client.
type Kind string

// The kinds of decisions.
const (
	ConnectionRefused Kind = "connection_refused"
	LoginFailed       Kind = "login_failed"
	RequestDenied     Kind = "request_denied"
	RequestRejected   Kind = "request_rejected"
	JoinRejected      Kind = "join_rejected"
	MemberRemoved     Kind = "member_removed"
	ProducerFenced    Kind = "producer_fenced"
	GroupRebalanced   Kind = "group_rebalanced"
	TopicCreated      Kind = "topic_created"
	TopicDeleted      Kind = "topic_deleted"
	TopicMissing      Kind = "topic_missing"
	SettingIgnored    Kind = "setting_ignored"
	ManyProducerIDs   Kind = "many_producer_ids"
	PipelineFull      Kind = "pipeline_full"
	BatchDropped      Kind = "batch_dropped"
	SentToLocalhost   Kind = "sent_to_localhost"
	// HostSentToLocalhost is about the host of the broker's container, which is right if the port is published.
	HostSentToLocalhost Kind = "host_sent_to_localhost"
)

// Title returns the kind in words.
func (k Kind) Title() string { return strings.ReplaceAll(string(k), "_", " ") }

// Routine reports whether the decision is no sign of a fault.
func (k Kind) Routine() bool {
	return k == GroupRebalanced || k == TopicCreated || k == TopicDeleted || k == HostSentToLocalhost
}

const (
	maxDecisions = 500
	// In one interval a decision is logged once, and each kind gains at most maxNewPerKind decisions, of which
	// maxNewPerAddress may be about one address.
	logInterval                     = time.Minute
	maxNewPerKind, maxNewPerAddress = 200, 60
	maxTextBytes                    = 256
)

// Subject is what the repeats of a decision have in common.
type Subject struct {
	Kind Kind `json:"kind"`
	// Code is the name of a Kafka error or a setting, or the cause of a rebalance.
	Code      string `json:"code,omitempty"`
	Principal string `json:"principal,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Address   string `json:"address,omitempty"`
	Request   string `json:"request,omitempty"`
	// Resource has the form of acl.Resource.String.
	Resource string `json:"resource,omitempty"`
}

// Client returns the client as id@address.
func (s Subject) Client() string { return strings.TrimPrefix(s.ClientID+"@"+s.Address, "@") }

// Fields returns the texts that a filter searches.
func (s Subject) Fields() []string {
	return []string{string(s.Kind), s.Kind.Title(), s.Code, s.Principal, s.Client(), s.Resource}
}

// Decision is something that a broker did to a client. Reason and Remedy must not quote records or secrets.
type Decision struct {
	Subject
	Reason  string `json:"reason"`
	Remedy  string `json:"remedy,omitempty"`
	Broker  int32  `json:"broker"`
	Count   int64  `json:"count"`
	FirstMs int64  `json:"first_ms"`
	LastMs  int64  `json:"last_ms"`
}

// Decisions holds the recent decisions of one broker. The zero value is ready and safe for concurrent use.
type Decisions struct {
	mu        sync.Mutex
	all       []*decided
	bySubject map[Subject]*decided
	added     map[Subject]int // in this interval, by kind and by kind and address
	resetAt   time.Duration
	repeats   repeats
}

type decided struct {
	Decision
	last, logAt time.Duration // monotonic
	logged      int64         // Count at the last log line
}

// Add records a decision and copies its texts. If a log line is due, it returns the decision with the number of
// occurrences since the previous line as its Count.
func (l *Decisions) Add(d Decision, c clock.Clock) (line Decision, due bool) {
	for _, text := range []*string{&d.Principal, &d.ClientID, &d.Request, &d.Resource, &d.Reason} {
		*text = clip(*text)
	}
	now, nowMs := c.Steady(), c.Now().UnixMilli()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bySubject[d.Subject] == nil && !l.admit(d.Subject, now) {
		d = Decision{Subject: Subject{Kind: d.Kind}, Reason: "too many different decisions of this kind to list each"}
	}
	e := l.bySubject[d.Subject]
	if e == nil {
		l.makeRoom()
		d.FirstMs = nowMs
		e = &decided{Decision: d, logAt: now}
		l.all, l.bySubject[d.Subject] = append(l.all, e), e
	}
	e.Reason, e.Remedy, e.LastMs, e.last = d.Reason, d.Remedy, nowMs, now
	if e.Count++; now < e.logAt {
		return Decision{}, false
	}
	line = e.Decision
	line.Count, e.logged, e.logAt = e.Count-e.logged, e.Count, now+logInterval
	return line, true
}

func (l *Decisions) admit(s Subject, now time.Duration) bool {
	if l.added == nil || now >= l.resetAt {
		l.added, l.resetAt = make(map[Subject]int), now+logInterval
	}
	kind, address := Subject{Kind: s.Kind}, Subject{Kind: s.Kind, Address: "@" + s.Address}
	if l.added[kind] >= maxNewPerKind || l.added[address] >= maxNewPerAddress {
		return false
	}
	l.added[kind]++
	l.added[address]++
	return true
}

// makeRoom drops the oldest decision of the most frequent kind, so that a flood of one kind cannot displace the others.
func (l *Decisions) makeRoom() {
	if l.bySubject == nil {
		l.bySubject = make(map[Subject]*decided)
	}
	if len(l.all) < maxDecisions {
		return
	}
	counts, victim := make(map[Kind]int), 0
	for _, e := range l.all {
		counts[e.Kind]++
	}
	for i, e := range l.all {
		if v := l.all[victim]; counts[e.Kind] > counts[v.Kind] || counts[e.Kind] == counts[v.Kind] && e.last < v.last {
			victim = i
		}
	}
	delete(l.bySubject, l.all[victim].Subject)
	l.all = slices.Delete(l.all, victim, victim+1)
}

// Visible returns the decisions that a user may see: none without Describe on the cluster, and none about a resource
// that the user may not describe.
func (l *Decisions) Visible(broker int32, mayDescribe func(acl.Resource) bool) []Decision {
	if !mayDescribe(acl.Cluster()) {
		return nil
	}
	l.mu.Lock()
	all := make([]Decision, len(l.all))
	for i, e := range l.all {
		all[i] = e.Decision
	}
	l.mu.Unlock()
	visible := all[:0]
	for _, d := range all {
		d.Broker = broker
		kind, name, _ := strings.Cut(d.Resource, ":")
		types := []acl.ResourceType{acl.TypeTopic, acl.TypeGroup, acl.TypeTransactionalID}
		if i := slices.IndexFunc(types, func(t acl.ResourceType) bool { return t.String() == kind }); i < 0 {
			d.Resource = kind // The names of subjects, schemas and tokens need other permissions.
		} else if !mayDescribe(acl.Resource{Type: types[i], Name: name}) {
			continue
		}
		visible = append(visible, d)
	}
	return visible
}

// clip returns a copy of a client's text of bounded length.
func clip(text string) string {
	if len(text) > maxTextBytes {
		return strings.ToValidUTF8(text[:maxTextBytes], "") + "..."
	}
	return strings.Clone(text)
}
