package chaos

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/compat/suites/transactions"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// ownMountsVar is set in a test process that has its own mount namespace.
const ownMountsVar = "SLUICE_CHAOS_OWN_MOUNTS"

// enterOwnMounts starts this process again in a new mount namespace, so that its mounts and devices end with it even if it
// is killed. It returns in that process, and where the machine allows no namespace.
func enterOwnMounts() {
	args := []string{"--mount", "--propagation", "slave", "--"}
	probe := exec.Command("unshare", append(args, "true")...)
	if os.Getenv(ownMountsVar) != "" || probe.Run() != nil {
		return
	}
	panic(syscall.Exec(probe.Path, append(append([]string{probe.Path}, args...), os.Args...), append(os.Environ(), ownMountsVar+"=1")))
}

// firstFaults are the faults with which TestMachineFaults begins, and all that make chaos has time for.
var firstFaults = []func(w *world) fault{
	func(w *world) fault { return w.clockJumpOf(allBrokers, 400*day) },
	func(w *world) fault { return w.powerLossOf(allBrokers) },
	(*world).truncate,
	func(w *world) fault { return w.clockJumpOf(oneBroker, anyJump(w.rng)) },
	(*world).powerLoss,
}

// TestMachineFaults has three brokers live through power losses, truncated files and jumps of their clocks, with plain
// clients, transactions and a queue. The amount is a number of faults. After firstFaults, half are of the other kinds.
func TestMachineFaults(t *testing.T) {
	amount := tier.Of(t, uint64(len(firstFaults)), seed.OfCommit())
	w := newWorldWith(t, layout{brokers: 3, machines: true}, amount.Seed, history.Options{Writers: 4, Members: 2, Readers: 1, Rate: 100})
	txns := startTransactions(t, w.seeds, 3, amount.Seed)
	queue := startQueue(t, w.seeds, amount.Seed, day)

	script := firstFaults
	round := func() silence {
		time.Sleep(w.upTo(2 * time.Second))
		do := pick(w.rng, slices.Concat(kinds, machineKinds)).do
		if len(script) > 0 {
			do, script = script[0], script[1:]
		}
		longest := w.roundOf(func() fault { return do(w) })
		awaitCommits(t, txns)
		return longest
	}
	w.liveWhile(func(faults int) bool { return uint64(faults) < amount.Amount }, round, func(faults int, longest silence) {
		queue.stopProducing()
		found := checkTransactions(t, txns, 0, w.healed)
		plain := w.finish()
		report(t, plain)
		queued := queue.finish(w.latestClock)
		if !t.Failed() {
			w.site().NoProblems()
		}
		amount.Report(t, "%d faults, %d records acknowledged, %d transactions committed, %d violations, %s; queue: %s",
			faults, w.load.Acked(), txns.Committed(), len(found)+len(plain), longest, queued)
	})
}

// awaitCommits requires that transactions continue after a fault. It demands no rate, because the devices need CPU time for
// each sync.
func awaitCommits(t *testing.T, l *transactions.Load) {
	want := l.Committed() + 10
	err := until("transactions continue", func(context.Context) error {
		if n := l.Committed(); n < want {
			return fmt.Errorf("%d transactions are committed, want %d", n, want)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
