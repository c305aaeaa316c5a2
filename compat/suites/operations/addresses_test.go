package operations

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestEveryAddressChanges restarts a cluster at new addresses, and then with its brokers at each other's addresses.
// The fourth broker is not a seed.
func TestEveryAddressChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}
		var first, second []string
		for range dirs {
			first, second = append(first, cluster.FreeAddress(t)), append(second, cluster.FreeAddress(t))
		}
		rotated := []string{second[1], second[2], second[0], second[3]}
		for round, peers := range [][]string{first, second, rotated} {
			var brokers []*cluster.Broker
			for i, dir := range dirs {
				brokers = append(brokers, cluster.New(t, cluster.Options{Dir: dir, ReadyWithin: time.Minute, Overrides: []string{
					fmt.Sprint("node.id=", i+1), "sluice.peer.listener=" + peers[i], "sluice.seeds=" + strings.Join(peers[:3], ","),
					"sluice.http.listeners=", "broker.session.timeout.ms=3000",
				}}))
			}
			cluster.StartAll(t, brokers)
			sluice := func(stdin, args string) string {
				t.Helper()
				cmd := site.Command(t, append(strings.Fields(args), "-q", "--timeout=1m", "-b", brokers[3].Address())...)
				cmd.Stdin = strings.NewReader(stdin)
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("round %d: sluice %s: %v\n%s", round, args, err, out)
				}
				return string(out)
			}
			if round == 0 {
				sluice("", "topic create orders -p 4 -r 3")
			}
			sluice("", "cluster wait --healthy")
			sluice("0 order\n1 order\n2 order\n3 order\n", `produce orders -f %p\x20%v\n`)
			if got, want := strings.Count(sluice("", "consume orders -e"), "order\n"), 4*(round+1); got != want {
				t.Fatalf("round %d: consumed %d records, want %d", round, got, want)
			}
			for _, b := range brokers {
				b.Kill()
			}
		}
	})
}

// TestCopyLeavesItsOriginalAlone restores all data directories at other addresses, while a broker of the original is down.
func TestCopyLeavesItsOriginalAlone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		options := cluster.Options{Overrides: []string{"broker.session.timeout.ms=3000"}}
		original, copied := site.New(t, 3, options), site.New(t, 3, options)
		isWhole := func(s *site.Site) {
			t.Helper()
			s.Healthy()
			status := s.Sluice("cluster status")
			for _, b := range s.Brokers {
				if !strings.Contains(status, b.Address()) {
					t.Fatalf("the broker at %s is missing from its cluster:\n%s", b.Address(), status)
				}
			}
		}

		original.Start()
		original.Sluice("topic create t -p 1 -r 3")
		original.Produce("t", 0, 100)
		original.Healthy()
		original.Stop(1, 2, 3)
		for n := 1; n <= 3; n++ {
			original.Must(os.CopyFS(copied.Path(n), os.DirFS(original.Path(n))))
		}
		original.Start(1, 2, 3)
		original.Healthy()
		original.Stop(3)
		time.Sleep(5 * time.Second) // Its session expires.

		// The copy's metadata keeps the original address of broker 2 until that one starts.
		for _, brokers := range [][]int{{1, 3}, {1, 2, 3}} {
			copied.Start(brokers...)
			copied.Holds("t", 0, 100)
			copied.Stop(brokers...)
		}
		copied.Start(1, 2, 3)
		copied.Produce("t", 100, 200)
		isWhole(copied)

		original.Start(3)
		isWhole(original)
		original.Holds("t", 0, 100)
	})
}
