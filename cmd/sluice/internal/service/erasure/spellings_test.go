package erasure

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto"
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
