package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Admin clients fall back to DescribeGroups on either error.
func TestConsumerGroupDescribeErrors(t *testing.T) {
	c := newStreamsRig(t).dial()
	expect := func(want *kerr.Error) {
		groups := ask[*kmsg.ConsumerGroupDescribeResponse](c, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g", "g"}}, 1).Groups
		if len(groups) != 1 || groups[0].Group != "g" || groups[0].ErrorCode != want.Code {
			t.Errorf("described %+v, want one group with %v", groups, want)
		}
	}
	expect(kerr.GroupIDNotFound)
	wantCode(t, "disable the feature", ask[*kmsg.UpdateFeaturesResponse](c, &kmsg.UpdateFeaturesRequest{
		TimeoutMillis: 60_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "group.version", UpgradeType: 2}},
	}, 2).ErrorCode, nil)
	expect(kerr.UnsupportedVersion)
}
