package erasure

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/kafkaproto/ask"
)

func TestTombstonesNeedEverySpelling(t *testing.T) {
	omitted := sighting{Finding: ask.Finding{NeedsAction: true, OmitsSpellings: true}, broker: 1}
	for name, c := range map[string]struct {
		sighting sighting
		unled    []int32
		fails    bool
	}{
		"omitted spellings":               {sighting: omitted, fails: true},
		"an unreadable bucket":            {sighting: unsearched(0, noBroker, "bucket", "down"), unled: []int32{0}, fails: true},
		"the same beside a whole replica": {sighting: unsearched(0, noBroker, "bucket", "down")},
		"an unreadable leader":            {sighting: unsearched(0, 1, "broker", "down"), unled: []int32{0}, fails: true},
		"a follower that is down":         {sighting: unsearched(0, 2, "replica", "down"), unled: []int32{0}},
	} {
		s := survey{sightings: []sighting{c.sighting}, layout: &layout{topic: kadm.TopicDetail{Partitions: kadm.PartitionDetails{0: {Leader: 1}}}}}
		if err := s.checkSpellings(c.unled); (err != nil) != c.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}
