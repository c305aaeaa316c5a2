//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// Release 0.11 neither closes a copy nor has a pause to end.
func TestTopicRestoreBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	s := site.New(t, 1, cluster.Options{Binary: release(t, firstWithTopicRestore), Overrides: []string{
		"sluice.remote.url=file://" + t.TempDir(), "sluice.remote.owner.interval.ms=1000", "sluice.remote.upload.interval.ms=500",
		"sluice.http.listeners=",
	}})
	s.Start()

	s.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
	s.Produce("orders", 0, 10)
	s.Await(`(?m)^\d+ .* 0:0-10$`, "topic restore orders --dry-run")
	s.Sluice("topic delete orders --yes")

	s.Expect(0, "warning: .*does not close a copy", "topic restore orders --as copy --yes")
	s.Expect(1, "finish the upgrade first", "topic restore --cancel --yes")
}

// Release 0.12 ends the pause of a topic without a running restore, unless the cancellation names another hold.
func TestCancellingATopicKeepsThePauseBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	s := site.New(t, 1, cluster.Options{Binary: release(t, 12), Overrides: []string{
		"sluice.remote.url=file://" + t.TempDir(), "sluice.remote.owner.interval.ms=1000", "sluice.http.listeners=",
	}})
	s.Start()

	s.Expect(3, "paused until", "topic restore orders --dry-run")
	s.Expect(3, "no restore is creating", "topic restore orders --cancel")
	s.Await("purges_paused", "cluster health -o json")
}
