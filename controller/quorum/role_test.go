package quorum

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

func TestVotersByRole(t *testing.T) {
	// A letter is a node: c is a controller, b a broker, x has both roles. Capitals are fenced. Ids count from 1.
	roles := map[rune]meta.Role{'c': meta.RoleController, 'C': meta.RoleController, 'b': meta.RoleBroker}
	for _, c := range []struct {
		nodes        string
		voters, want []kafkaproto.NodeID
	}{
		{"cccbbb", []kafkaproto.NodeID{1, 2, 3}, []kafkaproto.NodeID{1, 2, 3}},
		{"ccCbbb", []kafkaproto.NodeID{1, 2, 3}, []kafkaproto.NodeID{1, 2, 3}},
		{"cbbbb", []kafkaproto.NodeID{1}, []kafkaproto.NodeID{1}},
		{"xxcbb", []kafkaproto.NodeID{1}, []kafkaproto.NodeID{1, 2, 3}},
		{"xxxccc", []kafkaproto.NodeID{1, 2, 3}, []kafkaproto.NodeID{1, 2, 4, 5, 6}},
		{"bbbccc", []kafkaproto.NodeID{1, 2, 3}, []kafkaproto.NodeID{4, 5, 6}},
		{"bbC", []kafkaproto.NodeID{1}, []kafkaproto.NodeID{1}},
		{"xbb", []kafkaproto.NodeID{1}, []kafkaproto.NodeID{1, 2, 3}},
	} {
		var nodes []*meta.Node
		var members engine.Members
		for i, letter := range c.nodes {
			n := &meta.Node{ID: kafkaproto.NodeID(i + 1), Directory: fmt.Sprint("directory", i), Role: roles[letter], Fenced: letter == 'C'}
			if nodes = append(nodes, n); slices.Contains(c.voters, n.ID) {
				members.Voters = append(members.Voters, ReplicaID(n.Directory))
			}
		}
		var got []kafkaproto.NodeID
		target := placeReplicas(nodes, members, 1, feature.Level7)
		for _, r := range target {
			if !r.Learner {
				got = append(got, r.Node)
			}
		}
		if !slices.Equal(got, c.want) || len(target) != len(nodes) {
			t.Errorf("%s: voters %v of %d replicas, want %v", c.nodes, got, len(target), c.want)
		}
	}
}
