package api

import (
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

// controllerListener is what the listener for other brokers is called in answers, as it mostly is in Kafka.
const controllerListener = "CONTROLLER"

// describeQuorum answers key 55, versions 0 to 2: who keeps the metadata, who votes, and how far each has
// come. The active controller is asked, so it runs off the connection's reader. It describes one partition
// that has no name of its own among the topics; of all others Kafka says that they are not here.
//
// v1 brings times, v2 directories, addresses and messages. ACL: Describe Cluster.
func (b *Broker) describeQuorum(r *Request) {
	req := r.Body.(*kmsg.DescribeQuorumRequest)
	resp := kmsg.NewPtrDescribeQuorumResponse()
	_, tp := quorum.MetadataPartition()
	if len(req.Topics) == 1 && len(req.Topics[0].Partitions) == 1 && req.Topics[0].Topic == tp.Topic &&
		req.Topics[0].Partitions[0].Partition == tp.Partition {
		b.spawn(func() {
			q, err := b.Controller.Quorum()
			if err != nil {
				resp.ErrorCode, resp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
			} else {
				b.putQuorum(resp, &q)
				if calls.Verdict.Has(&req.UnknownTags) {
					calls.Verdict.Put(&resp.UnknownTags, q.Verdict)
				}
			}
			r.Respond(resp)
		})
		return
	}
	for _, t := range req.Topics {
		rt := kmsg.NewDescribeQuorumResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewDescribeQuorumResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, kerr.UnknownTopicOrPartition.Code
			rp.ErrorMessage = kmsg.StringPtr("This server does not host this topic-partition.")
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	r.Respond(resp)
}

func (b *Broker) putQuorum(resp *kmsg.DescribeQuorumResponse, q *quorum.Quorum) {
	_, tp := quorum.MetadataPartition()
	rp := kmsg.NewDescribeQuorumResponseTopicPartition()
	rp.Partition, rp.LeaderID, rp.LeaderEpoch = tp.Partition, int32(q.Leader), int32(q.Epoch)
	rp.HighWatermark = int64(q.HighWatermark)
	for _, of := range q.Replicas {
		s := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		s.ReplicaID, s.LogEndOffset = int32(of.Node), int64(of.End)
		s.ReplicaDirectoryID, _ = kafkaproto.ParseTopicID(of.Directory) // zeros of one that is not known
		s.LastFetchTimestamp, s.LastCaughtUpTimestamp = of.HeardMs, of.CaughtUpMs
		if !of.Votes {
			rp.Observers = append(rp.Observers, s)
			continue
		}
		rp.CurrentVoters = append(rp.CurrentVoters, s)
		resp.Nodes = append(resp.Nodes, b.controllerNode(of.Node))
	}
	rt := kmsg.NewDescribeQuorumResponseTopic()
	rt.Topic, rt.Partitions = tp.Topic, append(rt.Partitions, rp)
	resp.Topics = append(resp.Topics, rt)
}

// controllerNode is where a broker's peers reach it; one that is alone has no listener for them.
func (b *Broker) controllerNode(id kafkaproto.NodeID) kmsg.DescribeQuorumResponseNode {
	rn := kmsg.NewDescribeQuorumResponseNode()
	rn.NodeID = int32(id)
	if n := b.Controller.Image().Node(id); n != nil && n.Peer != "" {
		host, port, err := net.SplitHostPort(n.Peer)
		number, err2 := strconv.ParseUint(port, 10, 16)
		if err == nil && err2 == nil {
			l := kmsg.NewDescribeQuorumResponseNodeListener()
			l.Name, l.Host, l.Port = controllerListener, host, uint16(number)
			rn.Listeners = append(rn.Listeners, l)
		}
	}
	return rn
}
