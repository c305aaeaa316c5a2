package admin

import (
	"slices"
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
)

// counts is what the partitions add up to.
type counts struct {
	here, offline int // replicas of this broker, and those whose log is not usable
	led, moving   int // partitions that it leads, and those that are on their way to other replicas
	// Of those led: with a replica out of sync, with fewer in sync than min.insync.replicas, with as many.
	underReplicated, underMin, atMin int
	all, leaderless, unpreferred     int // partitions of the cluster
}

func (n *counts) add(self kafkaproto.NodeID, part *meta.Partition, p *engine.Partition, v *api.PartitionView, least int) {
	n.all++
	if v.Leader < 0 && !v.Opening {
		n.leaderless++
	}
	if len(v.Replicas) > 0 && int32(v.Leader) != v.Replicas[0] {
		n.unpreferred++
	}
	if slices.Contains(v.Replicas, int32(self)) {
		n.here++
		if p == nil || p.Offline() != nil {
			n.offline++
		}
	}
	if v.Leader != self {
		return
	}
	n.led++
	if !part.Settled() {
		n.moving++
	}
	if len(v.InSync) < len(v.Replicas) {
		n.underReplicated++
	}
	switch least = min(least, len(v.Replicas)); {
	case len(v.InSync) < least:
		n.underMin++
	case len(v.InSync) == least:
		n.atMin++
	}
}

// collectTopics goes through the partitions (M4).
func (c *collector) collectTopics(s *sink) {
	img, lead := c.Broker.Controller.Image(), c.Broker.Controller.Leadership()
	active, each := lead.Leading && lead.Ready, c.each()
	topics, reports := c.Broker.Topics(), active || c.standsIn(img)
	var n counts
	lacking := lacking{until: c.Broker.Clock.Now().Add(lagsWithin)}
	for t := range img.Topics() {
		topic := topics[t.Name]
		if topic == nil || topic.ID != t.ID {
			continue // it is about to be shown
		}
		if reports {
			s.set("kafka_topic_partitions", float64(len(img.Source(t).Partitions)), t.Name)
		}
		collectTraffic(s, topic.Stats, t.Name)
		if t.IsView() {
			collectView(s, &topic.Stats.View, t.Name)
		}
		for i, v := range c.Broker.ViewsOf(t) {
			p := c.Broker.Engine.ByID(kafkaproto.PartitionID{Topic: t.ID, Partition: i})
			n.add(c.Broker.NodeID, &t.Partitions[i], p, &v, topic.Config.MinInsync)
			if v.Leader == c.Broker.NodeID {
				lacking.add(p, c.Broker.Clock.Now)
			}
			if each {
				c.collectPartition(s, []string{t.Name, strconv.Itoa(int(i))}, p, &v, topic.Config.MinInsync, reports)
			}
		}
	}
	collectTraffic(s, &c.Broker.Stats.All, "")
	s.flag("sluice_metrics_partitions_left_out", !each)
	collectCounts(s, &n)
	lacking.collect(s)
	if reports {
		s.set("kafka_brokers", float64(len(c.liveBrokers(img))))
	}
	if !active { // whose numbers are zeros: sums are right
		n = counts{}
		img = meta.Empty()
	}
	collectCluster(s, img, &n)
}

// liveBrokers returns the brokers that clients can use, in the order of their ids.
func (c *collector) liveBrokers(img *meta.Image) (ids []kafkaproto.NodeID) {
	for _, o := range img.Brokers() {
		if o.ID == c.Broker.NodeID || !o.Fenced && c.Broker.Hears(o.ID) || c.Broker.Peers != nil && c.Broker.Peers.Leads(o.ID) {
			ids = append(ids, o.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// standsIn reports whether this broker exports the cluster's series because there is no active controller. kafka_exporter
// reads them from Metadata, so alerts expect them during such an outage.
func (c *collector) standsIn(img *meta.Image) bool {
	lead, live := c.Broker.Controller.Leadership(), c.liveBrokers(img)
	return (lead.Leader < 0 || lead.Leading || !c.Broker.Hears(lead.Leader)) && len(live) > 0 && live[0] == c.Broker.NodeID
}

// collectView tells what the readers of a view have cost.
func collectView(s *sink, v *view.Stats, topic string) {
	s.set("sluice_view_scanned_records_total", float64(v.Scanned.Load()), topic)
	s.set("sluice_view_matched_records_total", float64(v.Matched.Load()), topic)
	s.set("sluice_view_scanned_bytes_total", float64(v.Bytes.Load()), topic)
	s.set("sluice_view_errors_total", float64(v.Errors.Load()), topic)
}

// each tells whether partitions have series of their own: when this broker does not lead too many of them.
func (c *collector) each() bool {
	led := 0
	for _, p := range c.Broker.Engine.All() {
		if p.Leadership().Leading {
			led++
		}
	}
	return led <= c.Broker.Config.Broker().MetricsPartitions
}

func collectCounts(s *sink, n *counts) {
	const manager = "kafka_server_replicamanager_"
	for name, v := range map[string]int{
		"partitioncount": n.here, "leadercount": n.led, "offlinereplicacount": n.offline,
		"underreplicatedpartitions": n.underReplicated, "underminisrpartitioncount": n.underMin,
		"atminisrpartitioncount": n.atMin, "reassigningpartitions": n.moving,
	} {
		s.set(manager+name, float64(v))
	}
}

// collectCluster is what the active controller tells of all brokers and partitions.
func collectCluster(s *sink, img *meta.Image, n *counts) {
	fenced := 0
	for _, o := range img.Brokers() {
		if o.Fenced {
			fenced++
		}
	}
	const controller = "kafka_controller_kafkacontroller_"
	for name, v := range map[string]int{
		"activebrokercount": len(img.Brokers()) - fenced, "fencedbrokercount": fenced,
		"globaltopiccount": img.TopicCount(), "globalpartitioncount": n.all,
		"offlinepartitionscount": n.leaderless, "preferredreplicaimbalancecount": n.unpreferred,
	} {
		s.set(controller+name, float64(v))
	}
}

// collectPartition gives the series of one partition: of its leader, of each replica the size, and by the
// node that reports the cluster those of one that nobody leads.
func (c *collector) collectPartition(
	s *sink, labels []string, p *engine.Partition, v *api.PartitionView, least int, reports bool,
) {
	usable := p != nil && p.Offline() == nil
	if usable {
		s.set("kafka_log_log_size", float64(p.Size()), labels...)
	}
	led := v.Leader == c.Broker.NodeID
	if !led && (v.Leader >= 0 || v.Opening || !reports) {
		return
	}
	const partition = "kafka_topic_partition_"
	s.set(partition+"leader", float64(v.Leader), labels...)
	s.flag(partition+"leader_is_preferred", len(v.Replicas) > 0 && int32(v.Leader) == v.Replicas[0], labels...)
	s.set(partition+"replicas", float64(len(v.Replicas)), labels...)
	s.set(partition+"in_sync_replica", float64(len(v.InSync)), labels...)
	s.flag(partition+"under_replicated_partition", len(v.InSync) < len(v.Replicas), labels...)
	if !led || !usable {
		return
	}
	s.set(partition+"current_offset", float64(p.HighWatermark()), labels...)
	s.set(partition+"oldest_offset", float64(p.LogStart()), labels...)
	least = min(least, len(v.Replicas))
	const cluster = "kafka_cluster_partition_"
	s.set(cluster+"replicascount", float64(len(v.Replicas)), labels...)
	s.flag(cluster+"underreplicated", len(v.InSync) < len(v.Replicas), labels...)
	s.flag(cluster+"underminisr", len(v.InSync) < least, labels...)
	s.flag(cluster+"atminisr", len(v.InSync) == least, labels...)
}
