package admin

import (
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features"
)

// Kind is what a metric's value is.
type Kind string

// The kinds of metrics. A summary here has a count and a sum, and no quantiles.
const (
	Gauge     Kind = "gauge"
	Counter   Kind = "counter"
	Histogram Kind = "histogram"
	Summary   Kind = "summary"
)

// Family is one metric: its name, kind, help and labels.
type Family struct {
	Name   string
	Kind   Kind
	Help   string
	Labels []string
}

var (
	byTopic      = []string{"topic"}
	byPartition  = []string{"topic", "partition"}
	byRequest    = []string{"request"}
	byGroup      = []string{"consumergroup"}
	byGroupTopic = []string{"consumergroup", "topic"}
	byGroupPart  = []string{"consumergroup", "topic", "partition"}
	byNode       = []string{"node"}
	byPrefix     = []string{"prefix"}
)

// Families lists every metric of the broker; those of the process and the Go runtime come beside
// them (process_, go_).
var Families = allFamilies()

func allFamilies() []Family {
	all := slices.Clone(brokerFamilies)
	for _, feature := range features.All {
		for _, f := range feature.Metrics {
			kind := Gauge
			if f.Counter {
				kind = Counter
			}
			all = append(all, Family{f.Name, kind, f.Help, f.Labels})
		}
	}
	return all
}

// brokerFamilies are the metrics that no feature declares.
var brokerFamilies = []Family{
	// As kafka_exporter names them.
	{"kafka_brokers", Gauge, "Brokers that are up, as in Metadata. One node reports it.", nil},
	{"kafka_broker_info", Gauge, "This broker; always 1.", []string{"id", "address", "rack"}},
	{"kafka_topic_partitions", Gauge, "Partitions of the topic. One node reports it.", byTopic},
	{"kafka_topic_partition_current_offset", Gauge, "High watermark: the offset after the last record that consumers can read.", byPartition},
	{"kafka_topic_partition_oldest_offset", Gauge, "Log start offset: the first record that is kept.", byPartition},
	{"kafka_topic_partition_leader", Gauge, "Broker that leads the partition, -1 for none.", byPartition},
	{"kafka_topic_partition_leader_is_preferred", Gauge, "1 when the preferred replica is the leader.", byPartition},
	{"kafka_topic_partition_replicas", Gauge, "Replicas of the partition.", byPartition},
	{"kafka_topic_partition_in_sync_replica", Gauge, "Replicas in sync.", byPartition},
	{"kafka_topic_partition_under_replicated_partition", Gauge, "1 when a replica is not in sync.", byPartition},
	{"kafka_consumergroup_members", Gauge, "Members of the group.", byGroup},
	{"kafka_consumergroup_current_offset", Gauge, "Committed offset: the next record to be read.", byGroupPart},
	{"kafka_consumergroup_current_offset_sum", Gauge, "Committed offsets summed over the topic.", byGroupTopic},
	{"kafka_consumergroup_lag", Gauge, "High watermark minus committed offset, or without one minus the log start; never below 0.", byGroupPart},
	{"kafka_consumergroup_lag_sum", Gauge, "Lag summed over the topic.", byGroupTopic},
	{"kafka_consumergroup_lag_seconds", Gauge, "Time since the timestamp of the first record that is not read yet; 0 without lag.", byGroupPart},

	// As Kafka's JMX beans come out of the usual exporter rules.
	{"kafka_server_kafkaserver_brokerstate", Gauge, "1 starting, 2 recovering, 3 running, 6 stopping.", nil},
	{"kafka_server_replicamanager_partitioncount", Gauge, "Partitions on this broker.", nil},
	{"kafka_server_replicamanager_leadercount", Gauge, "Partitions that this broker leads.", nil},
	{"kafka_server_replicamanager_underreplicatedpartitions", Gauge, "Led partitions with a replica that is not in sync.", nil},
	{"kafka_server_replicamanager_underminisrpartitioncount", Gauge, "Led partitions with fewer replicas in sync than min.insync.replicas.", nil},
	{"kafka_server_replicamanager_atminisrpartitioncount", Gauge, "Led partitions with as many replicas in sync as min.insync.replicas.", nil},
	{"kafka_server_replicamanager_offlinereplicacount", Gauge, "Partitions on this broker whose log is not usable.", nil},
	{"kafka_server_replicamanager_isrshrinks_total", Counter, "Replicas removed from the ISR.", nil},
	{"kafka_server_replicamanager_isrexpands_total", Counter, "Replicas added to the ISR.", nil},
	{"kafka_server_socket_server_metrics_connection_count", Gauge, "Open connections of the listener.", []string{"listener"}},
	{"kafka_cluster_partition_replicascount", Gauge, "Replicas of the led partition.", byPartition},
	{"kafka_cluster_partition_underreplicated", Gauge, "1 when a replica of the led partition is not in sync.", byPartition},
	{"kafka_cluster_partition_underminisr", Gauge, "1 when fewer replicas are in sync than min.insync.replicas.", byPartition},
	{"kafka_cluster_partition_atminisr", Gauge, "1 when as many replicas are in sync as min.insync.replicas.", byPartition},
	{"kafka_server_replicamanager_reassigningpartitions", Gauge, "Led partitions that are being reassigned.", nil},
	{"kafka_server_replicafetchermanager_maxlag", Gauge, "Largest follower lag, in records, among the partitions that this broker leads.", nil},
	{"kafka_controller_kafkacontroller_activecontrollercount", Gauge, "1 on the active controller. Other brokers report 0 for this and the other controller gauges.", nil},
	{"kafka_controller_kafkacontroller_activebrokercount", Gauge, "Brokers that are not fenced.", nil},
	{"kafka_controller_kafkacontroller_fencedbrokercount", Gauge, "Brokers that are registered and fenced.", nil},
	{"kafka_controller_kafkacontroller_globaltopiccount", Gauge, "Topics.", nil},
	{"kafka_controller_kafkacontroller_globalpartitioncount", Gauge, "Partitions.", nil},
	{"kafka_controller_kafkacontroller_offlinepartitionscount", Gauge, "Partitions without a leader.", nil},
	{"kafka_controller_kafkacontroller_preferredreplicaimbalancecount", Gauge, "Partitions not led by their preferred replica.", nil},
	{"kafka_controller_controllerstats_leaderelectionrateandtimems", Summary, "Leader elections that this broker won, and the milliseconds without a known leader before each.", nil},
	{"kafka_controller_controllerstats_uncleanleaderelections_total", Counter, "Partitions that this member of a cluster has continued from its own replica after sluice recover.", nil},
	{"kafka_server_raftmetrics_current_leader", Gauge, "Broker that leads the metadata log.", nil},
	{"kafka_server_raftmetrics_current_epoch", Gauge, "Leader epoch of the metadata log.", nil},
	{"kafka_server_raftmetrics_high_watermark", Gauge, "High watermark of the metadata log.", nil},
	{"kafka_server_raftmetrics_log_end_offset", Gauge, "End of the metadata log.", nil},
	{"kafka_server_brokertopicmetrics_bytesin_total", Counter, "Bytes of record batches written. In broker topic metrics, an empty topic is the total, including deleted topics.", byTopic},
	{"kafka_server_brokertopicmetrics_bytesout_total", Counter, "Bytes of record batches sent to consumers.", byTopic},
	{"kafka_server_brokertopicmetrics_messagesin_total", Counter, "Records written.", byTopic},
	{"kafka_server_brokertopicmetrics_totalproducerequests_total", Counter, "Produce requests.", byTopic},
	{"kafka_server_brokertopicmetrics_totalfetchrequests_total", Counter, "Fetch requests.", byTopic},
	{"kafka_server_brokertopicmetrics_failedproducerequests_total", Counter, "Batches rejected.", byTopic},
	{"kafka_server_brokertopicmetrics_failedfetchrequests_total", Counter, "Partitions that could not be read.", byTopic},
	{"kafka_server_brokertopicmetrics_replicationbytesin_total", Counter, "Bytes received from other brokers.", nil},
	{"kafka_server_brokertopicmetrics_replicationbytesout_total", Counter, "Bytes sent to other brokers.", nil},
	{"kafka_network_requestmetrics_requests_total", Counter, "Requests completed.", byRequest},
	{"kafka_network_requestmetrics_totaltimems", Summary, "Milliseconds from a request's arrival to its response, including long-poll waits.", byRequest},
	{"sluice_prefix_topics", Gauge, "Topics under a prefix that has a limit. Only the active controller reports it.", byPrefix},
	{"sluice_prefix_partitions", Gauge, "Their partitions.", byPrefix},
	{"sluice_prefix_max_partitions", Gauge, "The limit of their partitions.", byPrefix},
	{"sluice_prefix_disk_bytes", Gauge, "Bytes of this broker's replicas under the prefix.", byPrefix},
	{"sluice_prefix_bucket_bytes", Gauge, "Bytes in object storage of the prefix's partitions whose first replica this broker has.", byPrefix},
	{"sluice_prefix_bytes_in_total", Counter, "Bytes of record batches written under the prefix.", byPrefix},
	{"sluice_prefix_bytes_out_total", Counter, "Bytes of record batches sent to consumers under the prefix.", byPrefix},
	{"kafka_log_log_size", Gauge, "Bytes of the partition's segments.", byPartition},
	{"kafka_log_logmanager_offlinelogdirectorycount", Gauge, "1 when the data directory accepts no writes.", nil},
	{"kafka_coordinator_group_groupmetadatamanager_numgroups", Gauge, "Groups.", nil},
	{"kafka_coordinator_group_groupmetadatamanager_numgroupsempty", Gauge, "Groups without members.", nil},
	{"kafka_coordinator_group_groupmetadatamanager_numgroupsstable", Gauge, "Groups whose members have their assignment.", nil},
	{"kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance", Gauge, "Groups that wait for members to join.", nil},
	{"kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance", Gauge, "Groups that wait for an assignment.", nil},
	{"kafka_coordinator_group_groupmetadatamanager_numgroupsdead", Gauge, "Groups about to be removed.", nil},

	// Our own.
	{"sluice_groups", Gauge, "Groups that this broker coordinates, by type and state.", []string{"type", "state"}},
	{"sluice_build_info", Gauge, "This build; always 1.", []string{"version"}},
	{"sluice_request_duration_seconds", Histogram, "Time from a request's arrival to its response, including long-poll waits.", byRequest},
	{"sluice_request_bytes_total", Counter, "Bytes of requests.", byRequest},
	{"sluice_response_bytes_total", Counter, "Bytes of responses.", byRequest},
	{"sluice_duplicate_batches_total", Counter, "Duplicate batches from idempotent producers.", byTopic},
	{"sluice_forwarded_batches_total", Counter, "Batches with acks=0 that this broker took for another leader, by result: appended or dropped.",
		[]string{"result"}},
	{"sluice_view_scanned_records_total", Counter, "Source records evaluated by a view's filter.", byTopic},
	{"sluice_view_matched_records_total", Counter, "Source records that matched a view's filter.", byTopic},
	{"sluice_view_scanned_bytes_total", Counter, "Stored size of the source records evaluated by a view's filter.", byTopic},
	{"sluice_view_errors_total", Counter, "Records that did not match because they could not be evaluated, such as invalid JSON.", byTopic},
	{"sluice_audit_events_total", Counter, "Audit events: authentication_failure, denial, change and dropped.", []string{"event"}},
	{"sluice_connections", Gauge, "Open client connections.", nil},
	{"sluice_connections_opened_total", Counter, "Client connections accepted.", nil},
	{"sluice_connections_refused_total", Counter, "Connections rejected or closed by the broker, by reason.", []string{"reason"}},
	{"sluice_tls_certificate_expiry_timestamp_seconds", Gauge, "Unix time of the earliest certificate expiry in a keystore or truststore.",
		[]string{"listener", "store"}},
	{"sluice_quota_limit", Gauge, "The quota per second, in bytes, seconds, partitions or connections.", byQuota},
	{"sluice_quota_charged_total", Counter, "Usage of all clients of the quota, in bytes, seconds, partitions or connections.", byQuota},
	{"sluice_quota_throttle_seconds_total", Counter, "Throttle time that the quota has imposed.", byQuota},
	{"sluice_logins_total", Counter, "Login attempts by outcome: success, reauthentication or failure.", []string{"listener", "mechanism", "outcome"}},
	{"sluice_http_connections_dropped_total", Counter, "HTTP connections closed because of sluice.http.max.connections.", nil},
	{"sluice_tls_reload_failed", Gauge, "1 while a listener uses its previous key material because a reload failed.", []string{"listener"}},
	{"sluice_network_receive_bytes_total", Counter, "Bytes received from clients.", nil},
	{"sluice_network_transmit_bytes_total", Counter, "Bytes sent to clients.", nil},
	{"sluice_inflight_request_bytes", Gauge, "Bytes of requests in memory; queued.max.request.bytes bounds them.", nil},
	{"sluice_keyindex_memory_bytes", Gauge, "Memory of the key indexes of active segments; sluice.index.memory.bytes bounds it.", nil},
	{"sluice_keyindex_segments_missing", Gauge, "Sealed segments whose key index (index.keys) is not built yet; lookups scan them.", nil},
	{"sluice_fetch_sessions", Gauge, "Incremental fetch sessions kept (KIP-227).", nil},
	{"sluice_produce_wait_seconds_total", Counter, "Time that produce requests have waited for `admission`, for this broker's `sync`, then for `replicas`, and for a `quota`.",
		[]string{"part"}},
	{"sluice_log_sync_seconds", Summary, "Duration of commit rounds. Each round syncs the writes that arrived during the previous one.", nil},
	{"sluice_log_sync_rounds_total", Counter, "Commit rounds by the route of their appends: the `wal`, the `segments`, or `both`.", []string{"route"}},
	{"sluice_deletions_total", Counter, "Deletions of segments, log starts, replicas, write-ahead log files and objects, by their reason.", []string{"reason"}},
	{"sluice_problems", Gauge, "Problems that this node reports, as in `/readyz?verbose`. A kind without one has no series.", []string{"kind", "severity"}},
	{"sluice_settings_unconfirmed", Gauge, "1 while retention and compaction wait for `sluice cluster confirm-settings`.", nil},
	{"sluice_wal_commits_total", Counter, "Writes to the write-ahead log. Each takes one fdatasync.", nil},
	{"sluice_wal_written_bytes_total", Counter, "Bytes that commits wrote to the write-ahead log, including padding.", nil},
	{"sluice_wal_checkpoints_total", Counter, "Checkpoints of the write-ahead log.", nil},
	{"sluice_wal_checkpoint_wait_seconds_total", Counter, "Time that commit rounds have waited for a checkpoint of the write-ahead log.", nil},
	{"sluice_wal_overflows_total", Counter, "Segment syncs that were needed because the write-ahead log had no space.", nil},
	{"sluice_wal_size_bytes", Gauge, "Disk space of the write-ahead log.", nil},
	{"sluice_wal_compression_saved_bytes_total", Counter, "Bytes that compression saved in the write-ahead log.", nil},
	{"sluice_disk_saturated", Gauge, "1 while the disk has no capacity left for more appends, and 2 s longer. The balancer then delays copies.", nil},
	{"sluice_writes_slowed_seconds_total", Counter, "Time in which heavy writers waited for admission, by cause: disk, replication or catch_up.", []string{"cause"}},
	{"sluice_admission_window_bytes", Gauge, "Bytes that may wait for the `disk`, or for `replication` to the followers with the fullest window, before heavy writers are slowed; " +
		"0 while admission is disabled or unused.", []string{"resource"}},
	{"sluice_admission_window_used_bytes", Gauge, "Admitted bytes that wait for that resource.", []string{"resource"}},
	{"sluice_admission_window_delay_seconds", Gauge, "How long admitted bytes waited for that resource in the last measurement.", []string{"resource"}},
	{"sluice_disk_write_amplification", Gauge, "Bytes that the broker's block devices wrote per appended byte, over at least the last minute; 0 if unknown.", nil},
	{"sluice_scrub_progress_ratio", Gauge, "Share of the sealed segments' bytes that the current pass of the scrub has covered; 1 while no pass runs.", nil},
	{"sluice_scrub_last_completed_timestamp_seconds", Gauge, "When the last pass of the scrub ended; 0 before the first, or if the scrub is disabled.", nil},
	{"sluice_data_directory_low", Gauge, "1 while writes are rejected because free space is down to sluice.disk.reserve.bytes.", nil},
	{"sluice_producer_id_block_end", Gauge, "First producer id that is not yet allocated to a broker.", nil},
	{"sluice_coordinator_loaded_shards", Gauge, "Partitions of __consumer_offsets whose groups are in memory.", nil},
	{"sluice_coordinator_waiting_requests", Gauge, "Group requests waiting for a response.", nil},
	{"sluice_coordinator_dropped_appends_total", Counter, "Writes of the group coordinator that failed; each reloads its partition.", nil},
	{"sluice_coordinator_late_answers_total", Counter, "Group requests whose write was not durable within offsets.commit.timeout.ms.", nil},
	{"sluice_transactions_prepared", Gauge, "Two-phase transactions coordinated by this broker that await completion and have no timeout.", nil},
	{"sluice_transactions_prepared_oldest_seconds", Gauge, "Age of the oldest transaction awaiting its second phase, which blocks read_committed consumers; 0 if none.", nil},
	{"sluice_metrics_lags_left_out", Gauge, "Committed offsets whose lag or time lag is missing from this scrape, because a leader was unavailable or the scrape reached a limit.", nil},
	{"sluice_metrics_offsets_left_out", Gauge, "1 when the groups' per-partition series are omitted because they have more than sluice.metrics.group.offsets.", nil},
	{"sluice_metrics_partitions_left_out", Gauge, "1 when per-partition series are omitted because this broker leads more than sluice.metrics.partitions.", nil},

	// Of a broker with peers; node is the other one.
	{"sluice_leadership_transfers_total", Counter, "Times that a leader on this broker has begun to give way. The reason is offline, election, failed_link, shutdown, refuses_clients, starved, write_blocked, write_hung, disk_full, disk_slow, reassignment or preferred.", []string{"reason"}},
	{"sluice_peer_up", Gauge, "1 while the peer is connected.", byNode},
	{"sluice_peer_round_trip_seconds", Gauge, "The network's round trip to the peer: the shortest of the last seconds.", byNode},
	{"sluice_peer_sent_bytes_total", Counter, "Bytes sent to the peer.", byNode},
	{"sluice_peer_received_bytes_total", Counter, "Bytes received from the peer.", byNode},
	{"sluice_peer_waiting_bytes", Gauge, "Bytes queued for the peer.", byNode},
	{"sluice_peer_dropped_messages_total", Counter, "Messages to the peer that were dropped; Raft retries them.", byNode},
	{"sluice_peer_lag_records", Gauge, "The peer's lag in records, over the partitions that this broker leads.", byNode},
	{"sluice_peer_lag_bytes", Gauge, "The peer's lag in bytes, over the partitions that this broker leads.", byNode},
	{"sluice_peer_lag_seconds", Gauge, "Time since the peer was last caught up on every partition that this broker leads.", byNode},

	// Of a broker with broker.rack; rack is the receiver's.
	{"sluice_cross_rack_bytes_total", Counter, "Bytes sent to another rack: to nodes (`replication`), or in Fetch responses to clients that name their rack (`consumer`). " +
		"Racks without a node are `other`.", []string{"traffic", "rack"}},

	// Share groups, from the leader of each partition.
	{"sluice_share_backlog_records", Gauge, "Offsets that the share group has not finished, including delayed and in-flight records.", bySharePartition},
	{"sluice_share_in_flight_records", Gauge, "Records that members have acquired and not acknowledged.", bySharePartition},
	{"sluice_share_oldest_unacknowledged_seconds", Gauge, "Age of the batch at the share group's start offset; 0 without a backlog.", bySharePartition},
	{"sluice_share_redeliveries_total", Counter, "Records acquired with a delivery count above 1.", bySharePartition},
	{"sluice_share_dead_letters_total", Counter, "Records written to the dead-letter topic.", bySharePartition},
	{"sluice_share_dead_letters_pending", Gauge, "Records whose dead letters are not written yet; see sluice_redrive_pending_dead_letters for written ones.", bySharePartition},
	{"sluice_share_dead_letters_uncopied_total", Counter, "Dead letters without the requested copy of their record.", bySharePartition},
	{"sluice_share_malformed_delays_total", Counter, "Delay headers that could not be parsed.", bySharePartition},
	{"sluice_share_expired_records_total", Counter, "Offsets that a time or size limit or DeleteRecords removed before the share group finished them.", bySharePartition},
	{"sluice_redrive_pending_dead_letters", Gauge, "Dead letters that are neither redriven nor discarded. A topic that is no queue's appears after its first redrive.", []string{"topic", "partition"}},
	{"sluice_share_saturated", Gauge, "1 while reading is paused because too many records wait for a delay, a key or a dead letter.", bySharePartition},
}

// descriptions makes Prometheus descriptions of all families, by name.
func descriptions() map[string]description {
	families := allFamilies()
	all := make(map[string]description, len(families))
	for i, f := range families {
		all[f.Name] = description{
			family: &families[i], desc: prometheus.NewDesc(f.Name, f.Help, f.Labels, nil),
		}
	}
	return all
}

type description struct {
	family *Family
	desc   *prometheus.Desc
}

// sink turns values into metrics by the name of their family.
type sink struct {
	out   chan<- prometheus.Metric
	all   map[string]description
	table *seriesTable // takes the gauges and counters
}

// set gives a gauge or a counter its value.
func (s *sink) set(name string, v float64, labels ...string) {
	d := s.all[name]
	if d.family == nil || len(labels) != len(d.family.Labels) {
		s.send(nil, fmt.Errorf("no metric %s with %d labels", name, len(labels)))
		return
	}
	for i, label := range labels {
		labels[i] = escapeLabel(label)
	}
	s.table.add(d.family, v, labels)
}

// send emits a series. The registry logs an invalid one and keeps the rest of the scrape.
func (s *sink) send(m prometheus.Metric, err error) {
	if err != nil {
		m = prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
	}
	s.out <- m
}

// summary gives a count and a sum.
func (s *sink) summary(name string, count uint64, sum float64, labels ...string) {
	s.send(prometheus.NewConstSummary(s.all[name].desc, count, sum, nil, labels...))
}

// flag is set for a truth.
func (s *sink) flag(name string, is bool, labels ...string) {
	v := 0.0
	if is {
		v = 1
	}
	s.set(name, v, labels...)
}
