package admin

import (
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/objects/ownership"
)

func (c *collector) collectObjectStorage(s *sink) {
	r := c.Broker.Remote
	if !r.Enabled() {
		return
	}
	const prefix = "kafka_server_brokertopicmetrics_remote"
	copies, fetches := r.Uploader.Counters(), r.Reader.Stats()
	for name, n := range map[string]int64{
		"copyrequests": copies.CopyRequests, "copybytes": copies.CopyBytes, "copyerrors": copies.CopyErrors,
		"fetchrequests": fetches.Requests, "fetchbytes": fetches.Bytes, "fetcherrors": fetches.Errors,
		"deleterequests": copies.DeleteRequests, "deleteerrors": copies.DeleteErrors,
	} {
		s.set(prefix+name+"_total", float64(n))
	}
	s.flag("sluice_remote_owned", r.Ownership.Status().State == ownership.Owned)
	s.set("sluice_remote_upload_interval_seconds", c.Broker.Config.Broker().Remote.UploadInterval.Seconds())
	s.set("sluice_remote_backup_age_seconds", r.BackupAge().Seconds())
	s.set("sluice_remote_cache_bytes", float64(fetches.MemoryBytes), "memory")
	s.set("sluice_remote_cache_bytes", float64(fetches.DiskBytes), "disk")

	type totals struct {
		local, remote, pending, failing int64
		oldest                          time.Duration
	}
	topics := make(map[string]totals)
	for _, p := range r.Uploader.Statuses() {
		t := topics[p.TP.Topic]
		t.local, t.remote, t.pending = t.local+p.LocalBytes, t.remote+p.Pointer.Bytes, t.pending+p.PendingBytes
		if !p.Paused {
			t.oldest = max(t.oldest, p.PendingAge)
		}
		if p.Stale || p.Stopped != "" || len(p.BadObjects) > 0 {
			t.failing++
		}
		topics[p.TP.Topic] = t
	}
	for name, t := range topics {
		s.set(prefix+"logsizebytes", float64(t.remote), name)
		s.set(prefix+"copylagbytes", float64(t.pending), name)
		s.set("sluice_remote_local_bytes", float64(t.local), name)
		s.set("sluice_remote_pending_oldest_seconds", t.oldest.Seconds(), name)
		s.set("sluice_remote_partitions_failing", float64(t.failing), name)
	}
	s.set("sluice_remote_bad_objects", float64(fetches.BadObjects))
}
