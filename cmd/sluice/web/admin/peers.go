package admin

import (
	"strconv"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// lagsWithin bounds the time in which a scrape looks up what other brokers lack.
const lagsWithin = 500 * time.Millisecond

// lacking sums up what the other brokers lack of the partitions that this one leads.
type lacking struct {
	until time.Time
	late  bool // not all was looked up: nothing is told
	of    map[kafkaproto.NodeID]*engine.Follower
	most  int64 // records of one partition
}

func (l *lacking) add(p *engine.Partition, now func() time.Time) {
	if l.late = l.late || now().After(l.until); l.late {
		return
	}
	for _, f := range p.Followers() {
		if l.of == nil {
			l.of = make(map[kafkaproto.NodeID]*engine.Follower)
		}
		sum := l.of[f.Node]
		if sum == nil {
			sum = &engine.Follower{Node: f.Node}
			l.of[f.Node] = sum
		}
		sum.Records += f.Records
		sum.Bytes += f.Bytes
		sum.Behind = max(sum.Behind, f.Behind)
		l.most = max(l.most, f.Records)
	}
}

func (l *lacking) collect(s *sink) {
	if l.late {
		return
	}
	s.set("kafka_server_replicafetchermanager_maxlag", float64(l.most))
	for node, f := range l.of {
		label := strconv.Itoa(int(node))
		s.set("sluice_peer_lag_records", float64(f.Records), label)
		s.set("sluice_peer_lag_bytes", float64(f.Bytes), label)
		s.set("sluice_peer_lag_seconds", f.Behind.Seconds(), label)
	}
}

// collectPeers gives what goes between the brokers, and what has happened to what is led here.
func (c *collector) collectPeers(s *sink) {
	r := c.Replication
	s.set("kafka_server_replicamanager_isrshrinks_total", float64(r.shrinks.Load()))
	s.set("kafka_server_replicamanager_isrexpands_total", float64(r.expands.Load()))
	s.summary("kafka_controller_controllerstats_leaderelectionrateandtimems", uint64(r.elections.Load()),
		float64(r.elected.Load())/float64(time.Millisecond))
	for reason, n := range c.Broker.Engine.Transfers() {
		s.set("sluice_leadership_transfers_total", float64(n), reason)
	}
	var in, out int64
	if c.Peers != nil {
		for _, p := range c.Peers() {
			label := strconv.Itoa(int(p.Node))
			s.flag("sluice_peer_up", p.Up, label)
			s.set("sluice_peer_sent_bytes_total", float64(p.Sent), label)
			s.set("sluice_peer_received_bytes_total", float64(p.Received), label)
			s.set("sluice_peer_waiting_bytes", float64(p.Waiting), label)
			s.set("sluice_peer_dropped_messages_total", float64(p.Dropped), label)
			in, out = in+p.Received, out+p.Sent
		}
	}
	if c.Broker.Node != nil {
		for _, r := range c.Broker.Node.RoundTrips() {
			s.set("sluice_peer_round_trip_seconds", r.Ms/1000, strconv.Itoa(int(r.Node)))
		}
	}
	s.set("kafka_server_brokertopicmetrics_replicationbytesin_total", float64(in))
	s.set("kafka_server_brokertopicmetrics_replicationbytesout_total", float64(out))
}
