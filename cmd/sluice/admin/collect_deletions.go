package admin

import "github.com/sluicelog/sluice/log/gate"

func (c *collector) collectDeletions(s *sink) {
	g := c.Store.Gate()
	for reason, n := range g.Passed() {
		s.set("sluice_deletions_total", float64(n), reason)
	}
	suspended := 1.0
	if g.Allows(gate.Rule("any setting")) {
		suspended = 0
	}
	s.set("sluice_settings_unconfirmed", suspended)
}
