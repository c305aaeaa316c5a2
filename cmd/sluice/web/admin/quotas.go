package admin

import (
	"cmp"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/throttle"
)

// maxQuotaSeries bounds the quotas in a scrape. The most throttled are kept.
const maxQuotaSeries = 2000

var byQuota = []string{"quota", "entity"}

func (c *collector) collectQuotas(s *sink) {
	if c.Broker.Quotas == nil {
		return
	}
	all := c.Broker.Quotas.Usage()
	slices.SortFunc(all, func(a, b throttle.Usage) int {
		return cmp.Or(cmp.Compare(b.Throttled, a.Throttled), a.Entity.Compare(b.Entity), cmp.Compare(a.Kind, b.Kind))
	})
	for _, u := range all[:min(len(all), maxQuotaSeries)] {
		kind, entity := u.Kind.String(), u.Entity.String()
		s.set("sluice_quota_limit", u.PerSecond, kind, entity)
		s.set("sluice_quota_charged_total", u.Charged, kind, entity)
		s.set("sluice_quota_throttle_seconds_total", u.Throttled.Seconds(), kind, entity)
	}
}

func (c *collector) collectLogins(s *sink) {
	for attempt, n := range c.Broker.Logins.All() {
		s.set("sluice_logins_total", float64(n), attempt.Listener, attempt.Mechanism, string(attempt.Outcome))
	}
}
