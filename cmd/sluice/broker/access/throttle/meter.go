package throttle

import (
	"maps"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/sluicelog/sluice/controller/quota"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	maxBuckets    = 50_000
	maxKeyBytes   = 128
	idleExpiry    = time.Hour
	sweepInterval = 10 * time.Second
)

// Windows determines the burst of a quota: a client can save up Count windows of unused quota.
type Windows struct {
	Count int64
	Size  time.Duration
}

// Options are the dependencies of a Meter.
type Options struct {
	Clock clock.Clock
	// Rules returns the current quotas.
	Rules                    func() quota.Store
	Windows, MutationWindows Windows
}

// Meter holds the buckets of a broker. It is safe for concurrent use.
type Meter struct {
	o Options

	mu      sync.Mutex
	buckets map[key]*bucket // by tenant
	usage   map[key]*Usage  // by rule, so that clients cannot add metric series
	turns   map[turnsKey]*turns
	swept   time.Duration
}

type key struct {
	kind   quota.Kind
	entity quota.Entity
}

// Usage sums all clients of one quota. Amounts are bytes, seconds, partitions or connections.
type Usage struct {
	Kind      quota.Kind
	Entity    quota.Entity
	PerSecond float64
	Charged   float64
	Throttled time.Duration
}

// New returns a meter without buckets.
func New(o Options) *Meter {
	return &Meter{o: o, buckets: map[key]*bucket{}, usage: map[key]*Usage{}, turns: map[turnsKey]*turns{}}
}

// Usage returns the totals of the existing quotas that clients have used, in no particular order.
func (m *Meter) Usage() []Usage {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.refreshUsage()
	all := make([]Usage, 0, len(m.usage))
	for _, u := range m.usage {
		all = append(all, *u)
	}
	return all
}

func (m *Meter) refreshUsage() {
	rules := m.o.Rules()
	for k, u := range m.usage {
		if rule := rules.Quota(k.entity); rule == nil || rule.Limits[k.kind] == 0 {
			delete(m.usage, k)
		} else {
			u.PerSecond = perSecond(k.kind, rule)
		}
	}
}

func (m *Meter) usageOf(kind quota.Kind, rule *quota.Rule) *Usage {
	k := key{kind, rule.Entity}
	u := m.usage[k]
	if u == nil {
		u = &Usage{Kind: kind, Entity: rule.Entity}
		m.usage[k] = u
	}
	return u
}

func perSecond(kind quota.Kind, rule *quota.Rule) float64 {
	limit := min(rule.Limits[kind], math.MaxInt64) // keeps the burst finite
	if kind == quota.RequestTime {
		return limit / 100
	}
	return limit
}

// bucketOf returns the bucket that a client uses under a rule. While the table is full, new clients of a default rule
// share one bucket, so that varying the client id neither exhausts memory nor evades the quota.
func (m *Meter) bucketOf(kind quota.Kind, rule *quota.Rule, client quota.Entity, now time.Duration) *bucket {
	e := rule.Entity
	k := key{kind, quota.Entity{User: tenant(e.User, client.User), ClientID: tenant(e.ClientID, client.ClientID), IP: tenant(e.IP, client.IP)}}
	b := m.buckets[k]
	if b == nil {
		if m.sweep(now); len(m.buckets) >= maxBuckets {
			k.entity = e
			b = m.buckets[k]
		}
	}
	windows := m.o.Windows
	if kind == quota.Mutations {
		windows = m.o.MutationWindows
	}
	rate := perSecond(kind, rule)
	burst := rate * windows.Size.Seconds() * float64(windows.Count)
	if b == nil {
		b = &bucket{tokens: burst, at: now}
		if kind == quota.Produce || kind == quota.Fetch {
			b.tokens = rate * windows.Size.Seconds() // so that a byte rate holds from the start
		}
		m.buckets[k] = b
	}
	b.rate, b.burst = rate, burst
	return b
}

// tenant replaces a default by the client's name, because each name has the default quota to itself.
func tenant(rule, client quota.Name) quota.Name {
	switch {
	case !rule.Default || client.Text == "":
		return rule
	case len(client.Text) > maxKeyBytes:
		return quota.Name{Text: client.Text[:maxKeyBytes] + strconv.FormatUint(xxhash.Sum64String(client.Text), 16)}
	}
	return client
}

// sweep removes the idle buckets, and in a full table all that have no debt.
func (m *Meter) sweep(now time.Duration) {
	if now-m.swept < sweepInterval {
		return
	}
	m.swept = now
	full := len(m.buckets) >= maxBuckets
	maps.DeleteFunc(m.buckets, func(_ key, b *bucket) bool { return now-b.at > idleExpiry || full && b.balance(now) >= 0 })
	m.refreshUsage()
}
