package engine

import "testing"

// TestTurns: a few groups hand over at a time; the next one begins when one is done or has taken too long.
func TestTurns(t *testing.T) {
	r := newRig(t)
	defer r.close()

	e := &Engine{store: r.store}
	all := make([]*replicated, 40)
	for i := range all {
		all[i] = &replicated{e: e}
		if !e.inTurn(all[i], nil) || e.inTurn(all[i], nil) {
			t.Fatal("a group has one turn")
		}
	}
	want := func(when string, want int) {
		t.Helper()
		begun := 0
		for _, r := range all {
			begun += len(r.in.calls)
		}
		if begun != want {
			t.Errorf("%s: %d have begun, want %d", when, begun, want)
		}
	}
	want("at first", turnsAtOnce)
	e.endTurn(all[0])
	e.endTurn(all[0])
	e.endTurn(all[39]) // it waits
	want("one is done", turnsAtOnce+1)
	for range turnTicks {
		e.Tick()
	}
	want("nothing moves", turnsAtOnce+1)
	e.Tick()
	want("raft has given up", 2*turnsAtOnce+1)
	if e.endTurn(all[1]); !e.inTurn(all[1], nil) {
		t.Error("who is done may have another turn")
	}
}
