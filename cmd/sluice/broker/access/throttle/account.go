package throttle

import (
	"math"
	"time"

	"github.com/sluicelog/sluice/controller/quota"
)

// Account is a client with the quotas that applied when its request arrived. Its methods ignore a kind without a quota.
type Account struct {
	meter  *Meter
	client quota.Entity
	rules  quota.Applied
}

// Account resolves the quotas of a client and reports whether it has any.
func (m *Meter) Account(client quota.Entity) (Account, bool) {
	rules := quota.Resolve(m.o.Rules(), client)
	return Account{m, client, rules}, rules != quota.Applied{}
}

// Has reports whether the client has a quota of this kind.
func (a *Account) Has(kind quota.Kind) bool { return a.rules[kind] != nil }

// Rule returns the rule of a kind, or nil.
func (a *Account) Rule(kind quota.Kind) *quota.Rule { return a.rules[kind] }

// FetchBytes returns the size to which a fetch is reduced, which keeps each wait near one window.
func (a *Account) FetchBytes() int32 {
	if !a.Has(quota.Fetch) {
		return math.MaxInt32
	}
	return int32(min(a.rules[quota.Fetch].Limits[quota.Fetch]*a.meter.o.Windows.Size.Seconds(), math.MaxInt32))
}

// Charge adds an amount to the client's usage and returns how long the client must wait. A negative amount is a refund.
func (a *Account) Charge(kind quota.Kind, amount float64) time.Duration {
	delay, _ := a.TryCharge(kind, amount, maxDelay)
	return delay
}

// Delay returns how long the client must wait.
func (a *Account) Delay(kind quota.Kind) time.Duration { return a.Charge(kind, 0) }

// TryCharge is Charge, but fails without charging if the client already has to wait longer than tolerance.
func (a *Account) TryCharge(kind quota.Kind, amount float64, tolerance time.Duration) (delay time.Duration, ok bool) {
	m, rule := a.meter, a.rules[kind]
	if rule == nil {
		return 0, true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Steady()
	b := m.bucketOf(kind, rule, a.client, now)
	if b.take(now, 0); b.delay() > tolerance {
		return b.delay(), false
	}
	b.take(now, amount)
	if amount > 0 {
		m.usageOf(kind, rule).Charged += amount
	}
	if kind == quota.RequestTime { // A pause of the broker counts as request time, and must not lock the client out.
		b.tokens = max(b.tokens, -b.burst)
		return min(b.delay(), m.o.Windows.Size), true
	}
	return b.delay(), true
}

// Throttled adds a wait that was imposed on the client to the metrics.
func (a *Account) Throttled(kind quota.Kind, delay time.Duration) {
	if delay > 0 && a.Has(kind) {
		a.meter.mu.Lock()
		defer a.meter.mu.Unlock()
		a.meter.usageOf(kind, a.rules[kind]).Throttled += delay
	}
}
