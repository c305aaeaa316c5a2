package mirror

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestHealthNamesAStoppedMirror(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 3)
		old.Sluice("topic create -p 1 orders")
		old.write(old.kafka, "orders", 0, 10)
		s.Sluice("mirror create m --from " + old.Bootstrap)
		s.awaitCopy(old, "orders")
		s.NoProblems()

		s.Sluice("mirror pause m")
		old.Sluice("topic delete orders --yes")
		old.Sluice("topic create -p 1 orders")
		old = siteAt(t, old.Bootstrap)
		old.write(old.kafka, "orders", 0, 5)
		s.Sluice("mirror resume m")
		cleared := s.Problem("mirror_stopped")
		s.Expect(1, `(?s)mirror m has stopped copying \(the source topic was recreated\): orders/0.*delete the local topic`, "cluster health")
		s.Sluice("cluster wait --healthy") // a broken source must not block a rolling restart
		for _, b := range s.Brokers {
			s.Responds(b.HTTP(), "/readyz", 200, "")
		}

		s.Sluice("topic delete orders --yes")
		cleared()
		s.Await(`orders +0 +5 +5 +0 +copying`, "mirror status m")
		s.NoProblems()
	})
}

func TestHealthWarnsOfATopicThatIsNotCopied(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, s := startSite(t, 1), startSite(t, 1)
		old.Sluice("topic create -p 1 both")
		old.write(old.kafka, "both", 0, 5)
		s.Sluice("topic create -p 1 both")
		s.Sluice("mirror create m --from " + old.Bootstrap)
		cleared := s.Problem("mirror_incomplete")
		s.Expect(0, `mirror m fails to copy .*: both`, "cluster health")
		s.Sluice("topic delete both --yes")
		cleared()
		s.Await(`both +0 +5 +5 +0 +copying`, "mirror status m")
	})
}
