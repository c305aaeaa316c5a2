package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestStreamsGroupDescribeIgnoresRepeats(t *testing.T) {
	c := newStreamsRig(t).dial()
	c.joinStreams("g", "a")
	groups := ask[*kmsg.StreamsGroupDescribeResponse](c, &kmsg.StreamsGroupDescribeRequest{Groups: []string{"g", "g", "other"}}, 1).Groups
	if len(groups) != 2 || groups[0].State != "Stable" || len(groups[0].Members) != 1 {
		t.Fatalf("got %+v", groups)
	}
	wantCode(t, "unknown group", groups[1].ErrorCode, kerr.GroupIDNotFound)
}
