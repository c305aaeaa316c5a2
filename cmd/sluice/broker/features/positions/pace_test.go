package positions

import (
	"strconv"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/group"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestPace(t *testing.T) {
	var p pace
	for i, c := range []struct {
		offset, end kafkaproto.Offset
		want        rates
		behind      bool
	}{
		{0, 10, rates{}, false},
		{10, 20, rates{10, 10}, false}, // keeps up, although it always has lag
		{10, 30, rates{5, 10}, true},
		{12, 30, rates{4, 20.0 / 3}, true},
		{12, 30, rates{3, 5}, true},
		{13, 30, rates{1, 0}, true}, // The first window has ended.
		{5, 30, rates{}, false},     // a seek
	} {
		next, got, behind := p.advance(sample{at: time.Duration(i) * time.Second, offset: c.offset, end: c.end}, 2*time.Second)
		if got != c.want || behind != c.behind {
			t.Errorf("sample %d: %+v, behind: %t", i, got, behind)
		}
		p = next
	}
}

func TestPositionsBeyondTheBoundCountAsStopped(t *testing.T) {
	var s Service
	all := make([]watched, maxPaces+5)
	for round := range kafkaproto.Offset(3) {
		for i := range all { // All keep up.
			all[i] = watched{position: position{group: strconv.Itoa(i)}, offset: 10 * round}
		}

		behind, readers := s.sample(all, group.Bounds{{}: {End: 10*round + 10}}, time.Duration(round+1)*time.Second, time.Minute)
		if len(s.paces) != maxPaces || len(behind) != 5 || behind[0] != all[maxPaces] || readers[0].Read != 0 {
			t.Fatalf("round %d: %d paces, and %d positions are behind", round, len(s.paces), len(behind))
		}
	}
}
