package admin

func (c *collector) collectWAL(s *sink) {
	w := c.Store.WALStats()
	s.set("sluice_wal_commits_total", float64(w.Commits))
	s.set("sluice_wal_written_bytes_total", float64(w.WrittenBytes))
	s.set("sluice_wal_checkpoints_total", float64(w.Checkpoints))
	s.set("sluice_wal_overflows_total", float64(w.Overflows))
	s.set("sluice_wal_size_bytes", float64(w.Size))
}
