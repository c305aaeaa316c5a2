package coordinator

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A repeated version 1 EndTxn that waits behind the next transaction's first request must not end that transaction.
func TestWaitingEndPrecedesTheNextTransaction(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 0, 0)
	b.end("a", p, true, 0)

	b.do(&addInput{id: "a", producer: p, patience: 100, partitions: []kafkaproto.TopicPartition{{Topic: "t", Partition: 1}}})
	b.do(&endInput{id: "a", producer: p, commit: true, patience: 100})
	b.mark()
	want(t, "the next transaction", b.status("a"), "Ongoing")
}

func TestWaitingInitAbortsTheNextTransaction(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 2, 0)
	next := b.end("a", p, true, 2).producer

	b.do(&addInput{id: "a", producer: next, version: 2, patience: 100, partitions: []kafkaproto.TopicPartition{{Topic: "t"}}})
	b.do(&initInput{id: "a", timeout: 1000, expected: none, fresh: kafkaproto.NoProducerID, patience: 100})
	b.mark()
	want(t, "after the first markers", b.status("a"), "PrepareAbort")
	want(t, "transactions to mark", len(b.work), 1)
	b.mark()
	want(t, "after the second markers", b.status("a"), "Empty")
}
