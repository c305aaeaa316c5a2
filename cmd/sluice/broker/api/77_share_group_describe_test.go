package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareGroupDescribeSeveralGroups(t *testing.T) {
	c := newStreamsRig(t).dial()
	c.joinShareGroup("g")
	groups := ask[*kmsg.ShareGroupDescribeResponse](c, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g", "streams", "g"}}, 1).Groups
	if len(groups) != 2 || len(groups[0].Members) != 1 {
		t.Fatalf("described %+v, want each group once", groups)
	}
	wantCode(t, "a streams group", groups[1].ErrorCode, kerr.GroupIDNotFound)
}
