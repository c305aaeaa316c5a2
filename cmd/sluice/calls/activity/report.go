package activity

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/acl"
)

// Method is the peer call that returns a Report for a Query.
const Method uint16 = 0x540

const (
	// Interval is the length of a slot.
	Interval = 5 * time.Second
	// Slots is the number of samples in a full series.
	Slots = 180
	// MaxRows limits the connections, and the queue partitions, that one broker reports.
	MaxRows = 5000
	// MaxInFlight limits the in-flight records that one broker reports and that the console lists.
	MaxInFlight = 500
	// MaxSilent limits the silent members that a coordinator reports of a group.
	MaxSilent = 100
	// Unknown marks a slot without a sample.
	Unknown = -1
	// Jump in a series of Consumed marks a slot in which a group's offsets went back, or its partitions changed.
	// Offsets that stand still have no sample.
	Jump = 0
)

// Slot is a number of intervals since 1970.
type Slot int64

// SlotAt returns the slot that contains a time.
func SlotAt(t time.Time) Slot { return Slot(t.UnixMilli() / Interval.Milliseconds()) }

// LastSlot returns the last slot that every broker has had time to sample.
func LastSlot(now time.Time) Slot { return SlotAt(now.Add(-time.Second)) }

// Time returns the start of the slot.
func (s Slot) Time() time.Time { return time.UnixMilli(int64(s) * Interval.Milliseconds()) }

// Metric names what a series measures.
type Metric string

// Lag is in records. The other metrics are rates per second.
const (
	BytesIn   Metric = "bytes_in"
	BytesOut  Metric = "bytes_out"
	RecordsIn Metric = "records_in"
	Lag       Metric = "lag"
	Consumed  Metric = "consumed" // how fast a group's committed offsets advance
)

// Key identifies a series. A rate without a topic is the total of all topics.
type Key struct {
	Metric Metric `json:"metric"`
	Topic  string `json:"topic,omitempty"`
	Group  string `json:"group,omitempty"`
}

// Series has one value for each slot, oldest first.
type Series struct {
	Key
	Values []float32 `json:"values"`
}

// Query selects the rates of Topics and the lag and queue state of Groups, or all series. Totals are always included.
type Query struct {
	Until       Slot     `json:"until"`
	Slots       int      `json:"slots"`
	All         bool     `json:"all,omitempty"`
	Topics      []string `json:"topics,omitempty"`
	Groups      []string `json:"groups,omitempty"`
	Connections bool     `json:"connections,omitempty"`
	// InFlightTopics selects the in-flight records of the first of Groups.
	InFlightTopics []string `json:"in_flight_topics,omitempty"`
	// Progress selects the consumed rates of Groups, and the commits, stalls and rebalances of the first.
	Progress bool `json:"progress,omitempty"`
	// Principal selects its logins, those that the console displays under its name, and those of the most similar name.
	Principal string `json:"principal,omitempty"`
}

// Report is the response of one broker, or of several after Add.
type Report struct {
	Series      []Series         `json:"series,omitempty"`
	Queues      []QueuePartition `json:"queues,omitempty"`
	Connections []Connection     `json:"connections,omitempty"`
	InFlight    []InFlightRecord `json:"in_flight,omitempty"`
	// Truncated means that a limit has left something out.
	Truncated bool `json:"truncated,omitempty"`
	// Missing lists the brokers that did not respond.
	Missing []int32 `json:"-"`
	// Coverage is set by the broker that has added up the reports.
	Coverage Coverage `json:"coverage,omitzero"`
	// Commits are those that Query.Progress selects.
	Commits []Commit `json:"commits,omitempty"`
	// Stalls are those that Query.Progress selects.
	Stalls []Stall `json:"stalls,omitempty"`
	// Rebalances are those that Query.Progress selects, by group.
	Rebalances map[string][]Rebalance `json:"rebalances,omitempty"`
	// Deadlines are those that Query.Progress selects.
	Deadlines []Deadlines `json:"deadlines,omitempty"`
	// Logins are those that Query.Principal selects.
	Logins []Login `json:"logins,omitempty"`
	// Throttles and GroupClients are those that Query.Progress selects; see KeepGroupThrottles.
	Throttles    []Throttle `json:"throttles,omitempty"`
	GroupClients []Client   `json:"group_clients,omitempty"`
}

// Login counts the open connections and console sessions of a principal on one broker.
type Login struct {
	Principal   string `json:"principal"`
	Connections int    `json:"connections,omitempty"`
	Sessions    int    `json:"sessions,omitempty"`
	// Displayed is true if the console shows a session of this principal under the name that was asked for.
	Displayed bool `json:"displayed,omitempty"`
}

// Deadlines is what a group will lose if nothing changes.
type Deadlines struct {
	Group           string         `json:"group"`
	OffsetsExpireMs int64          `json:"offsets_expire_ms,omitempty"`
	Silent          []SilentMember `json:"silent,omitempty"`
	// Losses are the warnings that retention will delete unread records. Each names the partitions of one topic.
	Losses []health.Problem `json:"losses,omitempty"`
}

// SilentMember is a member that has sent no heartbeat for SilentMs, of a session timeout of TimeoutMs.
type SilentMember struct {
	ID        string `json:"id"`
	ClientID  string `json:"client_id"`
	Host      string `json:"host"`
	SilentMs  int64  `json:"silent_ms"`
	TimeoutMs int64  `json:"session_timeout_ms"`
	// WaitMs is how much longer the group waits at most. Brokers of 0.12 omit it.
	WaitMs int64 `json:"wait_ms,omitempty"`
	// Unused marks a member id with which no member has joined.
	Unused bool `json:"unused,omitempty"`
}

// Stall is a partition in which a group has had lag and the same committed offset for the last Slots slots.
type Stall struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Slots     int    `json:"slots"`
}

// Commit is the time of a group's last offset commit in a topic.
type Commit struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
	AtMs  int64  `json:"at_ms"`
}

// QueuePartition is the state of a share partition on its leader.
type QueuePartition struct {
	Group        string `json:"group"`
	Topic        string `json:"topic"`
	Partition    int32  `json:"partition"`
	InFlight     int64  `json:"in_flight"`
	Redeliveries int64  `json:"redeliveries"`
	DeadLetters  int64  `json:"dead_letters"`
	OldestMs     int64  `json:"oldest_ms"`
	// CountedMs is the time that Redeliveries and DeadLetters cover. It is 0 below feature level 14.
	CountedMs int64 `json:"counted_ms,omitempty"`
}

// InFlightRecord is a record that a member of a share group has acquired and not yet acknowledged.
type InFlightRecord struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	Deliveries  int16  `json:"deliveries"`
	Member      string `json:"member"`
	ExpiresInMs int64  `json:"expires_in_ms"`
}

// Connection is a client's connection to a Kafka listener.
type Connection struct {
	Broker      int32  `json:"broker"`
	Listener    string `json:"listener"`
	Address     string `json:"address"`
	Principal   string `json:"principal"`
	ClientID    string `json:"client_id"`
	Software    string `json:"software"`
	LastAPI     string `json:"last_api"`
	Requests    int64  `json:"requests"`
	ThrottledMs int64  `json:"throttled_ms"`
}

// Add includes the report of another broker.
func (r *Report) Add(other Report) {
	r.Series = append(r.Series, other.Series...)
	r.Queues = append(r.Queues, other.Queues...)
	r.Connections = append(r.Connections, other.Connections...)
	r.InFlight = append(r.InFlight, other.InFlight...)
	r.Commits = append(r.Commits, other.Commits...)
	r.Stalls = append(r.Stalls, other.Stalls...)
	r.Deadlines = append(r.Deadlines, other.Deadlines...)
	r.Logins = append(r.Logins, other.Logins...)
	r.Throttles = append(r.Throttles, other.Throttles...)
	r.GroupClients = append(r.GroupClients, other.GroupClients...)
	for group, more := range other.Rebalances {
		r.AddRebalances(group, more)
	}
	r.Missing = append(r.Missing, other.Missing...)
	r.Truncated = r.Truncated || other.Truncated
}

// AddRebalances includes the rebalances that one broker has seen. It keeps the last ones, newest first.
func (r *Report) AddRebalances(group string, more []Rebalance) {
	if len(more) == 0 {
		return
	}
	if r.Rebalances == nil {
		r.Rebalances = make(map[string][]Rebalance)
	}
	all := slices.Concat(r.Rebalances[group], more)
	slices.SortStableFunc(all, func(a, b Rebalance) int { return cmp.Compare(b.AtMs, a.AtMs) })
	r.Rebalances[group] = all[:min(len(all), MaxRebalances)]
}

// Restrict removes the series, queues, commits, stalls, rebalances, deadlines and throttles of what a user may not describe.
func (r *Report) Restrict(mayDescribe func(acl.Resource) bool) {
	maps.DeleteFunc(r.Rebalances, func(group string, _ []Rebalance) bool { return !mayDescribe(acl.Group(group)) })
	r.Deadlines = slices.DeleteFunc(r.Deadlines, func(d Deadlines) bool { return !mayDescribe(acl.Group(d.Group)) })
	for i, d := range r.Deadlines {
		r.Deadlines[i].Losses = slices.DeleteFunc(d.Losses, func(p health.Problem) bool {
			return slices.ContainsFunc(p.Topics, func(name string) bool { return !mayDescribe(acl.Topic(health.TopicOf(name))) })
		})
	}
	cluster := mayDescribe(acl.Cluster())
	r.Throttles = slices.DeleteFunc(r.Throttles, func(t Throttle) bool { return !mayDescribe(acl.Group(t.Group)) })
	for i, t := range r.Throttles {
		if !cluster {
			r.Throttles[i] = Throttle{Group: t.Group, Client: Client{ClientID: t.ClientID, Host: t.Host}, Quota: t.Quota}
		}
	}
	r.Series = slices.DeleteFunc(r.Series, func(s Series) bool {
		return s.Topic != "" && !mayDescribe(acl.Topic(s.Topic)) || (s.Metric == Lag || s.Metric == Consumed) &&
			!mayDescribe(acl.Group(s.Group))
	})
	for _, s := range r.Series {
		for i := 0; s.Topic == "" && !cluster && i < len(s.Values); i++ {
			s.Values[i] = min(s.Values[i], 0) // The totals still tell which slots were sampled.
		}
	}
	r.Queues = slices.DeleteFunc(r.Queues, func(p QueuePartition) bool {
		return !mayDescribe(acl.Topic(p.Topic)) || !mayDescribe(acl.Group(p.Group))
	})
	r.Commits = slices.DeleteFunc(r.Commits, func(c Commit) bool {
		return !mayDescribe(acl.Topic(c.Topic)) || !mayDescribe(acl.Group(c.Group))
	})
	r.Stalls = slices.DeleteFunc(r.Stalls, func(s Stall) bool {
		return !mayDescribe(acl.Topic(s.Topic)) || !mayDescribe(acl.Group(s.Group))
	})
}

// Rate returns a metric of a topic, or of all topics for "". A topic without a series had no traffic. It omits the slots
// that lack a broker.
func (r *Report) Rate(metric Metric, topic string) []float32 {
	values := r.sum(func(k Key) bool { return k == Key{Metric: metric, Topic: topic} })
	total := r.sum(func(k Key) bool { return k == Key{Metric: metric} })
	for i := range total {
		if total[i] = min(total[i], 0); i < len(values) {
			total[i] = max(total[i], values[i])
		}
	}
	return r.Coverage.Only(total)
}

// GroupLag returns the lag of a group over all of its topics.
func (r *Report) GroupLag(group string) []float32 {
	return r.sum(func(k Key) bool { return k.Metric == Lag && k.Group == group })
}

// GroupConsumed returns the rate of a group over all of its topics. In a slot without a sample it has not advanced.
func (r *Report) GroupConsumed(group string) []float32 {
	return r.sum(func(k Key) bool { return k.Metric == Consumed && k.Group == group })
}

// Jumped reports whether a group's lag has changed in a slot for another reason than traffic, such as a reset of its offsets.
func (r *Report) Jumped(group string, slot int) bool {
	return slices.ContainsFunc(r.Series, func(s Series) bool {
		return s.Metric == Consumed && s.Group == group && slot < len(s.Values) && s.Values[slot] == Jump
	})
}

// Produced returns the records per second of some topics. In a slot without a sample they had no traffic.
func (r *Report) Produced(topics []string) []float32 {
	return r.sum(func(k Key) bool { return k.Metric == RecordsIn && slices.Contains(topics, k.Topic) })
}

// LastCommit returns the time of a group's last commit, or zero.
func (r *Report) LastCommit(group string) (ms int64) {
	for _, c := range r.Commits {
		if c.Group == group {
			ms = max(ms, c.AtMs)
		}
	}
	return ms
}

func (r *Report) sum(match func(Key) bool) (sum []float32) {
	for _, s := range r.Series {
		if !match(s.Key) {
			continue
		}
		for i, v := range s.Values {
			if i == len(sum) {
				sum = append(sum, v)
			} else if v != Unknown {
				sum[i] = max(sum[i], 0) + v
			}
		}
	}
	return sum
}
