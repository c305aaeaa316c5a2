package cli

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

// clusterView is what a cluster says of itself, by nothing but Kafka's protocol.
type clusterView struct {
	id         string
	controller int32 // -1: none is known
	brokers    []brokerView
	partitions []partitionView
	// marks: the cluster keeps in mind which brokers are to be emptied; balances: it moves replicas by itself.
	// Sluice does.
	marks, balances bool
	from            *kgo.Broker // who told all this

	ackedGroups map[string][]string // retention.acked.groups by topic
}

// The states of a broker.
const (
	brokerUp      = "up"
	brokerFenced  = "fenced"      // the controller has not heard from it
	brokerSilent  = "unreachable" // the cluster counts on it, and it does not answer here
	brokerMissing = "missing"     // it has replicas, and no broker is listed under its id
)

type brokerView struct {
	id      int32
	address string // "" when it is missing
	rack    string
	state   string
	why     string // it does not answer; "" when it does
	// draining: it is to be emptied.
	draining bool
	disk     diskView
	unusable map[tp]bool // of its replicas
}

// partitionView is a partition. While it is moved its replicas are the old and the new ones.
type partitionView struct {
	tp
	topicID          kafkaproto.TopicID // zero: the cluster has none
	leader           int32              // -1: none
	replicas, inSync []int32
	offline          []int32
	adding, removing []int32
	minISR           int
	internal         bool // the brokers' own
	// silent: the leader's broker does not answer.
	silent bool
}

// wanted are the replicas that are to be there in the end, the preferred leader first.
func (p *partitionView) wanted() []int32 {
	return slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return slices.Contains(p.removing, id) })
}

func (p *partitionView) moving() bool { return len(p.adding)+len(p.removing) > 0 }

// leaderless tells whether nobody can be asked for the partition.
func (p *partitionView) leaderless() bool { return p.leader < 0 || p.silent }

// underReplicated, underMinISR and atMinISR are as kafka-topics.sh has them.
func (p *partitionView) underReplicated() bool {
	return len(p.inSync) < len(p.replicas)-len(p.adding)
}
func (p *partitionView) underMinISR() bool { return len(p.inSync) < p.least() }
func (p *partitionView) atMinISR() bool    { return len(p.inSync) == p.least() }

// least is how many replicas must be in sync for acks=all: no more than there are.
func (p *partitionView) least() int { return min(p.minISR, len(p.wanted())) }

// viewCluster asks a broker that answers for all there is to know: others may hang, and it is then that somebody
// looks.
func viewCluster(ctx context.Context, c *client) (*clusterView, error) {
	b, err := c.answering(ctx)
	if err != nil {
		return nil, err
	}
	return viewFrom(ctx, c, b)
}

// viewFrom is the cluster as one broker sees it, and which of the others answer from here.
func viewFrom(ctx context.Context, c *client, b *kgo.Broker) (*clusterView, error) {
	v, err := toldBy(ctx, b)
	if err != nil {
		return nil, err
	}
	c.knock(ctx, v)
	v.findSilent()
	return v, ctx.Err()
}

// toldBy is what one broker says of the cluster.
func toldBy(ctx context.Context, b *kgo.Broker) (*clusterView, error) {
	// Asked before and after: a move that begins or ends in between would look like no move, with old and new
	// replicas together.
	moves := make(map[tp]kmsg.ListPartitionReassignmentsResponseTopicPartition)
	if err := askMoves(ctx, b, moves); err != nil {
		return nil, err
	}
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, b)
	if err != nil {
		return nil, err
	}
	v := &clusterView{controller: meta.ControllerID, from: b}
	if meta.ClusterID != nil {
		v.id = *meta.ClusterID
	}
	for _, t := range meta.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, kafkaf("topic "+*t.Topic, err, "")
		}
		for _, p := range t.Partitions {
			v.partitions = append(v.partitions, partitionView{
				tp: tp{*t.Topic, p.Partition}, topicID: t.TopicID, leader: p.Leader, replicas: p.Replicas, inSync: p.ISR,
				offline: p.OfflineReplicas, minISR: 1, internal: t.IsInternal,
			})
		}
	}
	slices.SortFunc(v.partitions, func(a, b partitionView) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	if err := askMoves(ctx, b, moves); err != nil {
		return nil, err
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		if m, ok := moves[p.tp]; ok {
			p.replicas, p.adding, p.removing = m.Replicas, m.AddingReplicas, m.RemovingReplicas
		}
	}
	if err := v.askMinISRs(ctx, b); err != nil {
		return nil, err
	}
	if err := v.askBrokers(ctx, b, meta.Brokers); err != nil {
		return nil, err
	}
	v.addMissing()
	return v, nil
}

// findSilent notes the partitions whose leader's broker does not answer.
func (v *clusterView) findSilent() {
	for i := range v.partitions {
		p := &v.partitions[i]
		p.silent = slices.ContainsFunc(v.brokers, func(b brokerView) bool { return b.id == p.leader && b.state != brokerUp })
	}
}

// answering gives the first of the seeds that answers.
func (c *client) answering(ctx context.Context) (*kgo.Broker, error) {
	var asked sync.WaitGroup
	defer asked.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	seeds := c.SeedBrokers()
	type answer struct {
		from *kgo.Broker
		err  error
	}
	answers := make(chan answer, len(seeds))
	for _, b := range seeds {
		asked.Go(func() { answers <- answer{b, alive(ctx, b)} })
	}
	var err error
	for range seeds {
		a := <-answers
		if a.err == nil {
			return a.from, nil
		}
		err = a.err
	}
	return nil, err
}

// alive asks a broker for a sign of life.
func alive(ctx context.Context, b *kgo.Broker) error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice", softwareVersion(version())
	_, err := b.Request(ctx, req)
	return err
}

// askMinISRs asks for min.insync.replicas. A topic that is deleted meanwhile keeps Kafka's default.
func (v *clusterView) askMinISRs(ctx context.Context, b *kgo.Broker) error {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for i, p := range v.partitions {
		if i > 0 && p.topic == v.partitions[i-1].topic {
			continue
		}
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, p.topic
		r.ConfigNames = []string{"min.insync.replicas", config.ViewSource, ackedGroupsKey}
		req.Resources = append(req.Resources, r)
	}
	if len(req.Resources) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, b)
	if err != nil {
		return err
	}
	v.ackedGroups = make(map[string][]string)
	mins, views := make(map[string]int), make(map[string]bool)
	for _, r := range resp.Resources {
		err := kerr.ErrorForCode(r.ErrorCode)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return kafkaf("settings of "+r.ResourceName, err, "")
		}
		for _, s := range r.Configs {
			if s.Value == nil || *s.Value == "" {
				continue
			}
			switch s.Name {
			case config.ViewSource:
				views[r.ResourceName] = true
			case ackedGroupsKey:
				v.ackedGroups[r.ResourceName] = strings.Split(*s.Value, ",")
			default:
				mins[r.ResourceName], _ = strconv.Atoi(*s.Value)
			}
		}
	}
	// A view has no replicas of its own: those that it shows are its source's.
	v.partitions = slices.DeleteFunc(v.partitions, func(p partitionView) bool { return views[p.topic] })
	for i := range v.partitions {
		p := &v.partitions[i]
		p.minISR = max(p.minISR, mins[p.topic])
	}
	return nil
}

// askMoves asks which partitions are being moved. A cluster that cannot tell moves none.
func askMoves(ctx context.Context, b *kgo.Broker, into map[tp]kmsg.ListPartitionReassignmentsResponseTopicPartition) error {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, b)
	if err != nil {
		return ctx.Err()
	}
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			into[tp{t.Topic, r.Partition}] = r
		}
	}
	return nil
}

// askBrokers takes the brokers that DescribeCluster lists, fenced ones too where it can; else Metadata's.
func (v *clusterView) askBrokers(ctx context.Context, b *kgo.Broker, told []kmsg.MetadataResponseBroker) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, b)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	add := func(id int32, host string, port int32, rack *string, fenced bool) {
		b := brokerView{id: id, address: net.JoinHostPort(host, strconv.Itoa(int(port))), state: brokerUp}
		if rack != nil {
			b.rack = *rack
		}
		if fenced {
			b.state = brokerFenced
		}
		v.brokers = append(v.brokers, b)
	}
	if err == nil {
		for _, b := range resp.Brokers {
			add(b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced)
		}
		return nil
	}
	for _, b := range told { // it is older than Kafka 2.8, or does not tell us
		add(b.NodeID, b.Host, b.Port, b.Rack, false)
	}
	return ctx.Err()
}

// addMissing adds the brokers that have replicas and that nobody lists, and sorts all.
func (v *clusterView) addMissing() {
	known := make(map[int32]bool)
	for _, b := range v.brokers {
		known[b.id] = true
	}
	for _, p := range v.partitions {
		for _, id := range p.replicas {
			if !known[id] {
				known[id] = true
				v.brokers = append(v.brokers, brokerView{id: id, state: brokerMissing})
			}
		}
	}
	slices.SortFunc(v.brokers, func(a, b brokerView) int { return cmp.Compare(a.id, b.id) })
}

// answerBound is how long a broker may take to say that it is there.
const answerBound = 2 * time.Second

// lookBound is how long all of a view may take where there will be another one.
const lookBound = 5 * time.Second

// knock asks each broker whether it is there and is to be emptied, all at once.
func (c *client) knock(ctx context.Context, v *clusterView) {
	ctx, cancel := context.WithTimeout(ctx, answerBound)
	defer cancel()
	var wg sync.WaitGroup
	settings := make([]map[string]string, len(v.brokers))
	for i := range v.brokers {
		b := &v.brokers[i]
		if b.state == brokerMissing {
			continue
		}
		missed := v.missed(b.id)
		wg.Go(func() {
			var err error
			if settings[i], err = c.visit(ctx, b, missed); err == nil {
				return
			}
			if b.why = why(err); b.state == brokerUp {
				b.state = brokerSilent
			}
		})
	}
	wg.Wait()
	for i, s := range settings {
		if value, ok := s[config.DrainKey]; ok {
			v.marks, v.brokers[i].draining = true, value == "true"
		}
		v.balances = v.balances || s[balancerKey] == "true"
	}
}

const balancerKey = "sluice.balancer.enable"

// visit asks who is at a broker's address for a sign of life, and for what Sluice knows of how it is to be
// loaded; missed are topics of which it has replicas that are not in sync. The protocol's client itself knows no fenced brokers.
func (c *client) visit(ctx context.Context, b *brokerView, missed []string) (map[string]string, error) {
	cl, at, err := c.at(b.address)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	if err := alive(ctx, at); err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(b.id))
	r.ConfigNames = []string{config.DrainKey, balancerKey, reserveKey}
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(ctx, at)
	if err != nil {
		return nil, err
	}
	out := make(map[string]string)
	for _, r := range resp.Resources {
		for _, s := range r.Configs {
			if s.Value != nil {
				out[s.Name] = *s.Value
			}
		}
	}
	b.disk = askDisk(ctx, at, out[reserveKey])
	b.unusable = askUnusable(ctx, at, b.id, missed)
	return out, nil
}

// at gives who is at an address, and the client to close behind it.
func (c *client) at(address string) (*kgo.Client, *kgo.Broker, error) {
	cl, err := kgo.NewClient(append(slices.Clone(c.opts), kgo.SeedBrokers(address))...)
	if err != nil {
		return nil, nil, err
	}
	return cl, cl.SeedBrokers()[0], nil
}

// where gives the partitions of which a condition holds.
func (v *clusterView) where(cond func(*partitionView) bool) []*partitionView {
	var out []*partitionView
	for i := range v.partitions {
		if p := &v.partitions[i]; cond(p) {
			out = append(out, p)
		}
	}
	return out
}

// away are the brokers that are not up.
func (v *clusterView) away() []int32 {
	var out []int32
	for _, b := range v.brokers {
		if b.state != brokerUp {
			out = append(out, b.id)
		}
	}
	return out
}

// keeps counts the partitions with a replica on a broker.
func (v *clusterView) keeps(broker int32) int {
	return len(v.where(func(p *partitionView) bool { return slices.Contains(p.replicas, broker) }))
}
