package journal

import (
	"math/rand/v2"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/bucket"
)

func TestRemoteCursorMatchesRemoteAt(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var (
		g          GroupState
		cursor     RemoteCursor
		last, term uint64
	)
	apply := func(b Body) {
		if err := g.Apply(b); err != nil {
			t.Fatal(err)
		}
	}
	add := func(kind SideKind, data []byte) {
		last++
		apply(Side{Index: last, Term: term, Kind: kind, Data: data})
	}

	for step := range 20_000 {
		off := kafkaproto.Offset(step + rng.IntN(20))
		recent := max(g.FirstIndex(), last-min(last, rng.Uint64N(4)))
		switch n := rng.IntN(20); {
		case n == 0 || step == 0:
			apply(Trunc{Index: recent})
			last = recent - 1
			term++
			add(SideNoop, nil)
		case n == 1:
			before, _ := g.TermAt(recent - 1)
			apply(Window{FirstIndex: recent, Term: before, LogStart: off})
		case n == 2:
			r, _ := g.RemoteAt(recent)
			r.LocalStart = max(r.LocalStart, off)
			apply(r)
		case n < 10:
			add(SideLogStart, LogStartData(off))
		default:
			add(SideRemote, bucket.Pointer{State: bucket.Tiered, Manifest: bucket.Name{Term: term}, Start: off, End: off}.Append(nil))
		}

		if rng.IntN(3) == 0 {
			want, wantStart := g.RemoteAt(recent)
			if got, start := cursor.At(&g, recent); got != want || start != wantStart {
				t.Fatalf("step %d: %+v and start %d, want %+v and %d", step, got, start, want, wantStart)
			}
		}
	}
}
