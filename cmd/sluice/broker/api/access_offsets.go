package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto"
)

func offsetCommitRule(r *Request, req *kmsg.OffsetCommitRequest) kmsg.Response {
	groupErr := r.check(acl.Read, acl.Group(req.Group))
	check := func(t kmsg.OffsetCommitRequestTopic) error {
		if groupErr != nil {
			return groupErr
		}
		return r.checkTopic(acl.Read, t.Topic, t.TopicID, r.Version >= 10)
	}
	empty := withhold(r, &req.Topics, check, func(resp *kmsg.OffsetCommitResponse, t kmsg.OffsetCommitRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	})
	return cmp.Or(empty, r.rejection(groupErr))
}

func offsetFetchRule(r *Request, req *kmsg.OffsetFetchRequest) kmsg.Response {
	if r.Version < 8 {
		return singleOffsetFetchRule(r, req)
	}
	wantsAll := make(map[string]bool)
	for _, g := range req.Groups {
		wantsAll[g.Group] = wantsAll[g.Group] || g.Topics == nil
	}
	amend(r, func(resp *kmsg.OffsetFetchResponse) {
		for i := range resp.Groups {
			r.maskOffsets(&resp.Groups[i], wantsAll[resp.Groups[i].Group])
		}
	})
	check := func(g kmsg.OffsetFetchRequestGroup) error { return r.check(acl.Describe, acl.Group(g.Group)) }
	return withhold(r, &req.Groups, check, func(resp *kmsg.OffsetFetchResponse, g kmsg.OffsetFetchRequestGroup, err error) {
		resp.Groups = append(resp.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: kafkaproto.Code(err)})
	})
}

// maskOffsets omits the denied topics of a request for all offsets, and otherwise replaces their offsets with errors.
func (r *Request) maskOffsets(g *kmsg.OffsetFetchResponseGroup, all bool) {
	byID := r.Version >= 10
	for _, t := range takeAll(&g.Topics) {
		if known, err := r.broker.topic(t.Topic, t.TopicID, byID); all && (err != nil || r.hides(known.Name)) {
			continue
		}
		if all { // The client has not named the topic.
			g.Topics = append(g.Topics, t)
			continue
		}
		if err := r.checkTopic(acl.Describe, t.Topic, t.TopicID, byID); err != nil {
			for _, p := range takeAll(&t.Partitions) {
				rp := appendNew(&t.Partitions)
				rp.Partition, rp.Offset, rp.Metadata, rp.ErrorCode = p.Partition, -1, new(""), kafkaproto.Code(err)
			}
		}
		g.Topics = append(g.Topics, t)
	}
}

func singleOffsetFetchRule(r *Request, req *kmsg.OffsetFetchRequest) kmsg.Response {
	groupErr := r.check(acl.Describe, acl.Group(req.Group))
	if groupErr != nil && r.Version >= 2 { // version 1 has no top-level error
		return r.rejection(groupErr)
	}
	if len(req.Topics) == 0 {
		amend(r, func(resp *kmsg.OffsetFetchResponse) {
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool { return r.hides(t.Topic) })
		})
		return r.rejection(groupErr)
	}
	check := func(t kmsg.OffsetFetchRequestTopic) error {
		return cmp.Or(groupErr, r.check(acl.Describe, acl.Topic(t.Topic)))
	}
	return withhold(r, &req.Topics, check, func(resp *kmsg.OffsetFetchResponse, t kmsg.OffsetFetchRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, n := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.Offset, rp.Metadata, rp.ErrorCode = n, -1, new(""), kafkaproto.Code(err)
		}
	})
}

func offsetDeleteRule(r *Request, req *kmsg.OffsetDeleteRequest) kmsg.Response {
	if err := r.check(acl.Delete, acl.Group(req.Group)); err != nil {
		return r.rejection(err)
	}
	check := func(t kmsg.OffsetDeleteRequestTopic) error { return r.check(acl.Read, acl.Topic(t.Topic)) }
	return withhold(r, &req.Topics, check, func(resp *kmsg.OffsetDeleteResponse, t kmsg.OffsetDeleteRequestTopic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	})
}

func describeShareOffsetsRule(r *Request, req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
	wantsAll := make(map[string]bool)
	for _, g := range req.Groups {
		wantsAll[g.GroupID] = wantsAll[g.GroupID] || g.Topics == nil
	}
	amend(r, func(resp *kmsg.DescribeShareGroupOffsetsResponse) {
		for i := range resp.Groups {
			r.maskShareOffsets(&resp.Groups[i], wantsAll[resp.Groups[i].GroupID])
		}
	})
	type group = kmsg.DescribeShareGroupOffsetsRequestGroup
	check := func(g group) error { return r.check(acl.Describe, acl.Group(g.GroupID)) }
	return withhold(r, &req.Groups, check, func(resp *kmsg.DescribeShareGroupOffsetsResponse, g group, err error) {
		rg := appendNew(&resp.Groups)
		rg.GroupID, rg.ErrorCode, rg.ErrorMessage = g.GroupID, kafkaproto.Code(err), kafkaproto.Message(err)
	})
}

// maskShareOffsets is maskOffsets for a share group.
func (r *Request) maskShareOffsets(g *kmsg.DescribeShareGroupOffsetsResponseGroup, all bool) {
	for _, t := range takeAll(&g.Topics) {
		if all {
			if !r.hides(t.Topic) {
				g.Topics = append(g.Topics, t)
			}
			continue
		}
		if err := r.check(acl.Describe, acl.Topic(t.Topic)); err != nil {
			t.TopicID = [16]byte{}
			for _, p := range takeAll(&t.Partitions) {
				t.Partitions = append(t.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
					Partition: p.Partition, StartOffset: -1, Lag: -1, ErrorCode: kafkaproto.Code(err),
				})
			}
		}
		g.Topics = append(g.Topics, t)
	}
}

func alterShareOffsetsRule(r *Request, req *kmsg.AlterShareGroupOffsetsRequest) kmsg.Response {
	if err := r.check(acl.Read, acl.Group(req.GroupID)); err != nil {
		return r.rejection(err)
	}
	type topic = kmsg.AlterShareGroupOffsetsRequestTopic
	check := func(t topic) error { return r.check(acl.Read, acl.Topic(t.Topic)) }
	return withhold(r, &req.Topics, check, func(resp *kmsg.AlterShareGroupOffsetsResponse, t topic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic = t.Topic
		if known := r.broker.Controller.Image().Topic(t.Topic); known != nil {
			rt.TopicID = known.ID // Kafka returns the id even without Describe permission
		}
		for _, p := range t.Partitions {
			rp := appendNew(&rt.Partitions)
			rp.Partition, rp.ErrorCode = p.Partition, kafkaproto.Code(err)
		}
	})
}

func deleteShareOffsetsRule(r *Request, req *kmsg.DeleteShareGroupOffsetsRequest) kmsg.Response {
	if err := r.check(acl.Delete, acl.Group(req.GroupID)); err != nil {
		return r.rejection(err)
	}
	type topic = kmsg.DeleteShareGroupOffsetsRequestTopic
	check := func(t topic) error {
		if err := r.check(acl.Read, acl.Topic(t.Topic)); err != nil {
			return err
		}
		return r.checkRestart(req.GroupID, t.Topic)
	}
	return withhold(r, &req.Topics, check, func(resp *kmsg.DeleteShareGroupOffsetsResponse, t topic, err error) {
		rt := appendNew(&resp.Topics)
		rt.Topic, rt.ErrorCode, rt.ErrorMessage = t.Topic, kafkaproto.Code(err), kafkaproto.Message(err)
	})
}
