package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// describeProducers answers key 61, version 0: the producers that a partition knows, and since when their
// transactions are open (KIP-664). ACL: Read Topic.
func (b *Broker) describeProducers(r *Request) {
	req := r.Body.(*kmsg.DescribeProducersRequest)
	resp := kmsg.NewPtrDescribeProducersResponse()
	seen := make(map[kafkaproto.TopicPartition]bool) // each repeat would list all producers again
	for _, t := range req.Topics {
		rt := kmsg.NewDescribeProducersResponseTopic()
		rt.Topic = t.Topic
		topic, err := b.topic(t.Topic, kafkaproto.TopicID{}, false)
		for _, n := range t.Partitions {
			tp := kafkaproto.TopicPartition{Topic: t.Topic, Partition: n}
			if seen[tp] {
				continue
			}
			seen[tp] = true
			rp := kmsg.NewDescribeProducersResponseTopicPartition()
			rp.Partition, rp.ErrorCode, rp.ErrorMessage = n, kafkaproto.Code(err), kafkaproto.Message(err)
			if err == nil {
				p, err := topic.localReplica(n)
				rp.ErrorCode, rp.ErrorMessage = kafkaproto.Code(err), kafkaproto.Message(err)
				if err == nil && topic.views == nil { // nobody writes to a view
					for _, i := range p.Producers() {
						a := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
						a.ProducerID, a.ProducerEpoch = int64(i.Producer), int32(i.Epoch)
						a.LastSequence, a.LastTimestamp = i.LastSequence, i.LastTimestamp
						a.CoordinatorEpoch, a.CurrentTxnStartOffset = i.CoordinatorEpoch, int64(i.TxnFirstOffset)
						rp.ActiveProducers = append(rp.ActiveProducers, a)
					}
				}
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	r.Respond(resp)
}

// localReplica finds this broker's replica of a partition. As in Kafka, followers describe their producers too.
func (t *Topic) localReplica(n int32) (*engine.Partition, error) {
	if n >= 0 && int(n) < len(t.Partitions) && t.Partitions[n] != nil && !t.Partitions[n].Leadership().Leading {
		return t.Partitions[n], t.Partitions[n].Offline()
	}
	return t.partition(n) // a leader responds only once it is ready
}
