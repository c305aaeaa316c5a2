package window

import (
	"bytes"
	"encoding/hex"
	"math"
	"runtime"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/coord"
	"github.com/sluicelog/sluice/controller/share/internal/state"
)

func acknowledged(t testing.TB, types ...int8) *Window {
	w := &Window{Policy: Policy{DeliveryLimit: 5, Backoff: 100, MaxBackoff: 100, DeadLetters: true}}
	all := Range{10, 19}
	w.Admit(all, 0)
	w.Acquire(coord.Now{}, "a", []Range{all})
	if err := w.Acknowledge(coord.Now{}, "a", []Ack{{Range{10, 9 + offset(len(types))}, types, ""}}); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestRunEncoding(t *testing.T) {
	p := acknowledged(t, Accept, Release, Release, Accept, Reject).Checkpoint().Progress
	if got, want := hex.EncodeToString(p.Runs), "0b018465"+"010005"+"000400"; got != want || p.Start != 11 || p.End != 20 || p.Unfinished != 8 {
		t.Errorf("runs %s, want %s, in %+v", got, want, p)
	}
}

func TestRestoreAfterTheLogLostItsTail(t *testing.T) {
	w, err := Restore(acknowledged(t, Accept, Accept, Accept, Reject).Checkpoint().Progress, nil, 11)
	if err != nil {
		t.Fatal(err)
	}
	w.Admit(Range{11, 14}, 0)
	if offer := w.Offer(0, 0, 100); offer.Count != 4 || !w.Changed() {
		t.Errorf("offer %+v, want the 4 records that reuse acknowledged offsets", offer)
	}
}

func TestAcknowledgeHugeRange(t *testing.T) {
	w, acks := acknowledged(t, Accept), []Ack{{Range{0, math.MaxInt64}, []int8{Accept}, ""}}
	if err := w.Acknowledge(coord.Now{}, "a", acks); err == nil || w.Stats().Acquired != 9 {
		t.Errorf("error %v, %+v", err, w.Stats())
	}
}

func TestMemoryOfAMillionDelayedRecords(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const n = 1_000_000
	before, w := heap(), &Window{}
	for i := range int64(n) {
		w.AdmitKeyed(offset(2*i), 1+i*7919%n, NoKey)
	}
	c := w.Checkpoint() // what the coordinator holds
	if used := heap() - before; used > 24<<20 || w.Offer(1000, 0, n).Count != 1000 {
		t.Errorf("%d bytes, %d records due", used, w.Offer(1000, 0, n).Count)
	}
	if restored, err := Restore(c.Progress, c.Pages, 2*n); err != nil || restored.Stats().Unfinished != n {
		t.Errorf("the restored window lacks records: %v", err)
	}
}

// FuzzStoredState feeds the same bytes to the decoders of runs, records and peer messages.
func FuzzStoredState(f *testing.F) {
	progress := acknowledged(f, Accept, Release, Reject).Checkpoint().Progress
	request := state.Request{Op: state.Create, Head: state.Head{Progress: progress}, Pages: []state.Page{{Runs: progress.Runs}}}
	var e coord.Effects[state.Response]
	state.NewMachine().Step(coord.Now{}, 1, request, &e)
	f.Add(progress.Runs, progress.Runs)
	f.Add(e.Entries[0].Record.Key, e.Entries[0].Record.Value)
	f.Add(state.EncodeRequests([]state.Request{request}), state.EncodeResponses([]state.Response{e.Replies[0].Out}))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if m := state.NewMachine(); m.Apply(&coord.Record{Key: a, Value: b}) != nil {
			for key := range m.Heads() {
				t.Errorf("an unreadable record created %v", key)
			}
		}
		checkStable(t, a, state.DecodeRequests, state.EncodeRequests)
		checkStable(t, b, state.DecodeResponses, state.EncodeResponses)
		checkStable(t, b, func(runs []byte) (*Window, error) {
			return Restore(state.Progress{End: 1 << 40, Paged: pageOffsets, Runs: runs}, []state.Page{{Runs: a}}, state.MaxOffset)
		}, func(w *Window) []byte { return w.encode(Range{pageOffsets, lastOffset}) })
	})
}

// checkStable checks that a value that was decoded once survives further round trips.
func checkStable[T any](t *testing.T, data []byte, decode func([]byte) (T, error), encode func(T) []byte) {
	value, err := decode(data)
	if err != nil {
		return
	}
	data = encode(value)
	if again, err := decode(data); err != nil || !bytes.Equal(encode(again), data) {
		t.Errorf("%x does not survive a round trip: %v", data, err)
	}
}

func TestLocks(t *testing.T) {
	w := acknowledged(t, Release, Accept, Reject, Release, Accept, Accept, Accept, Accept)
	w.Policy.LockDuration = 30
	w.Admit(Range{20, 21}, 0)
	w.Acquire(coord.Now{Wall: 1000, Steady: 5}, "b", []Range{{10, 10}, {20, 20}, {21, 21}})
	want := []Lock{{18, 1, "a", 0}, {19, 1, "a", 0}, {10, 2, "b", 35}, {20, 1, "b", 35}, {21, 1, "b", 35}}
	for limit := range len(want) + 2 {
		if got := w.Locks(limit); !slices.Equal(got, want[:min(limit, len(want))]) {
			t.Errorf("limit %d: got %v", limit, got)
		}
	}
	w.Expire(coord.Now{})
	if got := w.Locks(10); !slices.Equal(got, want[2:]) {
		t.Errorf("after the first locks expired: got %v", got)
	}
}

func TestWaitsOfAClockThatWasAheadAreLimited(t *testing.T) {
	const wall, slack, ahead = 1000, 60, 1_000_000
	w := &Window{end: 5, scanned: 1, Policy: Policy{LockDuration: 30, Backoff: 10, MaxBackoff: 100}}
	for i, r := range []run{
		{value: ahead}, {value: ahead + 1}, {value: ahead, deliveries: 1}, {value: ahead, deliveries: 4}, {value: wall + 100 + slack, deliveries: 1},
	} {
		r.Range, r.status = Range{offset(i), offset(i)}, available
		w.runs.push(r)
	}
	w.LimitWaits(wall, slack)
	// A delay from a header, an inherited lock, a lock or a short backoff, a long backoff, and a backoff within the slack.
	want := []int64{ahead, wall + 30, wall + 30, wall + 81, wall + 100 + slack}
	for r := range w.runs.all(Range{0, 4}) {
		if r.value != want[r.First] || r.Len() != 1 || r.First == 1 && !w.holds.covers(r) {
			t.Errorf("%+v, want the time %d", r, want[r.First])
		}
	}
}
