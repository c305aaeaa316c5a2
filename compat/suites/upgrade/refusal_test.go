//go:build upgrade

package upgrade

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// remedy is in each refusal of an old broker.
const remedy = "first upgrade to 0.12, or stop all brokers and start them with this release"

// startRefusedUpgrade begins a rolling upgrade from release 0.10. It leaves broker 3 stopped, and 20 records in the topic t.
func startRefusedUpgrade(t *testing.T) *fleet {
	f := startRelease(t, oldestPeer-1, 3)
	f.Sluice("topic create t -p 1")
	f.Produce("t", 0, 10)

	b := f.Brokers[2]
	f.Stop(3)
	b.SetBinary(cluster.Binary(t))
	f.Must(b.Launch())
	f.Logs(3, remedy)
	f.wantUnready(b)

	f.Bootstrap = f.Brokers[0].Address()
	f.Produce("t", 10, 20)
	f.Bootstrap = ""
	f.Stop(3)
	return f
}

func TestRefusedUpgradeContinuesThroughRelease012(t *testing.T) {
	t.Parallel()
	f := startRefusedUpgrade(t)
	f.Brokers[2].SetBinary(release(t, 12))
	f.Start(3)
	f.awaitHTTP(f.Brokers[2], "/readyz")
	for _, binary := range []string{release(t, 12), cluster.Binary(t)} {
		for _, b := range f.Brokers {
			f.replace(b, binary, false)
		}
	}

	f.Binary = ""
	f.finalizeFrom(11)
	f.Holds("t", 0, 20)
}

// TestRefusedUpgradeContinuesStopped also starts the old release again, in a cluster whose level it supports.
func TestRefusedUpgradeContinuesStopped(t *testing.T) {
	t.Parallel()
	f := startRefusedUpgrade(t)
	f.upgradeStopped(false)
	f.Holds("t", 0, 20)

	b := f.Brokers[2]
	f.Stop(3)
	b.SetBinary(release(t, oldestPeer-1))
	f.Must(b.Launch())
	f.Logs(1, remedy)
	f.wantUnready(b)

	b.Kill()
	b.SetBinary(cluster.Binary(t))
	f.Start(3)
	f.finalizeFrom(11)
	f.Holds("t", 0, 20)
}

// TestCommandsRefuseRelease010 also migrates from that broker, which a mirror must allow.
func TestCommandsRefuseRelease010(t *testing.T) {
	t.Parallel()
	old := startRelease(t, oldestPeer-1, 1)
	old.Sluice("topic create t -p 1")
	old.Produce("t", 0, 10)
	old.Sluice("consume t -g readers -o start -n 4")

	refused := *old.Site
	refused.Binary = ""
	for _, command := range []string{"topic delete t --yes", "topic erase t k --check", "produce t", "consume t", "cluster health"} {
		refused.Expect(1, "^sluice: the broker at .* runs Sluice 0.10 or older.*"+remedy+"\n$", command)
	}
	old.Holds("t", 0, 10)

	f := startFleet(t, cluster.Binary(t))
	f.Sluice("mirror create old --from " + old.Servers())
	f.Sluice("mirror promote old --yes")
	f.Holds("t", 0, 10)
	f.Expect(0, `^4\n`, "consume t -g readers -n 1 -q")
}
