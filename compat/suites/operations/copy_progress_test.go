package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// fillUncompressed writes records of 100 kB to a topic.
func (s *rig) fillUncompressed(topic string, records int) {
	producer := s.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range records {
		s.Must(producer.ProduceSync(s.T.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 100_000)}).FirstErr())
	}
}

// copiesTag is the tagged field of ListPartitionReassignments that has the progress of new replicas.
const copiesTag = 0x5246

// reportedCopies returns the progress that all brokers report, as text.
func (s *rig) reportedCopies() (text string) {
	client := s.Connect()
	for id := range s.Brokers {
		req := kmsg.NewPtrListPartitionReassignmentsRequest()
		req.UnknownTags.Set(copiesTag, []byte("{}"))
		resp, err := req.RequestWith(s.T.Context(), client.Broker(id+1))
		s.Must(err)
		resp.UnknownTags.Each(func(_ uint32, value []byte) { text += string(value) })
	}
	return text
}

// kafka-reassign-partitions --throttle leaves its rate on each broker until someone runs --verify.
func TestForgottenThrottleIsNamedDuringARebuild(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		site.Must(t, os.WriteFile(secret, []byte("the secret of the brokers"), 0o600))
		s := emptySite(t, 3, noBalancer, "sluice.peer.secret.file="+secret, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"allow.everyone.if.no.acl.found=true")
		s.placeTopic("orders", "1,2,3")
		s.fillUncompressed("orders", 40)
		if out := s.Expect(0, "", "config set broker sluice.balancer.bytes.per.second=100MB"); strings.Contains(out, "warning") {
			t.Errorf("no throttle overrides the rate, but:\n%s", out)
		}
		for id := 1; id <= 3; id++ {
			s.Sluice(fmt.Sprint("config set broker ", id, " leader.replication.throttled.rate=20000"))
		}

		s.Stop(3)
		s.Must(os.RemoveAll(s.Path(3)))
		s.Start(3)
		time.Sleep(30 * time.Second)

		const remedy = `run "sluice config set broker ID --unset leader.replication.throttled.rate" for broker 1,2`
		s.Expect(0, `in progress: rebuild of 1 replica on broker 3, \S+ MB of 4.0 MB left, copying \S+ kB/s while 0 B/s are written, `+
			`throttle 20.0 kB/s \(leader.replication.throttled.rate of broker [12]\)\n`, "cluster status")
		s.Expect(1, `(?s)shows the progress of their rebuild.*limits rebuilds and snapshots, to 20.0 kB/s on broker 1.*`+remedy, "cluster health")
		s.Expect(0, `warning: sluice.balancer.bytes.per.second has no effect on broker 1,2.*`+remedy,
			"config set broker sluice.balancer.bytes.per.second=200MB")
		s.Expect(0, `has no effect on broker 2, .*"sluice config set broker 2 --unset`, "config set broker 2 sluice.balancer.bytes.per.second=0")

		if report := s.reportedCopies(); !strings.Contains(report, "orders") {
			t.Errorf("the brokers do not report the rebuild: %s", report)
		}
		s.Sluice("acl create --principal other --topic orders --operation describe")
		time.Sleep(time.Second)
		if report := s.reportedCopies(); strings.Contains(report, "orders") {
			t.Errorf("the brokers name a topic that the user may not describe: %s", report)
		}
		s.Sluice("acl create --principal ANONYMOUS --topic orders --operation all")

		for id := 1; id <= 3; id++ {
			s.Sluice(fmt.Sprint("config set broker ", id, " --unset leader.replication.throttled.rate"))
		}
		s.Sluice("cluster wait --healthy --timeout 20s")
		if status := s.Sluice("cluster status"); strings.Contains(status, "in progress") {
			t.Errorf("the rebuild has ended, but:\n%s", status)
		}
	})
}

func TestProgressNamesADestinationThatIsDown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := emptySite(t, 4, noBalancer)
		s.placeTopic("t", "1")
		s.fillUncompressed("t", 40)
		s.Sluice("config set broker leader.replication.throttled.rate=20000")
		s.Sluice("partition move t/0 --to 4")
		time.Sleep(10 * time.Second)

		s.Brokers[3].Kill()
		time.Sleep(15 * time.Second)

		const waiting = `t/0: 1 -> 4, \S+ MB of 4.0 MB left, waiting for broker 4, which is down\n` +
			`warning: t/0: the reassignment cannot finish, because broker 4 is down; start it, or run "sluice partition move t/0 --cancel"`
		s.Expect(0, waiting, "cluster status")
		s.Expect(6, waiting, "cluster drain 1 --wait --timeout 8s")

		s.Sluice("config set broker --unset leader.replication.throttled.rate")
		s.Sluice("partition move t/0 --cancel")
		s.Sluice("cluster drain 1 --wait")
		s.Expect(0, `^0\n`, "consume t -n 1 -q")
	})
}
