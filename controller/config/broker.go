package config

import (
	"math"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/units"
)

// Broker is the typed view of the broker's settings. It never changes; Resolver.Broker gives a new
// one after a dynamic change. Fields marked * can change at run time.
type Broker struct {
	NodeID    int32  // -1 when none is asked for
	ClusterID string // "" when none is asked for
	Rack      string // "" when not set

	Listeners     []Listener
	Advertised    []Listener // empty: chosen for each connection
	TLS           map[string]TLS
	HTTPListeners []string // host:port
	HTTPRecords   string   // local, all or none
	// MetricsPartitions is up to how many led partitions each has metrics of its own.
	MetricsPartitions int
	// MetricsGroupOffsets is the same for the offsets of the groups that the broker coordinates.
	MetricsGroupOffsets int
	Peer                Peer

	MemoryLimit         int64 // bytes; -1: detect
	MaxRequestBytes     int
	InflightBytes       int64 // -1: to be chosen
	SendBuffer          int   // -1: the system's
	ReceiveBuffer       int   // -1: the system's
	IdleTimeout         time.Duration
	MaxConns            int            // *
	MaxConnsPerIP       int            // *
	MaxConnsPerIPExcept map[string]int // *

	AutoCreateTopics       bool
	DeleteTopicEnable      bool
	NumPartitions          int32
	MinInsync              int // *
	FetchMaxBytes          int
	FetchSessionSlots      int
	SelectByRack           bool // consumers are sent to a replica in their rack
	MaxDescribedPartitions int
	ReplicaLagMax          time.Duration
	CatchUpRate            int64         // * bytes per second to replicas that are being added; -1: no bound
	CatchUpKey             string        // * the setting that gives CatchUpRate
	FetchRate              int64         // * bytes per second of files for replicas here; -1: no bound
	LeaderRebalance        bool          // preferred leaders are given the lead back
	SessionTimeout         time.Duration // of brokers
	Balancer               Balancer

	WALDir            string // sluice.wal.dir
	RetentionInterval time.Duration
	DiskReserve       int64         // bytes
	PageCache         int64         // bytes; 0: unbounded, -1: by the memory there is
	WALBytes          int64         // sluice.wal.max.bytes; -1: by the load
	WALCompression    string        // auto, always or never
	KeyIndexRate      int64         // bytes a second
	KeyIndexMemory    int64         // bytes
	ScrubInterval     time.Duration // 0: never
	ScrubRate         int64         // bytes a second
	MaxOpenFiles      int           // 0: to be chosen
	Cleaner           Cleaner

	// AdmissionDelay is sluice.admission.delay.ms, and 0 if admission is disabled. It can change at run time.
	AdmissionDelay time.Duration

	Offsets  Offsets
	Group    Group
	Txn      Txn
	Metadata Metadata

	GroupProtocols GroupProtocols
	Share          Share
	Remote         Remote

	// SkipUnreadable is sluice.coordinator.skip.unreadable, as TOPIC-PARTITION:OFFSET items.
	SkipUnreadable []string
}

// Balancer is the sluice.balancer.* settings.
type Balancer struct {
	Enabled   bool          // *
	LostAfter time.Duration // *
	// MinFreePercent is the share of a disk that a repair leaves free. It can change at run time.
	MinFreePercent int

	Traffic       bool
	TrafficWindow time.Duration
}

// Cleaner is the log.cleaner.* settings.
type Cleaner struct {
	Enabled     bool
	Backoff     time.Duration // *
	BytesPerSec int64         // * 0: no bound
	DedupeBytes int           // *
}

// Offsets is the settings of committed offsets and their topic.
type Offsets struct {
	Partitions        int32
	Replication       int16
	SegmentBytes      int
	Retention         time.Duration
	RetentionIsSet    bool
	RetentionInterval time.Duration
	MetadataMaxBytes  int
	CommitTimeout     time.Duration
}

// Group is the settings of classic groups.
type Group struct {
	InitialDelay           time.Duration
	MinSession, MaxSession time.Duration
	MaxSize                int
	MaxPending             int
}

// Txn is the settings of transactions and their topic.
type Txn struct {
	Partitions   int32
	Replication  int16
	MinInsync    int
	SegmentBytes int
	MaxTimeout   time.Duration
	IDExpiry     time.Duration
	TwoPhase     bool
}

// Metadata is the settings of the metadata log.
type Metadata struct {
	SegmentBytes     int
	SegmentAge       time.Duration
	SnapshotBytes    int64
	SnapshotInterval time.Duration // 0: no bound
}

func (l *Layers) brokerReader() reader {
	return reader{
		text: l.brokerText,
		fallback: func(name string) string {
			k, _ := find(brokerKeys, name)
			return k.Default
		},
	}
}

func newBroker(l *Layers) *Broker {
	r := l.brokerReader()
	b := &Broker{
		NodeID:    -1,
		ClusterID: r.str("sluice.cluster.id"),
		Rack:      r.str("broker.rack"),

		MetricsPartitions:   r.number("sluice.metrics.partitions"),
		MetricsGroupOffsets: r.number("sluice.metrics.group.offsets"),

		MemoryLimit:     r.long("sluice.memory.limit.bytes"),
		MaxRequestBytes: r.number("socket.request.max.bytes"),
		InflightBytes:   r.long("queued.max.request.bytes"),
		SendBuffer:      r.socketBuffer("socket.send.buffer.bytes"),
		ReceiveBuffer:   r.socketBuffer("socket.receive.buffer.bytes"),
		IdleTimeout:     r.millis("connections.max.idle.ms"),
		MaxConns:        r.number("max.connections"),
		MaxConnsPerIP:   r.number("max.connections.per.ip"),

		AutoCreateTopics:       r.flag("auto.create.topics.enable"),
		DeleteTopicEnable:      r.flag("delete.topic.enable"),
		NumPartitions:          int32(r.long("num.partitions")),
		MinInsync:              r.number("min.insync.replicas"),
		FetchMaxBytes:          r.number("fetch.max.bytes"),
		FetchSessionSlots:      r.number("max.incremental.fetch.session.cache.slots"),
		SelectByRack:           r.str("replica.selector.class") != "",
		MaxDescribedPartitions: r.number("max.request.partition.size.limit"),
		ReplicaLagMax:          r.millis("replica.lag.time.max.ms"),
		CatchUpRate:            r.long("sluice.balancer.bytes.per.second"),
		FetchRate:              -1,
		LeaderRebalance:        r.flag("auto.leader.rebalance.enable"),
		SessionTimeout:         r.millis("broker.session.timeout.ms"),
		Balancer: Balancer{
			Enabled: r.flag("sluice.balancer.enable"), LostAfter: r.millis("sluice.balancer.lost.after.ms"),
			Traffic: r.flag("sluice.balancer.traffic.enable"), TrafficWindow: r.millis("sluice.balancer.traffic.window.ms"),
			MinFreePercent: int(r.number("sluice.balancer.min.free.percent")),
		},

		WALDir:            r.str("sluice.wal.dir"),
		RetentionInterval: r.millis("log.retention.check.interval.ms"),
		DiskReserve:       r.long("sluice.disk.reserve.bytes"),
		HTTPRecords:       r.str("sluice.http.records"),
		WALBytes:          r.long("sluice.wal.max.bytes"),
		WALCompression:    r.str("sluice.wal.compression"),
		PageCache:         r.long("sluice.page.cache.bytes"),
		KeyIndexRate:      r.long("sluice.index.build.bytes.per.second"),
		KeyIndexMemory:    r.long("sluice.index.memory.bytes"),
		ScrubInterval:     r.millis("sluice.scrub.interval.ms"),
		ScrubRate:         r.long("sluice.scrub.bytes.per.second"),
		MaxOpenFiles:      r.number("sluice.max.open.files"),
		Cleaner:           newCleaner(r),

		AdmissionDelay: r.millis("sluice.admission.delay.ms"),

		Offsets:  newOffsets(r),
		Group:    newGroup(r),
		Txn:      newTxn(r),
		Metadata: newMetadata(r),

		GroupProtocols: newGroupProtocols(r),
		Share:          newShare(r),
		Remote:         l.remoteInForce().withSafeDelay(),

		SkipUnreadable: splitList(r.str("sluice.coordinator.skip.unreadable")),
	}
	if id, ok := l.static.NodeOf(); ok {
		b.NodeID = int32(id)
	}
	_, b.Offsets.RetentionIsSet = l.at("offsets.retention.minutes", SourceStatic)
	b.MaxConnsPerIPExcept, _ = parseIPOverrides(r.str("max.connections.per.ip.overrides"))
	b.readThrottles(r)
	b.readListeners(l.static, r)
	return b
}

// readThrottles: what Kafka's throttles say counts for more than the balancer's rate.
func (b *Broker) readThrottles(r reader) {
	b.CatchUpKey = "sluice.balancer.bytes.per.second"
	if b.CatchUpRate == 0 {
		b.CatchUpRate = -1
	}
	if _, set := r.text("leader.replication.throttled.rate"); set {
		b.CatchUpKey = "leader.replication.throttled.rate"
		b.CatchUpRate = r.long(b.CatchUpKey)
	}
	if _, set := r.text("follower.replication.throttled.rate"); set {
		b.FetchRate = r.long("follower.replication.throttled.rate")
	}
}

// readListeners: where clients, other brokers and scrapers reach the broker.
func (b *Broker) readListeners(s *Static, r reader) {
	set, _ := s.listeners()
	b.Listeners, b.Advertised = set.client, set.advertised
	b.TLS = make(map[string]TLS)
	for _, listener := range b.Listeners {
		if listener.UsesTLS() {
			b.TLS[listener.Name] = s.tls(listener.Name)
		}
	}
	b.Peer, _ = s.Peer()
	for _, item := range splitList(r.str("sluice.http.listeners")) {
		b.HTTPListeners = append(b.HTTPListeners, httpAddr(item))
	}
}

// socketBuffer is a setting of a socket's buffer. Kafka's default, which its server.properties spells out
// too, leaves the buffer to the system, as -1 does: one of a fixed size does not grow with the load
// (docs/contributing/decisions.md, "Socket buffers").
func (r reader) socketBuffer(name string) int {
	if r.str(name) == r.fallback(name) {
		return -1
	}
	return r.number(name)
}

func newCleaner(r reader) Cleaner {
	c := Cleaner{
		Enabled:     r.flag("log.cleaner.enable"),
		Backoff:     r.millis("log.cleaner.backoff.ms"),
		DedupeBytes: r.number("log.cleaner.dedupe.buffer.size"),
	}
	if rate := r.double("log.cleaner.io.max.bytes.per.second"); rate < math.MaxInt64/2 {
		c.BytesPerSec = max(int64(rate), 1)
	}
	return c
}

func newOffsets(r reader) Offsets {
	return Offsets{
		Partitions:        int32(r.long("offsets.topic.num.partitions")),
		Replication:       int16(r.long("offsets.topic.replication.factor")),
		SegmentBytes:      r.number("offsets.topic.segment.bytes"),
		Retention:         units.Duration(r.long("offsets.retention.minutes"), time.Minute),
		RetentionInterval: r.millis("offsets.retention.check.interval.ms"),
		MetadataMaxBytes:  r.number("offset.metadata.max.bytes"),
		CommitTimeout:     r.millis("offsets.commit.timeout.ms"),
	}
}

func newGroup(r reader) Group {
	return Group{
		InitialDelay: r.millis("group.initial.rebalance.delay.ms"),
		MinSession:   r.millis("group.min.session.timeout.ms"),
		MaxSession:   r.millis("group.max.session.timeout.ms"),
		MaxSize:      r.number("group.max.size"),
		MaxPending:   r.number("sluice.group.max.pending.members"),
	}
}

func newTxn(r reader) Txn {
	return Txn{
		Partitions:   int32(r.long("transaction.state.log.num.partitions")),
		Replication:  int16(r.long("transaction.state.log.replication.factor")),
		MinInsync:    r.number("transaction.state.log.min.isr"),
		SegmentBytes: r.number("transaction.state.log.segment.bytes"),
		MaxTimeout:   r.millis("transaction.max.timeout.ms"),
		IDExpiry:     r.millis("transactional.id.expiration.ms"),
		TwoPhase:     r.flag("transaction.two.phase.commit.enable"),
	}
}

func newMetadata(r reader) Metadata {
	return Metadata{
		SegmentBytes:     r.number("metadata.log.segment.bytes"),
		SegmentAge:       r.millis("metadata.log.segment.ms"),
		SnapshotBytes:    r.long("metadata.log.max.record.bytes.between.snapshots"),
		SnapshotInterval: r.millis("metadata.log.max.snapshot.interval.ms"),
	}
}

// UnconfirmedKey suspends every deletion that a setting asks for. A recovery of the metadata sets it for the cluster.
const UnconfirmedKey = "sluice.settings.unconfirmed"
