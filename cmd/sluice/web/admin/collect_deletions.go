package admin

func (c *collector) collectDeletions(s *sink) {
	g := c.Store.Gate()
	for reason, n := range g.Passed() {
		s.set("sluice_deletions_total", float64(n), reason)
	}
	suspended := 0.0
	if g.Unconfirmed() {
		suspended = 1
	}
	s.set("sluice_settings_unconfirmed", suspended)
}
