package api

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/liveness"
)

// tabledPeers is others with doubted brokers. It counts the calls that would take the membership's lock.
type tabledPeers struct {
	*others
	doubted map[kafkaproto.NodeID]bool
	calls   int
}

func (r *rig) withTabledPeers() *tabledPeers {
	p := &tabledPeers{others: r.withOthers(), doubted: make(map[kafkaproto.NodeID]bool)}
	r.broker.Peers = p
	return p
}

func (p *tabledPeers) Direct(n kafkaproto.NodeID) bool  { return p.Up(n) }
func (p *tabledPeers) Alive(n kafkaproto.NodeID) bool   { return p.Up(n) }
func (p *tabledPeers) Doubted(n kafkaproto.NodeID) bool { return p.Up(n) && p.doubted[n] }

func (p *tabledPeers) Up(n kafkaproto.NodeID) bool {
	p.mu.Lock()
	p.calls++
	p.mu.Unlock()
	return p.others.Up(n)
}

func (p *tabledPeers) entry(id kafkaproto.PartitionID) liveness.Leader {
	lead, _ := p.others.Leader(id)
	lead.Live = lead.Live && p.others.Up(lead.Node)
	return lead
}

func (p *tabledPeers) Leader(id kafkaproto.PartitionID) (liveness.Leader, bool) {
	lead := p.entry(id)
	return lead, !p.Doubted(lead.Node) && lead.Live
}

func (p *tabledPeers) Leaders(topics iter.Seq2[kafkaproto.TopicID, []liveness.Leader]) {
	for topic, leaders := range topics {
		for n := range leaders {
			leaders[n] = p.entry(kafkaproto.PartitionID{Topic: topic, Partition: int32(n)})
		}
	}
}

// plainState derives a partition's entry from its definition, with a call for each fact.
func plainState(b *Broker, t *meta.Topic, n int32) kmsg.MetadataResponseTopicPartition {
	want := kmsg.MetadataResponseTopicPartition{Partition: n, Leader: -1, LeaderEpoch: -1}
	id := kafkaproto.PartitionID{Topic: t.ID, Partition: n}
	here := b.Engine.ByID(id)
	for _, node := range t.Partitions[n].Nodes() {
		want.Replicas = append(want.Replicas, int32(node))
		if !b.up(node) || (node == b.NodeID && (here == nil || here.Offline() != nil)) {
			want.OfflineReplicas = append(want.OfflineReplicas, int32(node))
		}
	}

	lead, led := b.knownLeader(id)
	if !led || slices.Contains(want.OfflineReplicas, int32(lead.Node)) {
		want.ErrorCode = kerr.LeaderNotAvailable.Code
		return want
	}

	want.Leader, want.LeaderEpoch = int32(lead.Node), int32(lead.Term)
	alone := here != nil && here.Alone()
	if lead.InSync == nil || alone {
		lead.InSync = t.Partitions[n].Nodes()
	}
	for _, node := range lead.InSync {
		if alone || b.up(node) {
			want.ISR = append(want.ISR, int32(node))
		}
	}
	return want
}

// drawnCluster is a broker whose topics, ACLs, peers and leaders a seed changes.
type drawnCluster struct {
	*rig
	rng    *rand.Rand
	peers  *tabledPeers
	topics []*Topic
	hidden map[string]bool
}

func (c *drawnCluster) someBrokers() (nodes []kafkaproto.NodeID) {
	for _, i := range c.rng.Perm(3) {
		nodes = append(nodes, kafkaproto.NodeID(7+i))
	}
	return nodes
}

func (c *drawnCluster) addTopic() {
	name := fmt.Sprint("t", len(c.topics))
	factor := 1 + c.rng.IntN(3)
	partitions := make([][]kafkaproto.NodeID, 1+c.rng.IntN(30))
	for n := range partitions {
		partitions[n] = c.someBrokers()[:factor]
	}
	c.topics = append(c.topics, c.place(name, partitions...))

	switch {
	case c.rng.IntN(4) == 0:
		c.hidden[name] = true
		c.addACLs(acl.Binding{
			Type: acl.Topic(name).Type, Name: name, Pattern: acl.Literal,
			Principal: "User:other", Host: "*", Operation: acl.Read, Permission: acl.Allow,
		})
	case factor == 1: // A view must name the factor of its source.
		c.create(name+"-view", -1, config.ViewSource, name, config.ViewFilter, "key = 'a'")
	}
}

func (c *drawnCluster) change() {
	topic := c.topics[c.rng.IntN(len(c.topics))]
	id := topic.PartitionID(c.rng.Int32N(int32(len(topic.Partitions))))
	peer := kafkaproto.NodeID(8 + c.rng.IntN(2))

	switch c.rng.IntN(8) {
	case 0:
		c.peers.setDown(peer, c.rng.IntN(3) == 0)
	case 1:
		c.peers.doubted[peer] = c.rng.IntN(3) == 0
	case 2:
		c.broker.PublishTopics(c.broker.Controller.Image())
	default:
		if err := c.broker.Engine.Delete(id); err != nil {
			c.t.Fatal(err)
		}

		lead := liveness.Leader{Node: peer, Term: kafkaproto.LeaderEpoch(1 + c.rng.IntN(9)), Live: c.rng.IntN(4) > 0}
		if size := c.rng.IntN(4); size > 0 {
			lead.InSync = c.someBrokers()[:size]
		}
		c.peers.setLeader(id, lead)
	}
}

// request draws a request, and returns the topics that its response must describe.
func (c *drawnCluster) request(version int16) (req *kmsg.MetadataRequest, visible []*meta.Topic) {
	req = &kmsg.MetadataRequest{Version: version}
	all := c.rng.IntN(2) == 0
	byID := version >= 12 && c.rng.IntN(2) == 0
	add := func(name string, id kafkaproto.TopicID) {
		switch {
		case all:
		case byID:
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{TopicID: id})
		default:
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}

	add("unknown", kafkaproto.TopicID{9})
	for t := range c.broker.Controller.Image().Topics() {
		if all || c.rng.IntN(3) > 0 {
			add(t.Name, t.ID)
			if !c.hidden[t.Name] {
				visible = append(visible, t)
			}
		}
	}
	return req, visible
}

func (c *drawnCluster) compare(client *client, version int16) {
	req, visible := c.request(version)
	ask[*kmsg.MetadataResponse](client, req, version) // It waits for elections, and may guess their results.
	time.Sleep(2 * electionWithin)
	resp := ask[*kmsg.MetadataResponse](client, req, version)

	got := slices.DeleteFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return len(t.Partitions) == 0 })
	if len(got) != len(visible) {
		c.t.Fatalf("version %d describes %d topics, want %d", version, len(got), len(visible))
	}

	for i, t := range visible {
		source := c.broker.Controller.Image().Source(t)
		if *got[i].Topic != t.Name || len(got[i].Partitions) != len(source.Partitions) {
			c.t.Fatalf("version %d has %s with %d partitions in place of %s", version, *got[i].Topic, len(got[i].Partitions), t.Name)
		}

		for n, view := range c.broker.ViewsOf(source) {
			if one := c.broker.View(source, n); fmt.Sprint(view) != fmt.Sprint(one) {
				c.t.Fatalf("%s-%d is listed as %+v, and alone as %+v", t.Name, n, view, one)
			}
			if p, want := got[i].Partitions[n], c.entryIn(version, source, n); fmt.Sprint(p) != fmt.Sprint(want) {
				c.t.Fatalf("version %d has %s-%d as %+v, want %+v", version, t.Name, n, p, want)
			}
		}
	}
}

// entryIn is plainState as a version shows it.
func (c *drawnCluster) entryIn(version int16, t *meta.Topic, n int32) kmsg.MetadataResponseTopicPartition {
	want := plainState(c.broker, t, n)
	id := kafkaproto.PartitionID{Topic: t.ID, Partition: n}

	sender := Request{Key: int16(kmsg.Metadata), Version: version}
	if want.ErrorCode != 0 && sender.needsGuess() && c.broker.electing(id) {
		if likely := c.broker.partitionFacts(id).Likely(); likely >= 0 {
			want.ErrorCode = 0
			want.Leader = int32(likely)
		}
	}

	if version < 7 {
		want.LeaderEpoch = -1
	}
	if version < 5 {
		want.OfflineReplicas = nil
	}
	return want
}

func TestMetadataAgreesWithSinglePartitions(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			r := newRig(t, rigOptions{quiet: true, config: map[string]string{
				"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"allow.everyone.if.no.acl.found": "true",
			}})
			c := &drawnCluster{rig: r, rng: rand.New(rand.NewPCG(seed, 0)), peers: r.withTabledPeers(), hidden: make(map[string]bool)}
			for range 6 {
				c.addTopic()
			}

			for _, version := range c.rng.Perm(14) {
				for range 10 {
					c.change()
				}
				c.compare(r.dial(), int16(version))
			}
		})
	}
}

// placeElsewhere creates a topic whose partitions broker 8 leads.
func (r *rig) placeElsewhere(peers *tabledPeers, name string, partitions int) *Topic {
	topic := r.place(name, slices.Repeat([][]kafkaproto.NodeID{{8, 9}}, partitions)...)
	for n := range int32(partitions) {
		if err := r.broker.Engine.Delete(topic.PartitionID(n)); err != nil {
			r.t.Fatal(err)
		}
		peers.setLeader(topic.PartitionID(n), liveness.Leader{Node: 8, Term: 1, Live: true})
	}

	r.broker.PublishTopics(r.broker.Controller.Image())
	return topic
}

func TestMetadataCostsNoLockOrAllocationForAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 500
		r := newRig(t, rigOptions{quiet: true})
		peers := r.withTabledPeers()
		r.placeElsewhere(peers, "t", partitions)
		c := r.dial()

		allocations := testing.AllocsPerRun(5, func() {
			peers.calls = 0
			c.send(metadataOfT(12))
			if _, err := c.frame(); err != nil {
				t.Fatal(err)
			}
		})
		if allocations > partitions/5 || peers.calls > 20 {
			t.Errorf("%d partitions took %v allocations and %d calls of the membership", partitions, allocations, peers.calls)
		}
	})
}

// A waiting request checks only a sample of its partitions, but must not respond before the others have leaders.
func TestMetadataWaitsForEveryElection(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			const partitions = 4 * maxAwaited
			r := newRig(t, rigOptions{quiet: true})
			peers := r.withTabledPeers()
			topic := r.placeElsewhere(peers, "t", partitions)
			peers.setDown(8, true)

			c, req := r.dial(), metadataOfT(12)
			c.send(req)
			for i, n := range rand.New(rand.NewPCG(seed, 0)).Perm(partitions) {
				if i == 0 || i > partitions-5 {
					time.Sleep(3 * longestLook)
				}
				peers.setLeader(topic.PartitionID(int32(n)), liveness.Leader{Node: 9, Term: 2, Live: true})
			}

			for _, p := range c.receive(req).(*kmsg.MetadataResponse).Topics[0].Partitions {
				if p.Leader != 9 {
					t.Fatalf("seed %d: the response has %+v", seed, p)
				}
			}
		})
	}
}
