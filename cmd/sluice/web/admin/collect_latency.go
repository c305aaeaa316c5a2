package admin

func (c *collector) collectProduceWaits(s *sink) {
	const name = "sluice_produce_wait_seconds_total"
	times := c.Broker.Stats.ProduceTimes()
	s.set(name, times.Admission.Seconds(), "admission")
	s.set(name, times.Sync.Seconds(), "sync")
	s.set(name, times.Replicas.Seconds(), "replicas")
	s.set(name, times.Quota.Seconds(), "quota")
}
