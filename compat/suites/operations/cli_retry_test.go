package operations

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestCommandsOutlastFailover starts every kind of command at the moment the controller is killed.
func TestCommandsOutlastFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(secret, []byte(strings.Repeat("secret", 8)), 0o600); err != nil {
			t.Fatal(err)
		}
		brokers := cluster.StartSeveral(t, 3, cluster.Options{Overrides: []string{
			"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3", "group.initial.rebalance.delay.ms=0",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
			"sluice.peer.secret.file=" + secret,
		}})
		seeds := brokers[0].Address() + "," + brokers[1].Address() + "," + brokers[2].Address()
		run := func(line, want string) []byte {
			cmd := site.Command(t, append(strings.Fields(line), "-b", seeds, "--timeout", "1m")...)
			cmd.Stdin = strings.NewReader("value\n")
			out, err := cmd.CombinedOutput()
			if err != nil || !strings.Contains(string(out), want) {
				t.Errorf("%s: %v, want %q in:\n%s", line, err, want, out)
			}
			return out
		}
		const all = "value\nvalue\nvalue\n"
		run("cluster wait --healthy", "")
		run("topic create orders trimmed grown deleted dlq.orders -p 3 -r 3", "")
		run("topic create single -r 1", "")
		for p := range 3 {
			run(fmt.Sprint("produce orders -k k -p ", p), "")
			run(fmt.Sprint("produce trimmed -p ", p), "")
		}
		run("consume orders -g first -e", all) // creates the offsets topic
		run("group seek second --to-group first", "")
		run("group seek third --to-group first", "")
		run("mirror create old --from "+site.Start(t, 1, "sluice.http.listeners=").Servers(), "")
		var status struct{ Controller int }
		if err := json.Unmarshal(run("cluster status -o json", ""), &status); err != nil {
			t.Fatal(err)
		}

		brokers[status.Controller-1].Kill()
		var commands sync.WaitGroup
		for line, want := range map[string]string{
			"topic list": "orders", "topic describe orders": "3 records", "topic create new -r 1": "created",
			"topic alter orders -c retention.ms=-1": "changed", "topic delete deleted --yes": "deleted topic",
			"topic trim trimmed --to end --yes": "trimmed 3", "topic replicas orders": "OFFLINE",
			"produce grown": "sent", "consume orders -e": all, "consume orders -e -g new": all, "redrive dlq.orders": "no new",
			"get orders k --history -f %v\\n": all, "message orders/1@0": "value", "view test orders key='k'": all,
			"group list": "first", "group describe first": "lag 0", "group seek other --to-group first": "3 partitions",
			"group delete second --yes": "deleted", "group delete-offsets third -t orders --yes": "deleted",
			"config get topic orders --all": "retention.ms", "config set broker log.retention.ms=-1": "changed",
			"user create alice": "created", "acl create --principal alice --producer --topic orders": "created", "acl list": "PRINCIPAL",
			"txn list": "STATE", "cluster log-dirs": "SIZE", "cluster status": "BROKER", "quota list": "",
			"cluster undrain 1": "", "cluster upgrade --dry-run": "level", "partition move orders/0 --cancel": "no reassignment",
			"topic add-partitions single --add 1": "added", "bench consume orders": "RECORDS",
			"mirror list": "old", "mirror status old": "old", "mirror pause old": "paused",
		} {
			commands.Go(func() { run(line, want) })
		}
		commands.Wait()
	})
}
