package quorum

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/replica/engine"
)

// placedCluster is a cluster whose leader carries out each target at once.
type placedCluster struct {
	nodes  []*meta.Node
	voters []uint64
	leader kafkaproto.NodeID
	level  feature.Level
}

func (p *placedCluster) voting() (nodes []*meta.Node) {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(n *meta.Node) bool { return !slices.Contains(p.voters, ReplicaID(n.Directory)) })
}

// place reports whether the voters have changed. A leader of release 0.3 sees neither racks nor shutdowns.
func (p *placedCluster) place(release03 bool) bool {
	var nodes []*meta.Node
	for _, n := range p.nodes {
		seen := *n
		if nodes = append(nodes, &seen); release03 {
			seen.Rack, seen.Stopping = "", false
		}
	}
	var next []uint64
	for _, r := range placeReplicas(nodes, engine.Members{Voters: p.voters}, p.leader, p.level) {
		if !r.Learner {
			next = append(next, r.ID)
		}
	}
	if slices.Sort(next); next == nil || slices.Equal(next, p.voters) {
		return false
	}
	p.voters = next
	if voting := p.voting(); !slices.ContainsFunc(voting, func(n *meta.Node) bool { return n.ID == p.leader }) {
		p.leader = voting[0].ID
	}
	return true
}

// disturb adds, removes or changes a node.
func (p *placedCluster) disturb(r *rand.Rand, id int, racks int, roles bool) {
	at := r.IntN(len(p.nodes))
	switch n := p.nodes[at]; r.IntN(8) {
	case 0, 1, 2:
		n = &meta.Node{ID: kafkaproto.NodeID(id), Directory: fmt.Sprint("directory ", id), Rack: string(rune('a' + r.IntN(racks)))}
		if roles {
			n.Role = []meta.Role{meta.RoleCombined, meta.RoleController, meta.RoleBroker}[r.IntN(3)]
		}
		p.nodes = append(p.nodes, n)
	case 3:
		if n.ID != p.leader {
			p.nodes = slices.Delete(p.nodes, at, at+1)
		}
	case 4:
		n.Fenced = n.ID != p.leader
	case 5:
		n.Draining = n.IsBroker()
	default:
		n.Fenced, n.Draining = false, false
	}
}

func survivesAnyRack(voters []*meta.Node) bool {
	return !slices.ContainsFunc(voters, func(lost *meta.Node) bool {
		left := slices.DeleteFunc(slices.Clone(voters), func(n *meta.Node) bool { return n.Rack == lost.Rack })
		return len(left) <= len(voters)/2
	})
}

func (p *placedCluster) String() (text string) {
	for _, n := range p.nodes {
		text += fmt.Sprintf("\n%d in %s, role %v, fenced %t, draining %t, votes %t", n.ID, n.Rack, n.Role, n.Fenced, n.Draining, slices.Contains(p.voting(), n))
	}
	return text
}

// TestPlacementOfRandomClusters checks each placement while nodes join, fail, drain and leave.
func TestPlacementOfRandomClusters(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := &placedCluster{
			nodes: []*meta.Node{{ID: 1, Directory: "first", Rack: "a"}}, voters: []uint64{ReplicaID("first")}, leader: 1,
			level: feature.Level6 + feature.Level(seed%2),
		}
		racks, roles := 1+r.IntN(5), r.IntN(3) == 0
		for id := 2; id < 30; id++ {
			p.disturb(r, id, racks, roles)
			// The successor of a voter that has left, or has only the broker role, may be a node that is down.
			before := p.voting()
			replaced := len(before) < len(p.voters) || slices.ContainsFunc(before, func(n *meta.Node) bool { return n.Role == meta.RoleBroker })
			if p.place(false); p.place(false) && !replaced {
				t.Fatalf("seed %d: a second placement differs:%s", seed, p)
			}
			voting := p.voting()
			if len(voting)%2 == 0 || len(voting) > 5 {
				t.Fatalf("seed %d: %d voters:%s", seed, len(voting), p)
			}
			for _, n := range voting {
				if (n.Fenced || n.Draining) && !slices.Contains(before, n) && !replaced {
					t.Fatalf("seed %d: node %d has become a voter:%s", seed, n.ID, p)
				}
				// No leader of either release may undo the placement.
				if p.leader = n.ID; p.place(false) || p.level < feature.Level7 && p.place(true) {
					t.Fatalf("seed %d: leader %d changes the voters:%s", seed, n.ID, p)
				}
			}
			well := make(map[string]int)
			for _, n := range p.nodes {
				if !n.Fenced && !n.Draining {
					well[n.Rack] = min(well[n.Rack]+1, 2)
				}
			}
			seats := well["a"] + well["b"] + well["c"] + well["d"] + well["e"]
			if !roles && len(well) >= 3 && (p.level >= feature.Level7 || seats >= 5) && !survivesAnyRack(voting) {
				t.Fatalf("seed %d: one rack can end the quorum:%s", seed, p)
			}
		}
	}
}

func TestSoleVoterHandsOverWhenItStops(t *testing.T) {
	for _, level := range []feature.Level{feature.Level6, feature.Level7} {
		p := &placedCluster{voters: []uint64{ReplicaID("old")}, leader: 1, level: level, nodes: []*meta.Node{
			{ID: 1, Directory: "old", Role: meta.RoleController, Stopping: true},
			{ID: 2, Directory: "broker", Role: meta.RoleBroker}, {ID: 3, Directory: "new", Role: meta.RoleController},
		}}
		if p.place(false); p.leader != 3 || level < feature.Level7 && p.place(true) {
			t.Errorf("level %d:%s", level, p)
		}
		if p.nodes[2].Stopping = true; p.place(false) {
			t.Errorf("level %d: the vote moves while both controllers stop:%s", level, p)
		}
	}
}
