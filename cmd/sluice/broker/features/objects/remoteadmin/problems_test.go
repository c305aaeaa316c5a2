package remoteadmin

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/tiering"
	"github.com/sluicelog/sluice/log/bucket"
)

// A topic that is only compacted ignores retention.ms.
func TestRemedyForExpiryNamesThePolicyThatItNeeds(t *testing.T) {
	got := partitionProblems([]tiering.Status{{Expiry: bucket.Expiry{At: time.UnixMilli(1)}}}, time.Minute)
	if len(got) != 1 || !strings.Contains(got[0].Remedy, "retention.ms helps only if cleanup.policy includes delete") {
		t.Errorf("got %+v", got)
	}
}
