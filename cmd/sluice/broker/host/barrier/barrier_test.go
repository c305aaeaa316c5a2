package barrier

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

type place struct {
	log    int
	offset kafkaproto.Offset
}

// world has logs whose records get a successor in any log when they are finished. They are then deleted, copied or not.
type world struct {
	logs       [3]Progress
	successors [3][]place
	copied     map[place]bool
}

func (w *world) start(log int) kafkaproto.Offset { return kafkaproto.Offset(len(w.successors[log])) }

func (w *world) finish(log, to int) {
	if w.start(log) < w.logs[log].End {
		w.successors[log] = append(w.successors[log], place{to, w.logs[to].End})
		w.logs[to].End++
	}
}

func (w *world) copy(log int) {
	p := &w.logs[log]
	if w.start(log) > p.Copied {
		p.Skipped = w.start(log)
	}
	for p.Copied = max(p.Copied, w.start(log)); p.Copied < p.End; p.Copied++ {
		w.copied[place{log, p.Copied}] = true
	}
}

func (w *world) offer(t *testing.T, b *Barrier[int, kafkaproto.Offset], at time.Duration, silent int) {
	starts, now := map[int]kafkaproto.Offset{}, Partitions{}
	for log, p := range w.logs {
		if starts[log] = w.start(log); log == silent {
			p = Progress{End: Unknown}
		}
		now[kafkaproto.TopicPartition{Topic: "t", Partition: int32(log)}] = p
	}
	if err := b.Offer(starts, at, 1, func() (Partitions, error) { return now, nil }); err != nil {
		t.Fatal(err)
	}
}

// kept reports whether the copy has a record or one of its successors, and does not count that as finished.
func (w *world) kept(at place, released map[int]kafkaproto.Offset) bool {
	return w.copied[at] && at.offset >= released[at.log] || at.offset < w.start(at.log) && w.kept(w.successors[at.log][at.offset], released)
}

func TestCopyKeepsEachRecordOrASuccessor(t *testing.T) {
	for seed := range uint64(300) {
		rng, b := rand.New(rand.NewPCG(seed, 0)), new(Barrier[int, kafkaproto.Offset])
		w := &world{logs: [3]Progress{{End: 3}}, copied: map[place]bool{}}
		for range 150 {
			switch log, action := rng.IntN(3), rng.IntN(10); {
			case action < 3:
				w.finish(log, rng.IntN(3))
			case action < 7:
				w.copy(log)
			default:
				w.offer(t, b, 0, rng.IntN(12))
			}
			for at := range w.copied {
				if !w.kept(at, b.Released()) {
					t.Fatalf("seed %d: %v is lost with the starts %v in %+v", seed, at, b.Released(), w)
				}
			}
		}
		for log := range w.logs {
			w.copy(log)
		}
		if w.offer(t, b, 0, -1); b.Released()[0] != w.start(0) || len(b.waiting) > 0 {
			t.Fatalf("seed %d: all is copied, but the starts are %v in %+v", seed, b.Released(), w)
		}
	}
}

func TestBusyCopyKeepsReleasing(t *testing.T) {
	b, tp := new(Barrier[int, int]), kafkaproto.TopicPartition{Topic: "t"}
	for n := 1; n < 100; n++ {
		end := kafkaproto.Offset(10 * n)
		_ = b.Offer(map[int]int{0: n}, 0, 2, func() (Partitions, error) { return Partitions{tp: {Copied: end - 5, End: end}}, nil })
		if got := b.Released()[0]; got != max(n-2, 0) {
			t.Fatalf("offer %d releases %d", n, got)
		}
	}
}

func TestReplayedRecordsWaitAgain(t *testing.T) {
	b, tp := new(Barrier[int, kafkaproto.Offset]), kafkaproto.TopicPartition{Topic: "t"}
	for n, c := range []struct{ position, copied, end, want kafkaproto.Offset }{
		{100, 0, 0, 100}, {120, 0, 1, 100}, {20, 0, 1, 20}, {100, 0, 5, 20}, {120, 1, 6, 20}, {120, 5, 6, 100}, {120, 6, 6, 120},
	} {
		current := map[int]kafkaproto.Offset{0: c.position}
		b.Rewind(current, func(o kafkaproto.Offset) kafkaproto.Offset { return o })
		_ = b.Offer(current, 0, 1, func() (Partitions, error) { return Partitions{tp: {Copied: c.copied, End: c.end}}, nil })
		if got := b.Released()[0]; got != c.want {
			t.Errorf("offer %d releases %d, want %d", n, got, c.want)
		}
	}
}

func TestLongWaitIsAProblem(t *testing.T) {
	b, w := new(Barrier[int, kafkaproto.Offset]), &world{logs: [3]Progress{{End: 100}}, copied: map[place]bool{}}
	w.copy(0)
	for at := range time.Duration(60) {
		w.finish(0, 1)
		w.offer(t, b, at, -1)
	}
	if early, late := b.Problems(59, 60, "", ""), b.Problems(60, 60, "", ""); early != nil || len(late) != 1 || !slices.Equal(late[0].Topics, []string{"t/1"}) {
		t.Errorf("the problems are %v, and then %v", early, late)
	}
}
