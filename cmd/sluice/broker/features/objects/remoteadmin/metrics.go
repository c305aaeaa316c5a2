package remoteadmin

import (
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/ownership"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
)

var byTopic = []string{"topic"}

// Metrics are those of object storage. The leader of a partition reports it.
var Metrics = []host.Family{
	{Name: "kafka_server_brokertopicmetrics_remotecopyrequests_total", Counter: true, Help: "Uploads of objects and manifests."},
	{Name: "kafka_server_brokertopicmetrics_remotecopybytes_total", Counter: true, Help: "Bytes uploaded to object storage."},
	{Name: "kafka_server_brokertopicmetrics_remotecopyerrors_total", Counter: true, Help: "Uploads that failed."},
	{Name: "kafka_server_brokertopicmetrics_remotefetchrequests_total", Counter: true, Help: "Downloads for reads of records."},
	{Name: "kafka_server_brokertopicmetrics_remotefetchbytes_total", Counter: true, Help: "Bytes downloaded for reads of records."},
	{Name: "kafka_server_brokertopicmetrics_remotefetcherrors_total", Counter: true, Help: "Downloads that failed."},
	{Name: "kafka_server_brokertopicmetrics_remotedeleterequests_total", Counter: true, Help: "Deletions of a partition's obsolete objects."},
	{Name: "kafka_server_brokertopicmetrics_remotedeleteerrors_total", Counter: true, Help: "Deletions that failed."},
	{Name: "kafka_server_brokertopicmetrics_remotelogsizebytes", Help: "Size in object storage of the led partitions.", Labels: byTopic},
	{Name: "kafka_server_brokertopicmetrics_remotecopylagbytes", Help: "Bytes of the led partitions that are not uploaded.", Labels: byTopic},
	{Name: "sluice_remote_local_bytes", Help: "Size on this broker's disk of the led partitions of a tiered topic.", Labels: byTopic},
	{Name: "sluice_remote_pending_oldest_seconds", Help: "Age of the oldest record that is not uploaded; 0 while uploads are paused.", Labels: byTopic},
	{Name: "sluice_remote_partitions_failing", Help: "Led partitions with stopped uploads, a stale backup or a bad object.", Labels: byTopic},
	{Name: "sluice_remote_partitions_expiring", Help: "Led partitions whose objects a lifecycle rule will delete too early.", Labels: byTopic},
	{Name: "sluice_remote_bad_objects", Help: "Missing or corrupt objects that this broker's reads have found."},
	{Name: "sluice_remote_owned", Help: "1 while this broker reaches the store and may write to it."},
	{Name: "sluice_remote_upload_interval_seconds", Help: "The value of sluice.remote.upload.interval.ms."},
	{Name: "sluice_remote_backup_age_seconds", Help: "Time since the last backup of the metadata, at most since this broker's start."},
	{Name: "sluice_remote_cache_bytes", Help: "Size of the memory cache for chunks, and of the disk cache for key filters.", Labels: []string{"cache"}},
}

// Collect implements host.Part.
func (s *Service) Collect(sink host.Sink) {
	if !s.Enabled() {
		return
	}
	const prefix = "kafka_server_brokertopicmetrics_remote"
	copies, fetches := s.Uploader.Counters(), s.Reader.Stats()
	for name, n := range map[string]int64{
		"copyrequests": copies.CopyRequests, "copybytes": copies.CopyBytes, "copyerrors": copies.CopyErrors,
		"fetchrequests": fetches.Requests, "fetchbytes": fetches.Bytes, "fetcherrors": fetches.Errors,
		"deleterequests": copies.DeleteRequests, "deleteerrors": copies.DeleteErrors,
	} {
		sink(prefix+name+"_total", float64(n))
	}
	sink.Flag("sluice_remote_owned", s.Ownership.Status().State == ownership.Owned)
	sink("sluice_remote_upload_interval_seconds", s.Config.Broker().Remote.UploadInterval.Seconds())
	sink("sluice_remote_backup_age_seconds", s.BackupAge().Seconds())
	sink("sluice_remote_cache_bytes", float64(fetches.MemoryBytes), "memory")
	sink("sluice_remote_cache_bytes", float64(fetches.DiskBytes), "disk")

	type totals struct {
		local, remote, pending, failing, expiring int64
		oldest                                    time.Duration
	}
	topics := make(map[string]totals)
	for _, p := range s.Uploader.Statuses() {
		t := topics[p.TP.Topic]
		t.local, t.remote, t.pending = t.local+p.LocalBytes, t.remote+p.Pointer.Bytes, t.pending+p.PendingBytes
		if !p.Paused {
			t.oldest = max(t.oldest, p.PendingAge)
		}
		if p.Stale || p.Stopped != "" || len(p.BadObjects) > 0 {
			t.failing++
		}
		if p.Expiry.Announced() {
			t.expiring++
		}
		topics[p.TP.Topic] = t
	}
	for name, t := range topics {
		sink(prefix+"logsizebytes", float64(t.remote), name)
		sink(prefix+"copylagbytes", float64(t.pending), name)
		sink("sluice_remote_local_bytes", float64(t.local), name)
		sink("sluice_remote_pending_oldest_seconds", t.oldest.Seconds(), name)
		sink("sluice_remote_partitions_failing", float64(t.failing), name)
		sink("sluice_remote_partitions_expiring", float64(t.expiring), name)
	}
	sink("sluice_remote_bad_objects", float64(fetches.BadObjects))
}
