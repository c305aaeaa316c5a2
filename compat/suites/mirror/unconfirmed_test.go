package mirror

import (
	"fmt"
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// TestMirrorKeepsItsStartUntilSettingsAreConfirmed covers a promotion that was lost with the metadata.
func TestMirrorKeepsItsStartUntilSettingsAreConfirmed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create orders -p 1")
		old.Produce("orders", 0, 10)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.Await(`(?m)^9$`, "consume -e orders")
		s.Stop()
		s.Must(os.RemoveAll(s.Path(1, "journal")))
		old.Sluice("topic trim orders --to 5 --yes")
		s.Start()
		for _, n := range []int{10, 11} { // the second copy shows that the first fetch is complete
			old.Produce("orders", n, n+1)
			s.Await(fmt.Sprintf(`(?m)^%d$`, n), "consume -e orders")
		}
		s.Holds("orders", 0, 12)
		s.Sluice("cluster confirm-settings")
		s.Await(`^5\n`, "consume -e orders")
	})
}
