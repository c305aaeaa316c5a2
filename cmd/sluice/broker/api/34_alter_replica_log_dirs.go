package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
)

// alterReplicaLogDirs answers key 34, versions 0 to 2: which directory of this broker is to hold a
// replica. A broker has one (ruling 1): it holds all of them, and another is not found. ACL: Alter Cluster.
func (b *Broker) alterReplicaLogDirs(r *Request) {
	req := r.Body.(*kmsg.AlterReplicaLogDirsRequest)
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	disk, _ := b.Engine.Disk() // where it is it knows without asking
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			rt := kmsg.NewAlterReplicaLogDirsResponseTopic()
			rt.Topic = t.Topic
			topic, _ := b.topic(t.Topic, kafkaproto.TopicID{}, false)
			for _, n := range t.Partitions {
				rp := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				rp.Partition = n
				if d.Dir != disk.Dir {
					rp.ErrorCode = kerr.LogDirNotFound.Code
				} else if !topic.isHere(n) {
					rp.ErrorCode = kerr.UnknownTopicOrPartition.Code
				}
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
	}
	r.Respond(resp)
}

// isHere tells whether this broker has a replica of a partition; a nil topic has none, nor has a view.
func (t *Topic) isHere(n int32) bool {
	return t != nil && t.views == nil && n >= 0 && int(n) < len(t.Partitions) && t.Partitions[n] != nil
}
