package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// TestAddressBook follows node 1 of four, whose addresses are a letter and the id. Nodes 1 and 2 are the seeds.
func TestAddressBook(t *testing.T) {
	node := func(addr string, epoch int64) *meta.Node {
		return &meta.Node{ID: kafkaproto.NodeID(addr[1] - '0'), Peer: addr, Epoch: epoch, Incarnation: uint64(epoch)}
	}
	dialled := func(incarnations ...uint64) func(kafkaproto.NodeID, uint64) bool {
		return func(_ kafkaproto.NodeID, incarnation uint64) bool { return slices.Contains(incarnations, incarnation) }
	}
	original := []*meta.Node{node("a1", 1), node("a2", 2), node("a3", 3), node("a4", 4)}
	second := []*meta.Node{node("b1", 11), node("b2", 12), node("b3", 13), node("b4", 14)}
	move := func(b *addressBook, letter string) { b.start(letter+"1", []string{letter + "1", letter + "2"}) }

	for name, c := range map[string]struct {
		steps   func(b *addressBook)
		avoided string
	}{
		"restart":          {func(b *addressBook) { move(b, "a") }, ""},
		"only its address": {func(b *addressBook) { b.start("b1", []string{"a1", "a2"}) }, ""},
		"only the seeds":   {func(b *addressBook) { b.start("a1", []string{"b1", "b2"}) }, ""},
		"one seed stays":   {func(b *addressBook) { b.start("b1", []string{"b1", "a2"}) }, ""},
		"no seeds":         {func(b *addressBook) { b.start("b1", nil) }, ""},
		"a seed is called": {func(b *addressBook) { b.start("b1", []string{"a3"}) }, "a1 a2 a4"},
		"copy, whose nodes connect before they register": {func(b *addressBook) {
			move(b, "b")
			b.admit(original, nil, dialled(12, 13, 14))
		}, "a1 a2 a3 a4"},
		"copy without node 4, restarted": {func(b *addressBook) {
			move(b, "b")
			b.record(append(second[:3:3], original[3]))
			move(b, "b")
			b.admit(append(second[:3:3], original[3]), second[0], dialled(12, 13))
		}, "a1 a2 a3 a4"},
		"rolling change": {func(b *addressBook) {
			move(b, "b")
			b.admit(original, nil, dialled(3))
		}, ""},
		"a later node takes a former address": {func(b *addressBook) {
			move(b, "b")
			b.admit([]*meta.Node{second[0], {ID: 3, Peer: "a4", Epoch: 13}}, second[0], dialled())
		}, "a1 a2 a3"},
		"an earlier node has taken one": {func(b *addressBook) {
			move(b, "b")
			b.admit([]*meta.Node{second[0], {ID: 3, Peer: "a4", Epoch: 9, Incarnation: 9}}, second[0], dialled(9))
		}, "a1 a2 a3"},
		"rolling change of a copy": {func(b *addressBook) {
			move(b, "b")
			b.record(second)
			move(b, "c")
			b.admit(second, nil, dialled(13))
		}, "a1 a2 a3 a4"},
		"copy at the first addresses of a cluster that has moved": {func(b *addressBook) {
			move(b, "b")
			b.record(second)
			move(b, "a")
			b.admit([]*meta.Node{node("a3", 23)}, nil, dialled(23))
		}, "a4 b1 b2 b3 b4"},
	} {
		var b addressBook
		move(&b, "a")
		b.record(original)
		c.steps(&b)

		all := strings.Fields("a1 a2 a3 a4 b1 b2 b3 b4")
		if got := strings.Join(slices.DeleteFunc(all, func(addr string) bool { return !b.avoids(addr) }), " "); got != c.avoided {
			t.Errorf("%s: avoids %q, want %q", name, got, c.avoided)
		}
	}
}
