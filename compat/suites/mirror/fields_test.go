package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestFieldViewDoesNotPreventAFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create sales -p 1")
		old.Sluice("produce sales", "copied")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Await("no gap prevents", "mirror promote m --dry-run")
		s.Sluice("topic create sales.large -c view.source=sales -c view.filter=field('$.total')>20")
		s.Expect(4, "validation:sales", "mirror promote m --yes")

		old.Stop()
		s.Sluice("mirror promote m --yes --force")
		s.Sluice("config set topic sales retention.ms=86400000")
		s.Sluice("produce sales", "after the failover")
	})
}
