package tiering

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

var twoPhase = []string{"transaction.two.phase.commit.enable=true", "transaction.state.log.num.partitions=1"}

// prepare writes one record in a prepared transaction. The result ends it with "--commit" or "--abort".
func (r *rig) prepare(topic, value string) (complete func(outcome string)) {
	r.T.Helper()
	id := topic + "-" + value
	c := r.Connect(kgo.TransactionalID(id), kgo.TransactionTimeout(site.Patience), kgo.UnknownTopicRetries(-1))
	defer c.Close()
	r.Must(c.BeginTransaction())
	r.Must(c.ProduceSync(r.T.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	token := strings.TrimSpace(r.Sluice("txn prepare " + id))
	return func(outcome string) { r.Await("", fmt.Sprintf("txn complete %s --token %s %s", id, token, outcome)) }
}

// awaitCommitted waits until read_committed gives exactly the records of Produce(topic, 0, to).
func (r *rig) awaitCommitted(topic string, to int) {
	r.T.Helper()
	r.Await("^"+strings.Join(site.Numbers(0, to), ",")+",$", "consume -q -e --read-committed -f %v, "+topic)
}

// awaitOnlyRemote waits until a broker has evicted all records of a topic's partition 0.
func (r *rig) awaitOnlyRemote(b *cluster.Broker, topic string) {
	r.T.Helper()
	admin := kadm.NewClient(r.Connect())
	defer admin.Close()
	r.Eventually(func() error {
		ends, err := admin.ListEndOffsets(r.T.Context(), topic)
		end, files := ends[topic][0], r.Files(r.number(b), topic+"-0/*.log")
		if err == nil && (end.Err != nil || len(files) != 1 || !strings.HasSuffix(files[0], fmt.Sprintf("%020d.log", end.Offset))) {
			err = fmt.Errorf("the log ends at %+v, and has the segments %v", end, files)
		}
		return err
	})
}

func (r *rig) number(b *cluster.Broker) int { return slices.Index(r.Brokers, b) + 1 }

// holdBack leaves two prepared transactions at offsets 10 and 11 of an empty topic, after the eviction of the records
// before them. The topic has the records of Produce(topic, 0, 20) once the first is committed and the second aborted.
func (r *rig) holdBack(topic string) (first, second func(outcome string)) {
	r.T.Helper()
	r.Produce(topic, 0, 10)
	for _, b := range r.Brokers {
		if r.Files(r.number(b), topic+"-0") != nil {
			r.awaitOnlyRemote(b, topic)
		}
	}
	first, second = r.prepare(topic, "10"), r.prepare(topic, "aborted")
	r.Produce(topic, 11, 20)
	return first, second
}

// release ends the transactions of holdBack. Each holds back the uploads and the eviction until then.
func (r *rig) release(topic string, leader *cluster.Broker, first, second func(outcome string)) {
	r.T.Helper()
	r.awaitCommitted(topic, 10)
	r.awaitUploadedTo(topic, 10)
	first("--commit")
	r.awaitUploadedTo(topic, 11)
	r.awaitCommitted(topic, 11)
	if files := r.Files(r.number(leader), topic+"-0/0000000000000000001[01].log"); files == nil {
		r.T.Errorf("the prepared record of %s has left the disk", topic)
	}
	second("--abort")
	r.awaitCommitted(topic, 20)
	r.awaitOnlyRemote(leader, topic)
}

// failOverPair has each of two replicas continue alone. The first to fail has prepared transactions open, and returns
// when their outcomes are only in the bucket.
func (r *rig) failOverPair() {
	r.T.Helper()
	r.Healthy()
	r.Sluice("topic create pair -p 1 -r 2 -c remote.storage.enable=true -c local.retention.ms=1")
	r.Healthy()
	first, second := r.holdBack("pair")
	r.Healthy()
	failed := r.Leader("pair")
	failed.Kill()
	var survivor *cluster.Broker
	r.Poll("the failover", func() bool { survivor = r.Leader("pair"); return survivor != failed })
	r.release("pair", survivor, first, second)

	failed.Restart()
	r.Healthy()
	survivor.Kill()
	r.Produce("pair", 20, 25)
	r.awaitCommitted("pair", 25)
	r.awaitOnlyRemote(failed, "pair")
	survivor.Restart()
	r.Healthy()
}
