package operations

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestHealthBlamesAnUnreachableAdvertisedAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 1)
		s.Sluice("topic create t")
		s.Stop(1)
		s.Brokers[0].Override("advertised.listeners=PLAINTEXT://127.0.0.1:1")
		s.Start(1)

		report := s.Expect(1, `(?s)broker 1 advertises 127.0.0.1:1, which is unreachable.*set advertised.listeners.*kubectl exec`, "cluster health")
		if strings.Contains(report, "offline") || strings.Contains(report, "Quorum loss") {
			t.Errorf("health blames the partitions: %s", report)
		}
	})
}
