package erasure

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// brokerOfLevel supports the feature levels up to its value.
type brokerOfLevel feature.Level

func (b brokerOfLevel) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	supported := []kmsg.ApiVersionsResponseSupportedFeature{{Name: feature.Name, MaxVersion: int16(b)}}
	return &kmsg.ApiVersionsResponse{SupportedFeatures: supported}, nil
}

func TestABrokerThatComparesBytesProvesNothing(t *testing.T) {
	c := Check{Topic: Topic{Patience: time.Minute}, ends: map[int32]kafkaproto.Offset{0: 1, 1: 1}}
	for level, want := range map[feature.Level]int{feature.Level9: 2, feature.Level10: 0} {
		if got := c.comparingBytes(t.Context(), brokerOfLevel(level), 1); len(got) != want {
			t.Errorf("level %d: got %+v, want %d sightings", level, got, want)
		}
	}
}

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
