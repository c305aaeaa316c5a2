package queues

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const ackedBy = " -c retention.policy=acked -c retention.acked.groups="

// awaitRounds returns after a single broker has run a complete retention round.
func (o operator) awaitRounds(probe string) {
	o.ok("topic create " + probe + ackedBy + probe)
	for i := range int64(2) {
		o.ok("produce "+probe, "x")
		o.ok("group seek " + probe + " --to end --topic " + probe)
		o.awaitStart(probe, i+1)
	}
}

// TestAckedRetentionWithFailover follows a classic and a share group through the loss of the leader.
//
// Dynamic settings: retention.policy, retention.acked.groups.
func TestAckedRetentionWithFailover(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 3)
	o.ok("topic create jobs")
	o.ok("produce jobs", jobNames(0, 100)...)
	o.ok("topic alter jobs" + ackedBy + "audit,workers,typo")
	o.prints("consume jobs -g audit -n 60", jobNames(0, 60)...)
	o.ok("config set group workers share.auto.offset.reset=earliest")
	o.prints("consume jobs --share -g workers -n 30", jobNames(0, 30)...)

	o.fails("cluster health", 1, `group "typo" does not exist or has expired, which blocks acked retention of jobs/0`)
	o.await("/readyz to name only the unknown group", func() bool {
		notes := o.readiness()
		return strings.Contains(notes, `group "typo" blocks deletion from topic jobs`) && strings.Count(notes, "blocks") == 1
	})
	o.awaitStart("jobs", 0)
	o.ok("topic alter jobs --subtract retention.acked.groups=typo")
	o.awaitStart("jobs", 30)

	killed := o.killLeader("jobs")
	o.prints("consume jobs --share -g workers -e", jobNames(30, 100)...)
	o.awaitStart("jobs", 60)
	o.prints("consume jobs -g audit -e", jobNames(60, 100)...)
	o.awaitStart("jobs", 100)
	killed.Restart()
	o.await("every replica to free its active segment", func() bool { return o.segmentBytes("jobs") == 0 })

	o.ok("group delete workers --yes")
	o.ok("produce jobs", "late")
	o.prints("consume jobs -g audit -e", "late")
	o.await("the deleted group to block", func() bool { return strings.Contains(o.readiness(), `group "workers" blocks`) })
	o.awaitStart("jobs", 100)
}

// TestQueueTopicsOnOneBroker runs with a broker retention of 1 ms, which acked topics must ignore.
//
// Dynamic settings: order.strict.
func TestQueueTopicsOnOneBroker(t *testing.T) {
	t.Parallel()
	o := newOperator(t, 1, "log.retention.ms=1")
	o.step("transactional offsets count once committed", func(o operator) {
		o.ok("topic create in" + ackedBy + "eos")
		o.ok("produce in", jobNames(0, 5)...)
		o.ok("group seek eos --to 1 --topic in")
		o.awaitStart("in", 1)
		cl := o.client(kgo.TransactionalID("eos"))
		o.must(cl.BeginTransaction())
		o.must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "in"}).FirstErr())
		o.commitInTransaction(cl, "eos", "in", 4)
		o.awaitRounds("probe")
		o.awaitStart("in", 1)
		o.must(cl.EndTransaction(o.Context(), kgo.TryCommit))
		o.awaitStart("in", 4)
		o.ok("topic alter in -c retention.ms=1")
		o.awaitStart("in", 7)
	})
	o.step("a queue that is never empty frees its disk", func(o operator) {
		o.ok("topic create busy" + ackedBy + "near")
		cl := o.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for value := range slices.Chunk(make([]byte, 20<<20), 512<<10) {
			o.must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "busy", Value: value}).FirstErr())
		}
		if size := o.segmentBytes("busy"); size < 20<<20 {
			o.Fatalf("%d bytes on disk before consumption", size)
		}
		o.await("the large segment to be removed", func() bool {
			o.must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "busy"}).FirstErr())
			o.ok("group seek near --to -1 --topic busy")
			return o.segmentBytes("busy") < 1<<20
		})
	})
	o.step("strict order", func(o operator) {
		o.ok("topic create ledger -c retention.ms=-1")
		o.ok("produce ledger --acks 1", "before")
		o.ok("topic alter ledger -c order.strict=true")
		o.fails("produce ledger --acks 1", 1, "idempotent")
		o.fails("topic add-partitions ledger --total 2", 5, "order.strict=true")
		o.ok("produce ledger", "after")
		o.prints("consume ledger -e", "before", "after")
		o.fails("topic alter __consumer_offsets -c order.strict=true", 1, "Internal topic")
	})
}

// commitInTransaction adds an offset of partition 0 to the open transaction, whose id is the group's.
func (o operator) commitInTransaction(cl *kgo.Client, group, topic string, offset int64) {
	id, epoch, err := cl.ProducerID(o.Context())
	o.must(err)
	topics, err := kadm.NewClient(cl).ListTopics(o.Context(), topic)
	o.must(err)
	resp, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: group, Group: group, ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			TopicID: topics[topic].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}},
		}},
	}).RequestWith(o.Context(), cl)
	o.must(err)
	o.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// readiness returns the /readyz responses of all brokers.
func (o operator) readiness() string {
	var all strings.Builder
	for _, b := range o.brokers {
		resp, err := http.Get("http://" + b.HTTP() + "/readyz")
		o.must(err)
		_, err = io.Copy(&all, resp.Body)
		o.must(errors.Join(err, resp.Body.Close()))
	}
	return all.String()
}

func (o operator) segmentBytes(topic string) (total int64) {
	for _, b := range o.brokers {
		segments, err := filepath.Glob(filepath.Join(b.DataDir(), topic+"-0", "*.log"))
		o.must(err)
		for _, segment := range segments {
			if info, err := os.Stat(segment); err == nil {
				total += info.Size()
			}
		}
	}
	return total
}
