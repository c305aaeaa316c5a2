package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetFetch answers key 9, versions 1 to 10: the offsets that groups have committed.
//
// v2 takes null topics for all and has an error for the group, v5 leader epochs, v7 require_stable
// (KIP-447), v8 many groups at once (KIP-709), v9 member id and epoch, v10 topic ids. What is not
// committed yet is not shown: the answer waits. ACL: Describe Group, Describe Topic.
func (b *Broker) offsetFetch(r *Request) {
	req := r.Body.(*kmsg.OffsetFetchRequest)
	req.Groups = withoutRepeats(req.Groups, func(g *kmsg.OffsetFetchRequestGroup) allOffsets {
		if g.Topics != nil {
			return allOffsets{ask: g} // a part of the group's offsets: each is answered
		}
		return allOffsets{group: g.Group}
	})
	dropRepeatedOffsets(req)
	b.Groups.OffsetFetch(req, func(resp *kmsg.OffsetFetchResponse) { r.Respond(resp) })
}

// allOffsets tells requests for all offsets of a group from one another, those for some by
// themselves.
type allOffsets struct {
	group string
	ask   *kmsg.OffsetFetchRequestGroup
}

// maxRepeatedOffsets is the number of repeated partitions that one request gets responses for. Kafka responds to
// all of them, but four bytes of request can cost kilobytes of offset metadata.
const maxRepeatedOffsets = 100

// dropRepeatedOffsets removes repeated partitions beyond maxRepeatedOffsets, across all entries of the request.
func dropRepeatedOffsets(req *kmsg.OffsetFetchRequest) {
	if !mayRepeatOffsets(req) {
		return
	}

	type topic struct {
		group, name string
		id          [16]byte
	}
	type partition struct{ topic, index int32 }
	topics, seen, repeats := make(map[topic]int32), make(map[partition]bool), 0
	filter := func(t topic, partitions []int32) []int32 {
		number, ok := topics[t]
		if !ok {
			number = int32(len(topics))
			topics[t] = number
		}
		return slices.DeleteFunc(partitions, func(index int32) bool {
			if p := (partition{number, index}); !seen[p] {
				seen[p] = true
				return false
			}
			repeats++
			return repeats > maxRepeatedOffsets
		})
	}
	for i, t := range req.Topics {
		req.Topics[i].Partitions = filter(topic{name: t.Topic}, t.Partitions)
	}
	for _, g := range req.Groups {
		for i, t := range g.Topics {
			g.Topics[i].Partitions = filter(topic{g.Group, t.Topic, t.TopicID}, t.Partitions)
		}
	}
}

// mayRepeatOffsets is mayRepeat for a request of any version. It does not compare several groups.
func mayRepeatOffsets(req *kmsg.OffsetFetchRequest) bool {
	type nameOrID struct {
		name string
		id   [16]byte
	}
	ofRequest := func(t *kmsg.OffsetFetchRequestTopic) (string, []int32) { return t.Topic, t.Partitions }
	ofGroup := func(t *kmsg.OffsetFetchRequestGroupTopic) (nameOrID, []int32) {
		return nameOrID{name: t.Topic, id: t.TopicID}, t.Partitions
	}
	number := func(n *int32) int32 { return *n }

	switch len(req.Groups) {
	case 0:
		return mayRepeat(req.Topics, ofRequest, number)
	case 1:
		return len(req.Topics) > 0 || mayRepeat(req.Groups[0].Topics, ofGroup, number)
	}
	return true
}
