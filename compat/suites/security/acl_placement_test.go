package security

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestPlacementSettingsNeedNothingOnTheCluster keeps the settings usable for teams that may not reassign partitions.
func TestPlacementSettingsNeedNothingOnTheCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		issuer := site.NewIssuer(t)
		s := site.Start(t, 1, slices.Concat(aclSettings(), memberSettings(issuer), []string{"broker.rack=r1"})...)
		admin, alice := s.As(issuer, "admin"), s.As(issuer, "alice")
		admin.Sluice("topic create hers")
		admin.Sluice("acl create --principal alice --topic hers --operation describe")
		alice.Expect(5, "", "topic alter hers -c sluice.leader.racks=r1")

		admin.Sluice("acl create --principal alice --topic hers --operation alter-configs")
		alice.Sluice("topic alter hers -c sluice.leader.racks=r1")
		// The request is authorized, and fails only for want of a bucket.
		alice.Expect(1, "needs object storage", "topic alter hers -c sluice.replication.path=bucket")

		admin.Sluice("acl create --principal alice --topic new --operation create,describe")
		alice.Sluice("topic create new -c sluice.leader.racks=r1")
	})
}
