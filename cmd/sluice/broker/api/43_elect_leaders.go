package api

import (
	"cmp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// Types of elections (KIP-460).
const (
	electPreferred = 0
	electUnclean   = 1
)

// electLeaders answers key 43, versions 0 to 2: has preferred replicas lead again. It asks the brokers
// that lead and waits for them, so it runs off the connection's reader. Null topics are all; what needs
// no election is left out of that answer.
//
// An unclean election finds nobody eligible: what a majority has lost is not given up by a request that
// any tool sends (docs/reference/compatibility.md).
//
// v0 knows preferred elections alone. ACL: Alter Cluster.
func (b *Broker) electLeaders(r *Request) {
	req := r.Body.(*kmsg.ElectLeadersRequest)
	var err error
	switch {
	case req.ElectionType != electPreferred && req.ElectionType != electUnclean:
		err = kafkaproto.Faultf(kerr.InvalidRequest, "Unknown election type %d", req.ElectionType)
	case req.TimeoutMillis <= 0:
		err = kerr.RequestTimedOut
	}
	img := b.Controller.Image()
	all := req.Topics == nil
	if all {
		for t := range img.Topics() {
			if t.IsView() {
				continue // its source is among them
			}
			if img.Seeding(t) {
				continue
			}
			req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: t.Name, Partitions: numbers(len(t.Partitions))})
		}
	}
	var asked elections
	for _, t := range req.Topics {
		for _, n := range t.Partitions {
			e := election{topic: t.Topic, partition: n, err: err}
			if err == nil {
				b.judge(img, &e, req.ElectionType == electUnclean)
			}
			asked = append(asked, &e)
		}
	}
	b.spawn(func() {
		b.elect(asked)
		r.Respond(asked.response(req.Topics, err, all))
	})
}

// election is one partition that is to have another leader.
type election struct {
	topic     string
	partition int32
	leader    kafkaproto.NodeID // now
	wish      engine.Election
	err       error
}

type elections []*election

// judge says who is to lead a partition, or why nobody else is.
func (b *Broker) judge(img *meta.Image, e *election, unclean bool) {
	t := img.Topic(e.topic)
	if t != nil {
		t = img.Source(t) // whose leaders are those of its views
	}
	switch {
	case t == nil:
		e.err = kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "No such topic as %s", e.topic)
		return
	case e.partition < 0 || int(e.partition) >= len(t.Partitions):
		e.err = kafkaproto.Faultf(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", e.topic, e.partition)
		return
	}
	st := b.partitionState(t, e.partition)
	p := placement.Partition{Replicas: t.Partitions[e.partition].Target(), Leader: kafkaproto.NodeID(st.leader), InSync: nodeIDs(st.isr)}
	var there []placement.Broker
	for _, id := range p.Replicas {
		if n := img.Node(id); n != nil {
			there = append(there, placement.Broker{ID: id, Fenced: n.Fenced || !b.up(id), Stopping: n.Stopping})
		}
	}
	to, err := placement.Elect(p, there, unclean)
	if err == nil && unclean {
		err = kafkaproto.Faultf(kerr.EligibleLeadersNotAvailable, "Eligible topic partition leaders are not "+
			"available: no replica is known to have all acknowledged records, and unclean election is not supported.")
	}
	e.leader, e.err = p.Leader, err
	e.wish = engine.Election{Partition: kafkaproto.PartitionID{Topic: t.ID, Partition: e.partition}, To: to}
}

// elect asks each broker that leads, all at once, and notes what came of it.
func (b *Broker) elect(asked elections) {
	var open elections
	for _, e := range asked {
		if e.err == nil {
			open = append(open, e)
		}
	}
	slices.SortStableFunc(open, func(a, b *election) int { return cmp.Compare(a.leader, b.leader) })
	var wg sync.WaitGroup
	for len(open) > 0 {
		leader, n := open[0].leader, 0
		var wishes []engine.Election
		for ; n < len(open) && open[n].leader == leader; n++ {
			wishes = append(wishes, open[n].wish)
		}
		part := open[:n]
		open = open[n:]
		wg.Go(func() {
			for i, err := range b.Peers.Elect(leader, wishes) {
				part[i].err = err
			}
		})
	}
	wg.Wait()
}

// response answers for the topics, in whose order the elections are.
func (l elections) response(topics []kmsg.ElectLeadersRequestTopic, err error, all bool) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.ErrorCode = kafkaproto.Code(err)
	for _, t := range topics {
		rt := kmsg.NewElectLeadersResponseTopic()
		rt.Topic = t.Topic
		for _, e := range l[:len(t.Partitions)] {
			if all && kafkaproto.Code(e.err) == kerr.ElectionNotNeeded.Code {
				continue
			}
			rp := kmsg.NewElectLeadersResponseTopicPartition()
			rp.Partition, rp.ErrorCode, rp.ErrorMessage = e.partition, kafkaproto.Code(e.err), kafkaproto.Message(e.err)
			rt.Partitions = append(rt.Partitions, rp)
		}
		l = l[len(t.Partitions):]
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}
