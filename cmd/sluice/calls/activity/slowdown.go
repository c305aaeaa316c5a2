package activity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

const (
	// slowdownWindow is the least time over which writes count as slowed, if writers have waited for a quarter of it.
	slowdownWindow = 8 * time.Second
	// maxHeavyKeys bounds the clients and the topics of a period, and namedHeavy those that are reported.
	maxHeavyKeys, namedHeavy = 1024, 3
	// maxClientID is how much of a client id is kept.
	maxClientID = 128
)

// The causes of a Slowdown.
const (
	ByDisk        = "disk"
	ByReplication = "replication"
	ByCatchUp     = "catch_up"
	ByCPULimit    = "cpu_limit"
)

// SlowedTimes is for how long some writer has waited for admission since a broker's start, by the cause.
type SlowedTimes struct{ Disk, Replication, CatchUp time.Duration }

// Slowdown says that a broker accepts writes more slowly than they are offered.
type Slowdown struct {
	Cause string `json:"cause"`
	// Percent is the part of the time in which some writer has waited.
	Percent int `json:"percent"`
	Writers
}

// Writers names the clients that a diagnosis is about.
type Writers struct {
	// Clients and Topics are those with the most bytes, the heaviest first.
	Clients []HeavyClient `json:"clients"`
	Topics  []string      `json:"topics"`

	// mainTopics has the topic to which each of Clients writes most. Topics includes these.
	mainTopics map[HeavyClient]string
}

// Restrict removes the topics that a user may not describe, and the clients that mainly write to them.
func (s *Writers) Restrict(mayDescribe func(topic string) bool) {
	s.Topics = slices.DeleteFunc(s.Topics, func(topic string) bool { return !mayDescribe(topic) })
	s.Clients = slices.DeleteFunc(s.Clients, func(c HeavyClient) bool { return !mayDescribe(s.mainTopics[c]) })
}

// Text returns the cause with the heaviest client and topic, or "" for nil.
func (s *Slowdown) Text() string {
	if s == nil {
		return ""
	}

	text := s.Cause
	if len(s.Clients) > 0 {
		text += ", " + s.Clients[0].String()
	}
	if len(s.Topics) > 0 {
		text += ", topic " + wording.Escape(s.Topics[0])
	}
	return text
}

// HeavyClient is all connections that have the same names, or a mirror.
type HeavyClient struct {
	Principal string `json:"principal"`
	ClientID  string `json:"client_id"`
	Address   string `json:"address"`
	Mirror    string `json:"mirror,omitempty"`
}

// String escapes control characters.
func (c HeavyClient) String() string {
	if c.Mirror != "" {
		return wording.Escape("mirror " + c.Mirror)
	}
	return wording.Escape(fmt.Sprintf("client %q of %s at %s", c.ClientID, c.Principal, c.Address))
}

// slowdownBetween returns nil unless writes were slowed between two samples.
func slowdownBetween(before, now WriteSample) *Slowdown {
	disk := now.Slowed.Disk - before.Slowed.Disk
	replication := now.Slowed.Replication - before.Slowed.Replication
	catchUp := now.Slowed.CatchUp - before.Slowed.CatchUp
	total := disk + replication + catchUp
	period := max(now.At-before.At, slowdownWindow)
	if 4*total < period {
		return nil
	}

	s := &Slowdown{Cause: ByDisk, Percent: int(min(100*total/period, 100))}
	switch {
	case 5*catchUp > period: // The pauses take less than a third of the time.
		s.Cause = ByCatchUp
	case replication > disk:
		s.Cause = ByReplication
	}
	return s
}

// HeavyWriters finds the clients and topics with the most bytes in the last one or two periods. Any goroutine may use it.
type HeavyWriters struct {
	mu      sync.Mutex
	since   time.Duration
	clients tally[HeavyClient]
	topics  tally[string]
	flows   tally[flow]
}

// flow is what one client writes to one topic.
type flow struct {
	client HeavyClient
	topic  string
}

// tally holds the bytes of the current period, and those of the one before.
type tally[K comparable] struct{ current, previous map[K]int64 }

func (t *tally[K]) add(key K, bytes int64) {
	if t.current == nil {
		t.current = make(map[K]int64)
	}
	if _, known := t.current[key]; known || len(t.current) < maxHeavyKeys {
		t.current[key] += bytes
	}
}

func (t *tally[K]) rotate() { *t = tally[K]{previous: t.current} }

// ranked returns the keys with the heaviest first, and their bytes.
func (t *tally[K]) ranked() (keys []K, sums map[K]int64) {
	sums = make(map[K]int64)
	maps.Copy(sums, t.previous)
	for key, bytes := range t.current {
		sums[key] += bytes
	}
	return slices.SortedFunc(maps.Keys(sums), func(a, b K) int { return cmp.Compare(sums[b], sums[a]) }), sums
}

func (t *tally[K]) heaviest() []K {
	keys, sums := t.ranked()
	keys = keys[:min(len(keys), namedHeavy)]
	if len(keys) == 0 {
		return nil
	}

	most := sums[keys[0]]
	return slices.DeleteFunc(keys, func(key K) bool { return sums[key] < most/10 }) // A bystander is not to blame.
}

// Add counts bytes at a time on the monotonic clock.
func (h *HeavyWriters) Add(now time.Duration, client HeavyClient, topic string, bytes int64) {
	if len(client.ClientID) > maxClientID {
		client.ClientID = string([]byte(client.ClientID[:maxClientID]))
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire(now)
	h.clients.add(client, bytes)
	h.topics.add(topic, bytes)
	h.flows.add(flow{client, topic}, bytes)
}

// Name sets the clients and topics.
func (h *HeavyWriters) Name(now time.Duration, s *Writers) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire(now)
	s.Clients = h.clients.heaviest()
	s.Topics = h.topics.heaviest()

	s.mainTopics = make(map[HeavyClient]string)
	flows, _ := h.flows.ranked()
	for _, f := range flows {
		if s.mainTopics[f.client] != "" || !slices.Contains(s.Clients, f.client) {
			continue
		}

		s.mainTopics[f.client] = f.topic
		if !slices.Contains(s.Topics, f.topic) {
			s.Topics = append(s.Topics, f.topic)
		}
	}

	// A full tally may lack a client's flows, and then nobody can tell who may see that client.
	s.Clients = slices.DeleteFunc(s.Clients, func(c HeavyClient) bool { return s.mainTopics[c] == "" })
}

func (h *HeavyWriters) expire(now time.Duration) {
	const period = 2 * slowdownWindow
	for range min((now-h.since).Abs()/period, 2) {
		h.clients.rotate()
		h.topics.rotate()
		h.flows.rotate()
		h.since = now
	}
}
