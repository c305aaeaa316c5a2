package tiering

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/log/bucket"
)

func TestLateNames(t *testing.T) {
	// Each marker is the terms of its two names.
	for name, c := range map[string]struct {
		markers    [][2]uint64
		leader     uint64
		late, kept []uint64
	}{
		"one restore":                      {markers: [][2]uint64{{5, 100}}, leader: 200, late: []uint64{6, 99}, kept: []uint64{4, 5, 100, 200}},
		"a leader of the old cluster":      {markers: [][2]uint64{{5, 100}}, leader: 7, kept: []uint64{5, 6, 7}},
		"an object supplied for a repair":  {markers: [][2]uint64{{0, 100}}, leader: 200, late: []uint64{1}, kept: []uint64{0}},
		"two restores":                     {markers: [][2]uint64{{5, 100}, {205, 300}}, leader: 400, late: []uint64{6, 206}, kept: []uint64{5, 200, 205, 400}},
		"a leader between two restores":    {markers: [][2]uint64{{5, 100}, {205, 300}}, leader: 207, late: []uint64{6}, kept: []uint64{206}},
		"the second uses late objects":     {markers: [][2]uint64{{5, 100}, {8, 90}}, leader: 200, late: []uint64{9, 95}, kept: []uint64{6, 8}},
		"the second ends before the first": {markers: [][2]uint64{{5, 100}, {4, 300}}, leader: 400, late: []uint64{6, 200}, kept: []uint64{4, 400}},
		"the third uses late objects too":  {markers: [][2]uint64{{5, 100}, {7, 110}, {9, 120}}, leader: 200, late: []uint64{10}, kept: []uint64{6, 8, 9}},
	} {
		var p bucket.Partition
		listing := []bucket.Item{{Key: p.Prefix() + "notes.late"}, {Key: p.DataKey(bucket.Name{Term: 1})}}
		for _, m := range c.markers {
			listing = append(listing, bucket.Item{Key: LateKey(p, bucket.Name{Term: m[0]}, bucket.Name{Term: m[1]})})
		}

		for range 2 {
			markers := ReadMarkers(p, listing, c.leader)
			for _, term := range slices.Concat(c.late, c.kept) {
				object := bucket.Name{Term: term}
				if term == 0 {
					object.Counter = 7
				}
				if got, want := markers.IsLate(object), slices.Contains(c.late, term); got != want {
					t.Errorf("%s: object %s is late: %v, want %v", name, object, got, want)
				}
			}
			slices.Reverse(listing)
		}
	}
}
