package admin

import (
	"maps"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/transport"
)

func TestBytesByPeerRackNeverFall(t *testing.T) {
	type racks = map[kafkaproto.NodeID]string
	type sent = map[kafkaproto.NodeID]int64
	type sums = map[string]int64

	var r peerRacks
	for _, step := range []struct {
		what  string
		racks racks
		sent  sent
		want  sums
	}{
		{"own rack, no rack and unregistered", racks{2: "a", 3: "b", 4: "b", 5: ""}, sent{2: 1, 3: 10, 4: 20, 5: 2, 6: 7}, sums{"b": 30}},
		{"6 registers", racks{3: "b", 4: "b", 6: "c"}, sent{3: 10, 4: 20, 6: 8}, sums{"b": 30, "c": 8}},
		{"4 leaves", racks{3: "b"}, sent{3: 15}, sums{"b": 35, "c": 8}},
		{"2 and 3 change racks", racks{2: "c", 3: "a"}, sent{2: 101, 3: 50}, sums{"b": 35, "c": 108}},
		{"4 returns", racks{4: "b"}, sent{4: 25}, sums{"b": 40, "c": 108}},
		{"a scrape with older counters", racks{4: "b"}, sent{4: 22}, sums{"b": 40, "c": 108}},
		{"the next scrape", racks{4: "b"}, sent{4: 26}, sums{"b": 41, "c": 108}},
	} {
		var peers []transport.PeerStats
		for id, n := range step.sent {
			peers = append(peers, transport.PeerStats{Node: id, Sent: n})
		}

		got := r.update("a", peers, func(id kafkaproto.NodeID) *meta.Node {
			if rack, ok := step.racks[id]; ok {
				return &meta.Node{ID: id, Rack: rack}
			}
			return nil
		})
		if !maps.Equal(got, step.want) {
			t.Errorf("%s: got %v, want %v", step.what, got, step.want)
		}
	}
}
