package streams

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// endpoint is a member's application.server, where it serves interactive queries.
type endpoint struct {
	host string
	port uint16
}

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// endpointVersion versions the mapping from endpoints to partitions.
type endpointVersion struct {
	epoch     int32
	published bool // a member may have seen the mapping of this epoch
}

// touch records a change of a member's endpoint or tasks.
func (v *endpointVersion) touch(m *member) {
	if m.profile.endpoint != nil && v.published {
		v.epoch, v.published = v.epoch+1, false
	}
}

// addEndpoints adds the mapping to a response, unless the member has it. The member's own entry is last, as in Kafka.
func (g *group) addEndpoints(resp *kmsg.StreamsGroupHeartbeatResponse, m *member, req *request) {
	resp.EndpointInformationEpoch, g.endpoints.published = g.endpoints.epoch, true
	if req.EndpointInformationEpoch != g.endpoints.epoch {
		resp.PartitionsByUserEndpoint = []endpointPartitions{}
	} else if req.MemberEpoch != joinEpoch {
		return
	}
	others := slices.DeleteFunc(g.sortedMembers(), func(other *member) bool { return other == m })
	for _, owner := range append(others, m) {
		if owner.profile.endpoint != nil {
			resp.PartitionsByUserEndpoint = append(resp.PartitionsByUserEndpoint, g.partitionsOf(owner))
		}
	}
}

func (g *group) partitionsOf(m *member) endpointPartitions {
	out := endpointPartitions{UserEndpoint: kmsg.Endpoint{Host: m.profile.endpoint.host, Port: m.profile.endpoint.port}}
	counts := g.currentLayout().partitions
	for r, list := range m.current.tasks.lists() {
		for _, ids := range list {
			for _, topic := range g.topology.inputs[ids.SubtopologyID] {
				// A topic can have fewer partitions than its subtopology has tasks.
				switch n, _ := slices.BinarySearch(ids.Partitions, counts[topic]); {
				case n == 0:
				case role(r) == active:
					out.ActivePartitions = append(out.ActivePartitions, activePartitions{Topic: topic, Partitions: ids.Partitions[:n]})
				default:
					out.StandbyPartitions = append(out.StandbyPartitions, standbyPartitions{Topic: topic, Partitions: ids.Partitions[:n]})
				}
			}
		}
	}
	return out
}
