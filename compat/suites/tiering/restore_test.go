package tiering

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/restore"
	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/remote"
	"github.com/sluicelog/sluice/log/remotetest/azurite"
	"github.com/sluicelog/sluice/log/remotetest/seaweed"
)

// awaitOwned waits until the cluster owns its prefix. A second cluster that starts before that may claim the empty prefix.
func (r *rig) awaitOwned() {
	r.T.Helper()
	r.Await("ownership: owned", "remote status")
}

// awaitPlan waits until a restore would have these ends, by "topic-partition", and positions from after the call.
func (r *rig) awaitPlan(ends map[string]int64) {
	r.T.Helper()
	fresh := site.FreshPositions()
	r.Eventually(func() error {
		var plan restore.Report
		result, found := r.Try("cluster restore --dry-run -o json"), 0
		if err := cmp.Or(result.Err(), json.Unmarshal([]byte(result.Stdout), &plan)); err != nil {
			return err
		}
		for _, p := range plan.Partitions {
			if end, ok := ends[fmt.Sprint(p.Topic, "-", p.Partition)]; ok && p.End == end {
				found++
			}
		}
		if !fresh(plan) || found < len(ends) {
			return fmt.Errorf("the plan is %+v, want the ends %v and positions from after the call", plan, ends)
		}
		return nil
	})
}

func startWithRegistry(t *testing.T, n int, dir string, settings ...string) *rig {
	t.Helper()
	return &rig{site.StartWithRegistry(t, n, slices.Concat(fast, []string{"sluice.remote.url=file://" + dir}, settings)...), dir}
}

func (r *rig) killAll() {
	for _, b := range r.Brokers {
		b.Kill()
	}
}

func (r *rig) backups() []string {
	keys, err := filepath.Glob(filepath.Join(r.dir, "backups", "*"))
	r.Must(err)
	return keys
}

// TestRestoreDrillOnBinary runs the commands of docs/backup-and-migration/backup.md on SeaweedFS and on Azurite. The cluster
// also has a compacted topic, and a prepared transaction on two replicas.
func TestRestoreDrillOnBinary(t *testing.T) {
	t.Parallel()
	t.Run("S3", func(t *testing.T) { t.Parallel(); restoreDrill(t, seaweed.Start(t).Settings("drill")) })
	t.Run("one topic", func(t *testing.T) { t.Parallel(); undoOneTopic(t, seaweed.Start(t)) })
	t.Run("Azure", func(t *testing.T) { t.Parallel(); restoreDrill(t, azurite.Start(t).Settings("drill")) })
}

func restoreDrill(t *testing.T, store []string) {
	blocks := backupPageBlocks(t, "Restore drill", 3)
	settings := slices.Concat(store, twoPhase)
	old := startOn(t, 3, "", settings...)
	old.Sluice("cluster wait --nodes 3")
	runScript(t, blocks[0], "OLD="+old.Servers())
	old.Sluice("topic create state -p 1 -c remote.storage.enable=true -c cleanup.policy=compact")
	old.Sluice("produce state -K :", "a:0", "b:1")
	old.Sluice("topic create pair -p 1 -r 2 -c remote.storage.enable=true")
	old.Produce("pair", 0, 5)
	old.prepare("pair", "lost")
	old.awaitOwned()
	next := startOn(t, 3, "", settings...)
	next.awaitPlan(map[string]int64{"drill-0": 3, "state-0": 2, "pair-0": 5})
	old.killAll()
	if out := runScript(t, blocks[1], "NEW="+next.Servers()); !strings.HasSuffix(out, "\n"+blocks[2]) {
		t.Errorf("the drill printed:\n%s", out)
	}
	next.Healthy()
	next.Holds("state", 0, 2)
	next.Leader("pair").Kill()
	next.Produce("pair", 5, 10)
	next.awaitCommitted("pair", 10)
	next.awaitUploadedTo("pair", 10)
}

// crossTransaction leaves a transaction's record at offset 1, and its marker after the first record of an open one.
func (r *rig) crossTransaction(topic string, outcome kgo.TransactionEndTry) {
	r.T.Helper()
	r.Produce(topic, 0, 1)
	var clients []*kgo.Client
	for _, value := range []string{"crossing", "open"} {
		c := r.Connect(kgo.TransactionalID(topic+value), kgo.TransactionTimeout(10*time.Minute))
		r.Must(c.BeginTransaction())
		r.Must(c.ProduceSync(r.T.Context(), &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}).FirstErr())
		clients = append(clients, c)
	}
	r.Must(clients[0].EndTransaction(r.T.Context(), outcome))
}

// TestRestoreOnFewerBrokers restores every kind of state while the old cluster still runs.
func TestRestoreOnFewerBrokers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const authorizer, tiered = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", " -p 1 -c remote.storage.enable=true"
		secret := filepath.Join(t.TempDir(), "secret")
		site.Must(t, os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600))
		old := startWithRegistry(t, 3, t.TempDir(), authorizer, "sluice.peer.secret.file="+secret, "super.users=User:ANONYMOUS", "log.retention.ms=-1")
		old.Sluice("cluster wait --nodes 3")
		old.Sluice("topic create orders aborted committed -r 3" + tiered)
		old.Sluice("topic create state -c cleanup.policy=compact" + tiered)
		old.Sluice("topic create local -p 1")
		old.Sluice("topic create sevens -c view.source=orders -c view.filter=value='7'")
		old.Sluice("queue create jobs --backoff 0" + tiered)
		for _, topic := range []string{"orders", "local", "jobs"} {
			old.Produce(topic, 0, 10)
		}
		old.Sluice("produce state -K :", "a:1", "b:2")
		old.Sluice("consume jobs --share -g jobs -n 4")
		old.Sluice("consume orders -g readers -o start -n 6")
		old.Sluice("consume local -g locals -o start -n 6")
		old.Sluice("schema register orders-value - --type avro", `"int"`)
		old.Sluice("user create alice", "a long password")
		old.Sluice("quota set user=alice producer_byte_rate=1MiB")
		old.Sluice("config set broker message.max.bytes=2000000")
		old.Sluice("acl create --principal alice --operation alter --cluster")

		old.awaitOwned()
		old.awaitPlan(map[string]int64{"orders-0": 10, "state-0": 2}) // an open transaction holds the positions of queues back
		old.awaitPlan(nil)
		old.crossTransaction("aborted", kgo.TryAbort)
		old.crossTransaction("committed", kgo.TryCommit)
		next := startWithRegistry(t, 1, old.dir, authorizer, "allow.everyone.if.no.acl.found=true")
		next.awaitPlan(map[string]int64{"orders-0": 10, "jobs-0": 10, "state-0": 2, "aborted-0": 2, "committed-0": 2})
		old.Expect(4, "not empty", "cluster restore --yes")
		next.Expect(2, "pass --yes", "cluster restore")
		next.Expect(3, "no topic", "cluster restore --yes --exclude-topic unknown")
		next.Sluice("acl create --principal alice --operation read --group readers")
		next.Expect(5, `Read permission on group "readers"`, "cluster restore --yes")
		next.Sluice("acl delete --principal alice --operation read --group readers --yes")

		before := old.backups()
		report := `(?s)restored cluster.*without remote.storage.enable: .*local.*retention.ms=-1.*falls to 1.*orders +0 +0 +10 `
		next.Expect(0, report, "cluster restore --yes")
		next.Expect(5, "", "acl create --principal bob --operation read --topic orders") // the restored ACL has shut the caller out
		next.Expect(0, report, "cluster restore --yes")
		next.Holds("orders", 0, 10)
		for line, want := range map[string]string{
			"consume sevens -o start -e":                     "^7\n$",
			"consume state -o start -e":                      "^1\n2\n$",
			"config get topic dlq.jobs":                      `remote.storage.enable\W+true`,
			"consume local -o start -e":                      "^$",
			"consume orders -g readers -n 1":                 "^6\n$",
			"consume jobs --share -g jobs -n 1":              "^4\n$",
			"consume aborted -o start -e --read-committed":   "^0\n$",
			"consume committed -o start -e --read-committed": "^0\ncrossing\n$",
			"consume aborted -e -n 2 --read-uncommitted":     "^0\ncrossing\n$",
		} {
			if out := next.Sluice(line); !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("%s: got %q, want %q", line, out, want)
			}
		}
		next.Sluice("schema register later-value - --type avro", `"long"`)
		next.Expect(0, `(?s)later-value +1 +\d{6,} .*orders-value +1 +1 `, "schema list")
		ids := [2]kadm.TopicID{old.topicID("orders"), next.topicID("orders")}
		if id, _, err := next.Connect().ProducerID(t.Context()); err != nil || id < 1<<32 || ids[0] != ids[1] {
			t.Errorf("producer id %d, %v; topic ids %v", id, err, ids)
		}

		// The old cluster's later records stay out of the bucket, and the new one continues the uploads and the backups.
		old.Produce("orders", 100, 120)
		next.Produce("orders", 10, 15)
		next.Produce("aborted", 1, 2)
		next.Sluice("produce state -K :", "c:3")
		third := startOn(t, 1, old.dir, authorizer, "super.users=User:ANONYMOUS")
		third.awaitPlan(map[string]int64{"orders-0": 15, "aborted-0": 4, "state-0": 3})
		third.Sluice("cluster restore --yes")
		third.Holds("orders", 0, 15)
		third.Expect(0, "^0\n1\n$", "consume aborted -o start -e --read-committed -q")
		third.Expect(0, "^1\n2\n3\n$", "consume state -o start -e -q")
		third.Expect(0, "alice", "user list")
		third.Expect(0, "alice", "acl list")
		third.Expect(0, "alice.*producer_byte_rate", "quota list")
		third.Expect(0, "2000000", "config get broker message.max.bytes")
		if after := third.backups(); slices.ContainsFunc(before, func(key string) bool { return !slices.Contains(after, key) }) {
			t.Errorf("backups have disappeared: %q, then %q", before, after)
		}
	})
}

// TestRestoreAfterFailures loses the command, the controller and a replica during a restore.
func TestRestoreAfterFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 3, "sluice.remote.storage.enable.default=true")
		old.Sluice("cluster wait --nodes 3")
		old.Sluice("topic create orders -p 1 -r 3")
		old.Sluice("topic create state -p 1 -r 3 -c cleanup.policy=compact")
		old.Produce("orders", 0, 10)
		old.Sluice("produce state -K :", "a:0", "b:1")
		old.Sluice("consume orders -g readers -o start -n 6")
		old.awaitOwned()
		next := startOn(t, 3, old.dir)
		next.Sluice("cluster wait --nodes 3")
		next.awaitPlan(map[string]int64{"orders-0": 10, "state-0": 2})
		state := old.topicID("state")
		old.killAll()

		broken := next.firstObject(state)
		content, err := os.ReadFile(broken)
		next.Must(err)
		next.Corrupt(broken, 70)
		next.Expect(4, "has not finished.*state-0", "cluster restore --yes")
		next.Expect(5, "being restored", "topic create other")
		backups := next.backups()

		var controller *cluster.Broker
		next.Eventually(func() error {
			m, err := site.Metadata(t.Context(), next.Connect())
			if err == nil && (m.ControllerID < 1 || int(m.ControllerID) > len(next.Brokers)) {
				err = fmt.Errorf("the controller is %d", m.ControllerID)
			} else if err == nil {
				controller = next.Brokers[m.ControllerID-1]
			}
			return err
		})
		controller.Kill()
		if now := next.backups(); !slices.Equal(now, backups) {
			t.Errorf("a half-restored cluster has changed the backups from %q to %q", backups, now)
		}
		next.Must(os.WriteFile(broken+".tmp", content, 0o600))
		next.Must(os.Rename(broken+".tmp", broken))
		next.Await("restored cluster", "cluster restore --yes")
		next.Produce("orders", 10, 12)
		next.Expect(0, "^6\n$", "consume orders -g readers -n 1 -q")

		// The replicas that missed the restore catch up, and can lead.
		controller.Restart()
		next.Healthy()
		id := slices.Index(next.Brokers, controller) + 1
		for topic, end := range map[string]int{"orders": 12, "state": 2} {
			next.Await("", fmt.Sprintf("partition leader %s/0 %d", topic, id))
			next.Poll("the new leader", func() bool { return next.Leader(topic) == controller })
			next.Holds(topic, 0, end)
		}
	})
}

// TestRestoreLosesPrefix has a second cluster finish first, while a corrupt object holds up the first one.
func TestRestoreLosesPrefix(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := start(t, 1, "sluice.remote.storage.enable.default=true")
		old.Sluice("topic create orders -p 1")
		old.Sluice("topic create state -p 1 -c cleanup.policy=compact")
		old.Produce("orders", 0, 10)
		old.Sluice("produce state -K :", "a:0", "b:1")
		old.awaitOwned()
		first, second := startOn(t, 1, old.dir), startOn(t, 1, old.dir)
		first.awaitPlan(map[string]int64{"orders-0": 10, "state-0": 2})
		state := old.topicID("state")
		old.killAll()
		broken := first.firstObject(state)
		content, err := os.ReadFile(broken)
		first.Must(err)
		first.Corrupt(broken, 70)
		first.Expect(4, "state-0", "cluster restore --yes")

		second.Sluice("cluster restore --yes --exclude-topic state")
		second.Produce("orders", 10, 15)
		orders := bucket.Partition{Topic: kafkaproto.TopicID(second.topicID("orders"))}
		second.Poll("the upload", func() bool {
			m, _, err := remote.NewestManifest(t.Context(), bucket.Dir(old.dir), orders)
			return err == nil && m.End == 15
		})
		first.Must(os.WriteFile(broken+".tmp", content, 0o600))
		first.Must(os.Rename(broken+".tmp", broken))
		refuses := func(reason string) {
			first.Eventually(func() error {
				_, err := first.Match(4, reason, "cluster restore --yes")
				return err
			})
		}
		refuses("has lost the prefix")
		second.killAll()
		first.Sluice("remote claim --yes --force") // its partitions have no leader yet
		refuses("has uploaded partition 0 of topic orders")
		first.Sluice("cluster restore --cancel")
		first.Sluice("cluster restore --yes")
		first.Holds("orders", 0, 15)
	})
}

// A dedicated controller's file lacks the brokers' defaults, and at first their store too.
func TestRestoreKeepsTheBrokersRetention(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		settings := append(slices.Clone(fast), "sluice.remote.url=file://"+dir)
		controllers, brokers := cluster.NewSeparate(t, 1, 1, cluster.Options{Overrides: settings, ReadyWithin: site.Patience})
		brokers[0].Override("log.retention.ms=-1")
		controllers[0].Override("sluice.remote.url=")
		cluster.StartAll(t, slices.Concat(controllers, brokers))
		old := &rig{site.Of(t, brokers...), dir}
		old.awaitStatus(1, "controller 2 has no sluice.remote.url", "cluster health")
		old.Await("controller 2 has no sluice.remote.url", "remote status")
		controllers[0].Kill()
		controllers[0].Override("sluice.remote.url=file://" + dir)
		cluster.StartAll(t, controllers)
		old.awaitOwned()
		old.Sluice("topic create orders -p 1 -c remote.storage.enable=true")
		old.Produce("orders", 0, 3)
		old.awaitUploadedTo("orders", 3)
		restored := startOn(t, 1, dir)
		restored.awaitPlan(map[string]int64{"orders-0": 3})
		old.killAll()
		controllers[0].Kill()
		restored.Sluice("cluster restore --yes")
		restored.Expect(0, `retention.ms\W+-1`, "config get topic orders retention.ms")
		restored.Holds("orders", 0, 3)
	})
}

// Only the file of broker 2 has the longer default, and the last backups are written while that broker is down.
func TestRestoreKeepsTheRetentionOfABrokerThatIsDown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		old := &rig{site.New(t, 3, cluster.Options{Overrides: append(slices.Clone(fast), "sluice.remote.url=file://"+dir)}), dir}
		old.Brokers[1].Override("log.retention.ms=-1")
		old.Start()
		old.Healthy()
		old.Sluice("topic create orders -p 1 -r 3 -c remote.storage.enable=true")
		old.Produce("orders", 0, 3)
		old.awaitOwned()
		restored := startOn(t, 1, dir)
		restored.awaitPlan(map[string]int64{"orders-0": 3})
		old.Brokers[1].Kill()
		restored.awaitPlan(map[string]int64{"orders-0": 3})
		old.killAll()
		restored.Sluice("cluster restore --yes")
		restored.Expect(0, `retention.ms\W+-1`, "config get topic orders retention.ms")
		restored.Holds("orders", 0, 3)
	})
}

// firstObject returns the file of the first object in the newest manifest of a topic's partition 0.
func (r *rig) firstObject(topic kadm.TopicID) string {
	p := bucket.Partition{Topic: kafkaproto.TopicID(topic)}
	m, _, err := remote.NewestManifest(r.T.Context(), bucket.Dir(r.dir), p)
	r.Must(err)
	return filepath.Join(r.dir, p.DataKey(m.Objects[0].Name))
}

func (r *rig) topicID(topic string) (id kadm.TopicID) {
	r.Eventually(func() error {
		topics, err := kadm.NewClient(r.Connect()).ListTopics(r.T.Context(), topic)
		id = topics[topic].ID
		return cmp.Or(err, topics[topic].Err)
	})
	return id
}
