package load

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Each record is lost, or arrives once or twice. The consumer stops at some point of each partition.
func TestTransitAccountsForEveryRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const end = time.Hour
		tr := newTransit()
		var want Result
		var consumed int64
		stopped := map[int32]bool{}
		lost := map[route][]time.Duration{} // since the route's last arrival

		n := rapid.Int64Range(1, 40).Draw(t, "records")
		for i := range n {
			r := route{rapid.Int64Range(0, 1).Draw(t, "producer"), rapid.Int32Range(0, 1).Draw(t, "partition")}
			stamp := tr.send(r.producer, time.Duration(i/3)*time.Second) // Some records have the same time.
			stopped[r.partition] = stopped[r.partition] || rapid.IntRange(0, 30).Draw(t, "stop") == 30
			copies := rapid.IntRange(0, 2).Draw(t, "copies")
			if rapid.Bool().Draw(t, "acknowledged first") {
				tr.acknowledge(stamp, r.partition)
			}

			if stopped[r.partition] || copies == 0 {
				lost[r] = append(lost[r], stamp)
			} else {
				for c := range copies {
					if first := tr.consume(stamp, r.partition); first != (c == 0) {
						t.Fatalf("copy %d of record %d: first is %v", c, i, first)
					}
				}
				consumed++
				want.Repeated += int64(copies - 1)
				want.Missing += int64(len(lost[r]))
				delete(lost, r)
			}
			tr.acknowledge(stamp, r.partition)
		}

		for _, stamps := range lost {
			want.Outstanding += int64(len(stamps))
			want.OldestOutstanding = max(want.OldestOutstanding, end-stamps[0])
		}
		var got Result
		tr.addTo(&got, end)
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if complete := want.Outstanding == 0 && consumed+want.Repeated >= n; tr.complete(n) != complete || tr.complete(n+1) {
			t.Errorf("complete is not %v with %+v", complete, want)
		}
	})
}
