package queues

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

const ackedBy = " -c retention.policy=acked -c retention.acked.groups="

// awaitRounds returns after a single broker has run a complete retention round.
func (o operator) awaitRounds(probe string) {
	o.Sluice("topic create " + probe + ackedBy + probe)
	for i := range int64(2) {
		o.Sluice("produce "+probe, "x")
		o.Sluice("group seek " + probe + " --to end --topic " + probe)
		o.awaitStart(probe, i+1)
	}
}

// TestAckedRetentionWithFailover follows a classic and a share group through the loss of the leader.
//
// Dynamic settings: retention.policy, retention.acked.groups.
func TestAckedRetentionWithFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create jobs")
		o.Sluice("produce jobs", jobNames(0, 100)...)
		o.Sluice("topic alter jobs" + ackedBy + "audit,workers,typo")
		o.prints("consume jobs -g audit -n 60", jobNames(0, 60)...)
		o.Sluice("config set group workers share.auto.offset.reset=earliest")
		o.prints("consume jobs --share -g workers -n 30", jobNames(0, 30)...)

		o.fails("cluster health", 1, `group "typo" does not exist or has expired, which blocks acked retention of jobs/0`)
		o.Poll("/readyz to name only the unknown group", func() bool {
			notes := o.GetAll("/readyz")
			return strings.Contains(notes, `group "typo" blocks acked retention`) && strings.Count(notes, "blocks") == 1
		})
		o.awaitStart("jobs", 0)
		o.Sluice("topic alter jobs --subtract retention.acked.groups=typo")
		o.awaitStart("jobs", 30)

		killed := o.killLeader("jobs")
		o.prints("consume jobs --share -g workers -e", jobNames(30, 100)...)
		o.awaitStart("jobs", 60)
		o.prints("consume jobs -g audit -e", jobNames(60, 100)...)
		o.awaitStart("jobs", 100)
		killed.Restart()
		o.Poll("every replica to free its active segment", func() bool { return o.segmentBytes("jobs") == 0 })

		o.Sluice("group delete workers --yes")
		o.Sluice("produce jobs", "late")
		o.prints("consume jobs -g audit -e", "late")
		o.Poll("the deleted group to block", func() bool { return strings.Contains(o.GetAll("/readyz"), `group "workers" blocks`) })
		o.awaitStart("jobs", 100)
	})
}

// TestQueueTopicsOnOneBroker runs with a broker retention of 1 ms, which acked topics must ignore.
//
// Dynamic settings: order.strict.
func TestQueueTopicsOnOneBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 1, "log.retention.ms=1")
		o.step("transactional offsets count once committed", func(o operator) {
			o.Sluice("topic create in" + ackedBy + "eos")
			o.Sluice("produce in", jobNames(0, 5)...)
			o.Sluice("group seek eos --to 1 --topic in")
			o.awaitStart("in", 1)
			cl := o.Connect(kgo.TransactionalID("eos"))
			o.Must(cl.BeginTransaction())
			o.Must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "in"}).FirstErr())
			o.commitInTransaction(cl, "eos", "in", 4)
			o.awaitRounds("probe")
			o.awaitStart("in", 1)
			o.Must(cl.EndTransaction(o.Context(), kgo.TryCommit))
			o.awaitStart("in", 4)
			o.Sluice("topic alter in -c retention.ms=1")
			o.awaitStart("in", 7)
		})
		o.step("a queue that is never empty frees its disk", func(o operator) {
			o.Sluice("topic create busy" + ackedBy + "near")
			cl := o.Connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
			for value := range slices.Chunk(make([]byte, 20<<20), 512<<10) {
				o.Must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "busy", Value: value}).FirstErr())
			}
			if size := o.segmentBytes("busy"); size < 20<<20 {
				o.Fatalf("%d bytes on disk before consumption", size)
			}
			o.Poll("the large segment to be removed", func() bool {
				o.Must(cl.ProduceSync(o.Context(), &kgo.Record{Topic: "busy"}).FirstErr())
				o.Sluice("group seek near --to -1 --topic busy")
				return o.segmentBytes("busy") < 1<<20
			})
		})
		o.step("strict order", func(o operator) {
			o.Sluice("topic create ledger -c retention.ms=-1")
			o.Sluice("produce ledger --acks 1", "before")
			o.Sluice("topic alter ledger -c order.strict=true")
			o.fails("produce ledger --acks 1", 1, "idempotent")
			o.fails("topic add-partitions ledger --total 2", 5, "order.strict=true")
			o.Sluice("produce ledger", "after")
			o.prints("consume ledger -e", "before", "after")
			o.fails("topic alter __consumer_offsets -c order.strict=true", 1, "Internal topic")
		})
	})
}

// commitInTransaction adds an offset of partition 0 to the open transaction, whose id is the group's.
func (o operator) commitInTransaction(cl *kgo.Client, group, topic string, offset int64) {
	id, epoch, err := cl.ProducerID(o.Context())
	o.Must(err)
	topics, err := kadm.NewClient(cl).ListTopics(o.Context(), topic)
	o.Must(err)
	resp, err := (&kmsg.TxnOffsetCommitRequest{
		TransactionalID: group, Group: group, ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			TopicID: topics[topic].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}},
		}},
	}).RequestWith(o.Context(), cl)
	o.Must(err)
	o.Must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func (o operator) segmentBytes(topic string) (total int64) {
	for _, b := range o.Brokers {
		segments, err := filepath.Glob(filepath.Join(b.DataDir(), topic+"-0", "*.log"))
		o.Must(err)
		for _, segment := range segments {
			if info, err := os.Stat(segment); err == nil {
				total += info.Size()
			}
		}
	}
	return total
}
