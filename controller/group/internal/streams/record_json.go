package streams

import (
	"fmt"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

type groupJSON struct {
	shard.EpochJSON
	ValidatedTopology int32  `json:"validated_topology_epoch"`
	Standbys          string `json:"standby_replicas,omitempty"`
	Tags              string `json:"rack_aware_tags,omitempty"`
}

type profileJSON struct {
	shard.MemberJSON
	Process            string            `json:"process_id"`
	RebalanceTimeoutMs int32             `json:"rebalance_timeout_ms"`
	TopologyEpoch      int32             `json:"topology_epoch"`
	Endpoint           string            `json:"endpoint,omitempty"`
	Tags               map[string]string `json:"tags,omitempty"`
}

// tasksJSON holds the partitions of each subtopology.
type tasksJSON struct {
	Active  map[string][]int32 `json:"active,omitempty"`
	Standby map[string][]int32 `json:"standby,omitempty"`
	Warmup  map[string][]int32 `json:"warmup,omitempty"`
}

type targetJSON struct {
	Assigned tasksJSON `json:"assigned"`
}

type assignmentJSON struct {
	Epoch         int32     `json:"epoch"`
	PreviousEpoch int32     `json:"previous_epoch"`
	State         string    `json:"state"`
	Assigned      tasksJSON `json:"assigned"`
	Revoking      tasksJSON `json:"revoking"`
}

type topologyJSON struct {
	Epoch         int32             `json:"epoch"`
	Subtopologies []subtopologyJSON `json:"subtopologies"`
}

type subtopologyJSON struct {
	ID                 string   `json:"id"`
	Sources            []string `json:"source_topics,omitempty"`
	SourceExpressions  []string `json:"source_expressions,omitempty"`
	RepartitionSources []string `json:"repartition_source_topics,omitempty"`
	RepartitionSinks   []string `json:"repartition_sink_topics,omitempty"`
	Changelogs         []string `json:"changelog_topics,omitempty"`
}

var memberStateNames = map[memberState]string{stateStable: "stable", stateRevoking: "unrevoked tasks", stateWaiting: "unreleased tasks"}

// RecordJSON renders the value of a record of a streams group.
func RecordJSON(recordType int16, value []byte) ([]byte, error) {
	switch recordType {
	case recordGroup:
		m, err := decode(value, readGroupMetadata, groupMetadata{})
		return shard.JSON(groupJSON{shard.GroupEpoch(m.epoch, m.topicsHash), m.validatedTopology, m.standbys, m.tags}, err)
	case recordMember:
		p, err := decode(value, readProfile, profile{})
		return shard.JSON(p.json(), err)
	case recordTargetMetadata:
		m, err := decode(value, readTargetMetadata, targetMetadata{})
		return shard.JSON(shard.TargetEpoch(m.epoch, m.computed), err)
	case recordTarget:
		s, err := decode(value, readTarget, nil)
		return shard.JSON(targetJSON{s.json()}, err)
	case recordCurrent:
		a, err := decode(value, readAssignment, assignment{})
		state := shard.NameOf(a.state, memberStateNames)
		return shard.JSON(assignmentJSON{a.epoch, a.previousEpoch, state, a.tasks.json(), a.revoking.json()}, err)
	case recordTopology:
		t, err := decode(value, readTopology, &topology{})
		return shard.JSON(t.json(), err)
	}
	return nil, fmt.Errorf("record type %d does not belong to a streams group", recordType)
}

func (p profile) json() profileJSON {
	shown := profileJSON{
		MemberJSON: shard.MemberJSON{InstanceID: p.instance, Rack: p.rack, ClientID: p.client.ID, Host: p.client.Host},
		Process:    p.process, RebalanceTimeoutMs: p.rebalanceTimeout, TopologyEpoch: p.topologyEpoch, Tags: p.tags,
	}
	if p.endpoint != nil {
		shown.Endpoint = net.JoinHostPort(p.endpoint.host, strconv.Itoa(int(p.endpoint.port)))
	}
	return shown
}

func (s taskSet) json() tasksJSON {
	bySubtopology := func(list []kmsg.TaskIDs) map[string][]int32 {
		partitions := make(map[string][]int32, len(list))
		for _, ids := range list {
			partitions[ids.SubtopologyID] = ids.Partitions
		}
		return partitions
	}
	lists := s.lists()
	return tasksJSON{bySubtopology(lists[active]), bySubtopology(lists[standby]), bySubtopology(lists[warmup])}
}

func (t *topology) json() topologyJSON {
	shown := topologyJSON{t.epoch, []subtopologyJSON{}}
	for _, s := range t.subtopologies {
		shown.Subtopologies = append(shown.Subtopologies, subtopologyJSON{
			s.SubtopologyID, s.SourceTopics, s.SourceTopicRegex, topicNames(s.RepartitionSourceTopics), s.RepartitionSinkTopics,
			topicNames(s.StateChangelogTopics),
		})
	}
	return shown
}
