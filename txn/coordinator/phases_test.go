package coordinator

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// A transaction version 1 client keeps its epoch, so its next transaction has the token of a committed one.
func TestRecoveryAbortsReusedToken(t *testing.T) {
	b := newBench(t)
	p := b.init("a", none, false).producer
	b.add("a", p, 0, 1)
	b.do(&prepareInput{"a", p})
	b.end("a", p, true, 0)
	b.mark()
	b.add("a", p, 0, 1)
	want(t, "recovery", b.init("a", none, true).err, kerr.ConcurrentTransactions)
	b.mark()
	want(t, "second transaction", b.status("a"), "CompleteAbort")
	want(t, "left open", b.init("a", none, true).ongoing, none)
	want(t, "first transaction", b.complete("a", p, true), nil)
}

func TestUnknownTokenGetsNoOutcome(t *testing.T) {
	b := newBench(t)
	first := b.init("a", none, false).producer
	p := b.init("a", none, false).producer
	b.add("a", p, 0, 1)
	b.end("a", p, true, 0)
	b.mark()
	want(t, "epoch before a committed one", b.complete("a", first, true), kerr.ProducerFenced)
	first = p
	for range maxOutcomes + 1 {
		b.add("a", p, 2, 1)
		b.do(&prepareInput{"a", p})
		p = b.end("a", p, true, 2).producer
		b.mark()
	}
	want(t, "commit of a forgotten token", b.complete("a", first, true), kerr.ProducerFenced)
	want(t, "abort of a forgotten token", b.complete("a", first, false), kerr.ProducerFenced)
}

// In any order of events, a token commits its transaction exactly if prepare has succeeded, and no client's marker
// disagrees with the outcome.
func TestTokenCommitsExactlyWhatIsPrepared(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := newBench(t)
		p := b.init("a", none, false).producer
		b.add("a", p, rapid.SampledFrom([]int16{0, 2}).Draw(t, "version"), 0, 1)
		prepared, marked := false, map[bool]bool{}
		for _, event := range rapid.SliceOfN(rapid.IntRange(0, 5), 0, 8).Draw(t, "events") {
			switch event {
			case 0, 1:
				m := ClientMarker{p.ID, kafkaproto.TopicPartition{Topic: "t"}, event == 1}
				marked[m.Commit] = b.do(&clientMarkerInput{m}) != MarkerForbidden || marked[m.Commit]
			case 2:
				prepared = b.do(&prepareInput{"a", p}).(*kerr.Error) == nil || prepared
			case 3:
				b.pass(600)
			case 4:
				b.init("a", none, false)
			case 5:
				b.m = b.replayed()
				b.m.Loaded(b.now)
			}
		}
		if committed := b.complete("a", p, true) == nil; committed != prepared || marked[!committed] {
			t.Fatalf("prepared %v, committed %v, markers accepted %v", prepared, committed, marked)
		}
	})
}
