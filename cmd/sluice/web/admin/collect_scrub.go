package admin

func (c *collector) collectScrub(s *sink) {
	ratio, completedMs := c.Store.ScrubProgress()
	s.set("sluice_scrub_progress_ratio", ratio)
	s.set("sluice_scrub_last_completed_timestamp_seconds", float64(completedMs)/1000)
}
