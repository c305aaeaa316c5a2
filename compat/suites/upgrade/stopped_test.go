//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// startRelease starts brokers of release 0.n. The fleet's commands are of that release too, until upgradeStopped.
func startRelease(t *testing.T, n, brokers int) *fleet {
	t.Helper()
	binary := release(t, n)
	f := startFleet(t, slices.Repeat([]string{binary}, brokers)...)
	f.Binary = binary
	return f
}

// upgradeStopped stops all brokers, and starts them with this release. With crash it kills the last one.
func (f *fleet) upgradeStopped(crash bool) {
	f.T.Helper()
	for i, b := range f.Brokers {
		if crash && i == len(f.Brokers)-1 {
			b.Kill()
		}
		f.Must(b.Stop())
		b.SetBinary(cluster.Binary(f.T))
	}

	f.Binary = ""
	f.startAll()
}

// forSizes runs a test on a single broker and on three.
func forSizes(t *testing.T, test func(t *testing.T, brokers int)) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			t.Parallel()
			test(t, brokers)
		})
	}
}

// TestUpgradeFromLevel1 upgrades release 0.1 while its clients keep running.
func TestUpgradeFromLevel1(t *testing.T) {
	forSizes(t, func(t *testing.T, brokers int) {
		f := startRelease(t, 1, brokers)
		w := startWorkload(f)
		f.upgradeStopped(true)
		w.checkpoint()

		if brokers > 1 {
			f.Stop(2)
			f.wantBlocked("broker 2 is offline")
			f.Start(2)
			f.awaitHTTP(f.Brokers[1], "/readyz")
		}
		f.wantQueuesRejected()
		f.Expect(1, "sluice cluster upgrade", "user create alice")

		f.finalize()
		f.wantQueuesWorking()
		f.Await("created user alice", "user create alice")
		f.wantRollbackRejected(f.Brokers[0], release(t, 1))
		w.checkpoint()

		if brokers > 1 {
			f.replaceDisk(f.Brokers[1])
			w.checkpoint()
		}
		w.finish()
	})
}

// replaceDisk checks that a broker whose last start preceded the finalization can rejoin with an empty directory.
func (f *fleet) replaceDisk(b *cluster.Broker) {
	f.T.Helper()
	f.awaitHTTP(b, "/api/v1/safe-to-restart")
	b.Kill()
	f.Must(os.RemoveAll(b.DataDir()))
	b.Restart()
	f.awaitHTTP(b, "/readyz")
	f.awaitHTTP(f.Brokers[0], "/api/v1/safe-to-restart")
}

// finalize raises the level from 1 to the newest, and checks that this is what enables a level 2 setting.
func (f *fleet) finalize() {
	f.T.Helper()
	const setting = "sluice.compression.validate=false"
	f.wantLevel(1)
	f.Expect(1, "sluice cluster upgrade", "topic create gated -p 1 -c "+setting)
	f.finalizeFrom(1)
	f.Must(f.createTopic("gated", 1, setting))
}

// queueCommands each need feature level 3. The error names the feature.
var queueCommands = []struct{ args, feature string }{
	{"config set group workers share.auto.offset.reset=earliest", "share.auto.offset.reset"},
	{"topic alter jobs -c order.strict=true", "order.strict"},
	{"topic alter jobs -c retention.policy=acked -c retention.acked.groups=workers", "retention.acked.groups"},
	{"group seek workers --share --to start --topic jobs", "share group"},
	{"consume jobs --share -g workers -n 1", "share group"},
}

func (f *fleet) wantQueuesRejected() {
	f.T.Helper()
	f.Must(f.createTopic("jobs", 1))
	f.Must(f.Connect().ProduceSync(f.T.Context(), &kgo.Record{Topic: "jobs", Value: []byte("job")}).FirstErr())
	for _, c := range queueCommands {
		r := f.Try(c.args)
		out, err := r.Stdout+r.Stderr, r.Err()
		if err == nil || !strings.Contains(out, c.feature+" requires feature level 3") || !strings.Contains(out, "sluice cluster upgrade") {
			f.T.Fatalf("sluice %s before the upgrade: %s", c.args, out)
		}
	}
}

// wantQueuesWorking consumes the record of wantQueuesRejected, without a restart since the finalization.
func (f *fleet) wantQueuesWorking() {
	f.T.Helper()
	for _, c := range queueCommands {
		f.Eventually(func() error { // brokers learn the new level one after another
			return f.Try(c.args).Err()
		})
	}
	adm := kadm.NewClient(f.Connect())
	f.Eventually(func() error {
		starts, err := adm.ListStartOffsets(f.T.Context(), "jobs")
		if err == nil && starts["jobs"][0].Offset != 1 {
			return errors.New("the acknowledged record was not deleted")
		}
		return err
	})
}

// TestUpgradeFromLevel5 upgrades release 0.2 while its clients keep running. The mirror's source stays on that release.
func TestUpgradeFromLevel5(t *testing.T) {
	const level6Command = "config set group workers share.delay.malformed=deliver"
	forSizes(t, func(t *testing.T, brokers int) {
		f := startRelease(t, 2, brokers)
		w, state := startWorkload(f), startLevel5State(f, release(t, 2))
		f.upgradeStopped(true)
		w.checkpoint()
		state.checkpoint()

		f.Sluice("topic create dlq.pair -p 1")
		for _, command := range []string{
			level6Command, "redrive dlq.pair --offset 1", "config set broker group.share.max.record.lock.duration.ms=120000",
		} {
			f.Expect(1, "requires feature level 6", command)
		}

		f.finalizeFrom(5)
		f.Await("", level6Command)
		f.wantRollbackRejected(f.Brokers[0], release(t, 2))
		w.checkpoint()
		state.checkpoint()
		w.finish()
		state.finish()
	})
}

// TestUpgradeFromLevel6 upgrades release 0.3. The queue positions and redrive progress that it stored without leader epochs
// must neither hide nor repeat a job.
func TestUpgradeFromLevel6(t *testing.T) {
	forSizes(t, func(t *testing.T, brokers int) {
		f := startRelease(t, 3, brokers)
		w, state := startWorkload(f), startLevel5State(f, release(t, 3))
		f.Sluice("queue create failing -p 1")
		f.Produce("failing", 0, 3)
		f.Sluice("consume failing --share -g failing -n 3 --ack reject")
		f.Sluice("consume dlq.failing -n 3")
		f.Sluice("redrive dlq.failing --offset 1 --discard --yes")

		f.upgradeStopped(true)
		w.checkpoint()
		state.checkpoint()
		f.Expect(0, "keeps no finished jobs .*sluice cluster upgrade", "queue create early -p 1")
		for range 2 {
			f.Sluice("apply -f -", `queues: [{name: unkept, config: {retention.acked.delay.ms: "0"}}]`)
		}
		f.Expect(1, "requires feature level 8", "queue create kept --keep-finished 1h")

		f.finalizeFrom(6)
		f.wantRollbackRejected(f.Brokers[0], release(t, 3))
		w.checkpoint()
		state.checkpoint()
		w.finish()
		state.finish()

		f.Expect(0, "found the existing", "queue create failing -p 1")
		f.Expect(0, `\b2 record`, "redrive dlq.failing")
		if got := slices.Sorted(slices.Values(f.takeJobs("failing", "failing", 2))); !slices.Equal(got, []string{"0", "2"}) {
			t.Errorf("the redriven jobs are %v, want 0 and 2", got)
		}
	})
}

// TestProgressOfRelease03AfterALoss has new dead letters take offsets that progress without a leader epoch covers.
func TestProgressOfRelease03AfterALoss(t *testing.T) {
	t.Parallel()
	f := startRelease(t, 3, 1)
	f.Sluice("topic create dlq.letters -p 1")
	f.Produce("dlq.letters", 0, 3)
	f.Produce("dlq.letters", 3, 5)
	f.Sluice("redrive dlq.letters --discard --yes")

	f.upgradeStopped(false)
	f.Expect(0, `no pending|no new`, "redrive dlq.letters --discard --dry-run")
	f.Stop()
	f.Corrupt(f.Path(1, "dlq.letters-0", "00000000000000000000.log"), -1)
	f.Must(f.Exec("", "recover", "--yes", f.Path(1)).Err())

	f.startAll()
	f.Produce("dlq.letters", 10, 20)
	f.Expect(0, `\b10 dead letters`, "redrive dlq.letters --discard --dry-run")
}

// A listed consumer group continues at a commit of release 0.5, and at one of level 9, which has the header intact.through.
func TestListedGroupContinuesAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	f := startRelease(t, 5, 1)
	f.Sluice("topic create events -p 1 -c retention.policy=acked -c retention.acked.groups=audit,idle")
	f.Produce("events", 0, 10)
	for next := range 3 {
		if next == 2 {
			f.finalizeFrom(8)
		}
		f.Expect(0, fmt.Sprintf(`^%d\n`, next), "consume events -g audit -n 1 -q")
		f.upgradeStopped(true)
	}
	f.Expect(0, `^3\n`, "consume events -g audit -n 1 -q")
}

// TestMarkerInMetadataLog has release 0.1 write a transaction marker to its own metadata log,
// which disables it. The current release must start on those directories and lose nothing.
func TestMarkerInMetadataLog(t *testing.T) {
	t.Parallel()
	previous := cluster.ReleasedBinary(t)
	f := startFleet(t, previous, previous, previous)
	w := startWorkload(f)
	cl := f.Connect()
	site.Eventually(t, func() error {
		for id := 1; id <= len(f.Brokers); id++ { // only the active controller accepts it
			req := kmsg.NewPtrWriteTxnMarkersRequest()
			req.Markers = []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: 77, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{
				{Topic: "__cluster_metadata", Partitions: []int32{0}},
			}}}
			resp, err := req.RequestWith(t.Context(), cl.Broker(id))
			if err != nil || resp.Markers[0].Topics[0].Partitions[0].ErrorCode == 0 {
				return err
			}
		}
		return fmt.Errorf("none of %d brokers accepted the marker", len(f.Brokers))
	})
	for _, b := range f.Brokers {
		site.AwaitOutput(t, b, "metadata log cannot be applied")
	}
	for _, topic := range []string{"after-recovery", "after-restart"} {
		for _, b := range f.Brokers {
			b.Kill()
			b.SetBinary(cluster.Binary(t))
		}
		f.startAll()
		site.Must(t, f.createTopic(topic, 1))
		w.checkpoint()
	}
	topics, err := kadm.NewClient(f.Connect()).ListTopics(t.Context())
	if err != nil || !topics.Has("after-recovery") {
		t.Fatalf("topics %v: %v", topics.Names(), err)
	}
	w.finish()
}
