package assembly

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/batch"
)

func TestKeyWaitsForItsLockAcrossRestarts(t *testing.T) {
	runQueue(t, func(q *queue) {
		q.produce("a1 a2 b1 b2")
		q.expect("a1 b1")
		time.Sleep(10 * time.Second)
		q.ack(0, ackRenew)
		renewed := time.Now().Add(30 * time.Second)
		q.ack(2, ackAccept)
		q.restart()
		q.ackAll(q.expect("b2"), ackAccept)
		q.restart()
		time.Sleep(25 * time.Second)
		q.ackAll(q.expectAt(renewed, "a1"), ackAccept)
		q.expect("a2")
	}, "share.order=key")
}

func TestFetchDoesNotWaitForItsOwnAcknowledgement(t *testing.T) {
	runQueue(t, func(q *queue) {
		waits := func() time.Duration {
			began := time.Now()
			q.expect("")
			return time.Since(began)
		}
		q.produce("a1 a2")
		held := q.expect("a1")
		if wait := waits(); wait > time.Millisecond {
			q.Errorf("the fetch that follows a delivery waited %v", wait)
		}
		fetches := 0
		for began := time.Now(); time.Since(began) < 10*time.Second; fetches++ {
			waits()
		}
		if fetches > 100 {
			q.Errorf("%d empty fetches during 10 s of processing", fetches)
		}
		q.ackAll(held, ackAccept)
		q.ackAll(q.expect("a2"), ackAccept)
		if wait := waits(); wait != 500*time.Millisecond {
			q.Errorf("a member without locks waited %v", wait)
		}
	}, "share.order=key")
}

func TestHotKeyDoesNotBlockOtherKeys(t *testing.T) {
	runQueue(t, func(q *queue) {
		for range 15 {
			q.produce(strings.Repeat("a ", 10_000))
		}
		q.produce("b")
		q.expect("a")
		for range 5 {
			if d := q.fetch(); slices.Equal(d.values, []string{"b"}) {
				return
			}
		}
		q.Errorf("the other key was not delivered: %+v", q.API.Shares.Stats())
	}, "share.order=key")
}

func TestHotKeysStayInOrder(t *testing.T) {
	runQueue(t, func(q *queue) {
		random := rand.New(rand.NewPCG(1, 0))
		var want []string
		for len(want) < 1500 {
			from := len(want)
			for range 1 + random.IntN(300) {
				want = append(want, fmt.Sprintf("%c%04d", "aaabbz"[random.IntN(6)], len(want)))
			}
			q.produce(strings.Join(want[from:], " "))
		}
		got := q.drain()
		want = slices.DeleteFunc(want, func(v string) bool { return v[0] == 'z' })
		slices.Sort(want)
		if slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) }); !slices.Equal(got, want) {
			q.Errorf("got %v, want %v", got, want)
		}
	}, "share.order=key", "share.filter=key <> 'z'")
}

func TestHotKeyContinuesAfterCompaction(t *testing.T) {
	runQueue(t, func(q *queue) {
		for range 3 {
			q.produce(strings.Repeat("a ", 300))
		}
		q.produce("b alast")
		held := q.expect("a b")
		q.must(q.jobs().Roll())
		q.set(meta.ResourceTopic, "jobs", "cleanup.policy=compact")
		time.Sleep(25 * time.Second)
		q.ackAll(held, ackAccept)
		var got []string
		for range 300 { // each removed record that was linked takes a checkpoint
			got = append(got, q.drain()...)
		}
		if len(got) == 0 || got[len(got)-1] != "alast" || len(got) > 300 {
			q.Errorf("delivered %d records: %.50q", len(got), got)
		}
		q.expectStart(902)
	}, "share.order=key")
}

func TestMostOverdueRecordGoesFirst(t *testing.T) {
	runQueue(t, func(q *queue) {
		ago := func(seconds time.Duration) int64 { return time.Now().Add(-seconds * time.Second).UnixMilli() }
		q.produce(fmt.Sprintf("a@%d plain b@%d", ago(1), ago(-5)))
		q.produce(fmt.Sprintf("c@%d d@%d", ago(9), ago(-2)))
		q.produce(fmt.Sprintf("e@%d", ago(20)))
		time.Sleep(10 * time.Second)
		q.produce("recent")
		q.request.MaxRecords = 1
		if got := strings.Join(q.drain(), " "); got != "e c a plain d b recent" {
			q.Errorf("delivered %q", got)
		}
	}, "share.delay.header=at")
}

// A response has room for only a few of the records that the fetch asks for.
func TestMostOverdueRecordIsNotCrowdedOut(t *testing.T) {
	runQueue(t, func(q *queue) {
		for range 200 {
			q.produce("a@900000009")
		}
		q.produce("oldest@900000001")
		q.request.MaxBytes = 200
		if at := slices.Index(q.drain(), "oldest"); at < 0 || at > 20 {
			q.Errorf("the most overdue record was delivery %d", at)
		}
	}, "share.delay.header=at")
}

func TestOffsetsWithoutRecordsAreNotAcquired(t *testing.T) {
	for _, order := range []string{"none", "key"} {
		runQueue(t, func(q *queue) {
			const gap = 1_000_000_000
			sparse := batch.NewBuilder(batch.BuilderOptions{KeepOffsets: true})
			sparse.Add(batch.Record{OffsetDelta: 5, Value: []byte("a")})
			sparse.Add(batch.Record{OffsetDelta: gap, Value: []byte("b")})
			sparse.SetLastOffsetDelta(gap + 99)
			q.append(sparse.Build())
			d := q.expect("a b")
			if len(d.ranges) != 2 || q.API.Shares.Stats()[0].InFlight != 2 {
				q.Errorf("acquired %+v", d.ranges)
			}
			q.ackAll(d, ackAccept)
			q.expectStart(gap + 100)
		}, "share.order="+order)
	}
}
