package admin

func (c *collector) collectWAL(s *sink) {
	w := c.Store.WALStats()
	s.set("sluice_wal_commits_total", float64(w.Commits))
	s.set("sluice_wal_written_bytes_total", float64(w.WrittenBytes))
	s.set("sluice_wal_checkpoints_total", float64(w.Checkpoints))
	s.set("sluice_wal_overflows_total", float64(w.Overflows))
	s.set("sluice_wal_size_bytes", float64(w.Size))
	s.set("sluice_wal_compression_saved_bytes_total", float64(w.SavedBytes))
	s.set("sluice_wal_checkpoint_wait_seconds_total", w.Load.Rounds.CheckpointWait.Seconds())
	s.set("sluice_log_sync_rounds_total", float64(w.Load.Rounds.ViaWAL), "wal")
	s.set("sluice_log_sync_rounds_total", float64(w.Load.Rounds.ViaSegments), "segments")
	s.set("sluice_log_sync_rounds_total", float64(w.Load.Rounds.ViaBoth), "both")
	s.flag("sluice_disk_saturated", w.Load.Saturated)
	s.set("sluice_disk_write_amplification", c.sampleWrites())
}

// sampleWrites returns the write amplification up to now.
func (c *collector) sampleWrites() float64 {
	load := c.Store.WALStats().Load
	return c.amplification.ratio(writeSample{c.Broker.Clock.Now(), deviceBytes(load.DataDir, load.OwnDir), load.Bytes})
}
