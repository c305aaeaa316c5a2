package admin

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/server"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/transport"
	"github.com/sluicelog/sluice/txn/coordinator"
)

// Source is the running broker whose numbers /metrics shows.
type Source struct {
	Broker      *api.Broker
	Groups      *group.Service
	Server      *server.Server
	Connections *Connections
	Store       *store.Store
	Metadata    *store.Log // the metadata log
	Address     string     // host and port that this broker is known by
	Replication *Replication
	// Peers gives what goes between this broker and the others; nil on a broker that is alone.
	Peers func() []transport.PeerStats
	// Connect returns a client that acts as an authenticated caller on every broker.
	Connect func(delegate.Caller) (*ops.Client, error)
}

// scraped is what the registry knows: which families a scrape gives follows from the broker's state
// and its topics.
type scraped struct {
	s     *Server
	table *seriesTable
}

// Describe says nothing, which makes the collector an unchecked one.
func (scraped) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c scraped) Collect(out chan<- prometheus.Metric) {
	s := &sink{out: out, table: c.table, all: descriptions()}
	s.set("sluice_build_info", 1, c.s.o.Version)
	s.set("kafka_server_kafkaserver_brokerstate", float64(c.s.o.State().Broker))
	c.s.collectKeyMaterial(s)
	if running := c.s.source.Load(); running != nil {
		running.collect(s)
		c.s.collectProblems(s)
		s.set("sluice_http_connections_dropped_total", float64(c.s.http.Dropped()))
	}
}

// collector makes the series of one broker at each scrape.
type collector struct {
	Source
	cluster *host.Peers
	unread  unread
	asked   sync.Map // by the broker that asks: what it was told, *unread

	firstEnds     atomic.Pointer[firstEnds]
	sampler       sampler
	amplification amplification
	peerRacks     peerRacks
	prefixTraffic prefixTraffic
}

// groupsWithin bounds the wait for the group coordinator's copy: a scrape must not hang on it.
const groupsWithin = 2 * time.Second

func newCollector(src Source) *collector {
	c := &collector{Source: src, cluster: src.Broker.Cluster}
	if c.cluster == nil { // This group starts no goroutine.
		c.cluster = host.NewPeers(&host.Network{Self: src.Broker.NodeID, Clock: clock.System}, task.NewGroup(clock.System, nil))
	}
	return c
}

// handlePeers serves the requests of other brokers' collectors.
func (c *collector) handlePeers() {
	methodUnread.Handle(c.cluster, c.serveUnread)
	methodActivity.Handle(c.cluster, func(_ context.Context, _ kafkaproto.NodeID, q activity.Query) (activity.Report, error) {
		return c.activity(q), nil
	})
}

func (c *collector) collect(s *sink) {
	groups := make(chan []group.GroupStats, 1)
	c.Groups.Stats(func(g []group.GroupStats) { groups <- g })
	prepared := make(chan coordinator.Prepared, 1)
	c.Broker.Txns.Prepared(func(p coordinator.Prepared) { prepared <- p })
	c.collectBroker(s)
	c.collectWAL(s)
	c.collectAdmission(s)
	c.collectScrub(s)
	c.collectDeletions(s)
	c.collectNetwork(s)
	c.collectTopics(s)
	c.collectLimits(s)
	c.collectPeers(s)
	c.collectRacks(s)
	c.collectRequests(s)
	c.collectProduceWaits(s)
	c.collectShares(s)
	c.Broker.Features.Collect(s.set)
	c.collectQuotas(s)
	c.collectLogins(s)
	ctx, cancel := context.WithTimeout(context.Background(), groupsWithin)
	defer cancel()
	if g, ok := receive(ctx, groups); ok {
		c.collectGroups(s, g)
	}
	if p, ok := receive(ctx, prepared); ok {
		c.collectPrepared(s, p)
	}
}

// receive waits for a value until ctx ends. A buffered value is returned even if ctx has already ended, so that a
// slow part of a scrape does not drop the families after it.
func receive[T any](ctx context.Context, from <-chan T) (value T, ok bool) {
	select {
	case value = <-from:
		return value, true
	case <-ctx.Done():
	}
	if len(from) > 0 {
		return <-from, true
	}
	return value, false
}

func (c *collector) collectPrepared(s *sink, p coordinator.Prepared) {
	s.set("sluice_transactions_prepared", float64(p.Count))
	age := time.Duration(0)
	if p.Count > 0 {
		age = max(c.Broker.Clock.Now().Sub(time.UnixMilli(p.OldestMs)), 0)
	}
	s.set("sluice_transactions_prepared_oldest_seconds", age.Seconds())
}

func (c *collector) collectBroker(s *sink) {
	img, lead := c.Broker.Controller.Image(), c.Broker.Controller.Leadership()
	s.set("kafka_broker_info", 1,
		strconv.Itoa(int(c.Broker.NodeID)), c.Address, c.Broker.Config.Broker().Rack)
	s.flag("kafka_log_logmanager_offlinelogdirectorycount", c.Store.Err() != nil)
	s.flag("sluice_data_directory_low", c.Store.LowOnSpace())
	rounds, took := c.Store.Syncs()
	s.summary("sluice_log_sync_seconds", uint64(rounds), took.Seconds())
	s.flag("kafka_controller_kafkacontroller_activecontrollercount", lead.Leading && lead.Ready)
	s.set("kafka_controller_controllerstats_uncleanleaderelections_total", float64(c.Broker.Controller.UncleanElections()))
	s.set("kafka_server_raftmetrics_current_leader", float64(lead.Leader))
	s.set("kafka_server_raftmetrics_current_epoch", float64(c.Metadata.Term()))
	s.set("kafka_server_raftmetrics_high_watermark", float64(c.Metadata.HighWatermark()))
	s.set("kafka_server_raftmetrics_log_end_offset", float64(c.Metadata.EndOffset()))
	s.set("sluice_fetch_sessions", float64(c.Broker.Sessions()))
	s.set("sluice_producer_id_block_end", float64(img.NextProducerID()))
	n := c.Groups.Counters()
	s.set("sluice_coordinator_loaded_shards", float64(n.Loaded.Load()))
	s.set("sluice_coordinator_waiting_requests", float64(n.Waiting.Load()))
	s.set("sluice_coordinator_dropped_appends_total", float64(n.Drops.Load()))
	s.set("sluice_coordinator_late_answers_total", float64(n.Late.Load()))
}

func (c *collector) collectNetwork(s *sink) {
	n := c.Connections
	closed := n.closed.Load() // before opened, so that the difference is never negative
	opened := n.opened.Load()
	s.set("sluice_connections", float64(opened-closed))
	s.set("sluice_connections_opened_total", float64(opened))
	byListener := make(map[string]int)
	for _, conn := range c.Server.OpenConns() {
		byListener[conn.Listener().Name]++
	}
	for name := range c.Server.Addrs() {
		s.set("kafka_server_socket_server_metrics_connection_count", float64(byListener[name]), name)
	}
	for i, why := range refusals {
		s.set("sluice_connections_refused_total", float64(n.refused[i].Load()), string(why))
	}
	s.set("sluice_network_receive_bytes_total", float64(n.in.Load()))
	s.set("sluice_network_transmit_bytes_total", float64(n.out.Load()))
	s.set("sluice_inflight_request_bytes", float64(c.Server.InflightBytes()))
	memory, missing := c.Store.KeyIndexes()
	s.set("sluice_keyindex_memory_bytes", float64(memory))
	s.set("sluice_keyindex_segments_missing", float64(missing))
}

// collectTraffic gives Kafka's BrokerTopicMetrics; the broker's own sum has an empty topic.
func collectTraffic(s *sink, t *api.TopicStats, topic string) {
	const traffic = "kafka_server_brokertopicmetrics_"
	s.set(traffic+"bytesin_total", float64(t.BytesIn.Load()), topic)
	s.set(traffic+"bytesout_total", float64(t.BytesOut.Load()), topic)
	s.set(traffic+"messagesin_total", float64(t.MessagesIn.Load()), topic)
	s.set(traffic+"totalproducerequests_total", float64(t.ProduceRequests.Load()), topic)
	s.set(traffic+"totalfetchrequests_total", float64(t.FetchRequests.Load()), topic)
	s.set(traffic+"failedproducerequests_total", float64(t.FailedProduces.Load()), topic)
	s.set(traffic+"failedfetchrequests_total", float64(t.FailedFetches.Load()), topic)
	if topic != "" {
		s.set("sluice_duplicate_batches_total", float64(t.DuplicateBatches.Load()), topic)
	}
}

func (c *collector) collectRequests(s *sink) {
	for _, kind := range []audit.Kind{audit.AuthenticationFailure, audit.Denial, audit.Change, audit.Dropped} {
		s.set("sluice_audit_events_total", float64(c.Broker.Audit.Total(kind)), string(kind))
	}
	passed, dropped := c.Broker.Forwarder.Counts()
	s.set("sluice_forwarded_batches_total", float64(passed), "appended")
	s.set("sluice_forwarded_batches_total", float64(dropped), "dropped")
	for i := range api.Supported {
		name := api.Supported[i].Name
		a := c.Broker.Stats.API(api.Supported[i].Key)
		s.set("sluice_request_bytes_total", float64(a.BytesIn.Load()), name)
		s.set("sluice_response_bytes_total", float64(a.BytesOut.Load()), name)
		// The count is that of the buckets, so that the two agree while requests go on.
		buckets := make(map[float64]uint64, len(api.LatencyBounds))
		count := uint64(0)
		for j, bound := range api.LatencyBounds {
			count += uint64(a.Buckets[j].Load())
			buckets[bound.Seconds()] = count
		}
		count += uint64(a.Buckets[len(api.LatencyBounds)].Load())
		total := time.Duration(a.TotalNano.Load())
		s.set("kafka_network_requestmetrics_requests_total", float64(count), name)
		s.send(prometheus.NewConstHistogram(
			s.all["sluice_request_duration_seconds"].desc, count, total.Seconds(), buckets, name))
		s.summary("kafka_network_requestmetrics_totaltimems", count,
			float64(total)/float64(time.Millisecond), name)
	}
}
