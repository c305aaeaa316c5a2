package leadership

import (
	"testing"
	"time"
)

func queueOf(t *testing.T, partitions int) *Turns[int] {
	t.Helper()
	var turns Turns[int]
	for p := range partitions {
		if !turns.Ask(p) || turns.Ask(p) {
			t.Fatal("a partition has one turn")
		}
	}
	return &turns
}

func TestNextTurnBeginsWhenOneEndsOrExpires(t *testing.T) {
	turns := queueOf(t, 40)
	expect := func(when string, want int) {
		t.Helper()
		if got := len(turns.Next(0)); got != want {
			t.Errorf("%s: %d turns begin, want %d", when, got, want)
		}
	}

	expect("at first", TurnsAtOnce)
	if !turns.End(0) || turns.End(0) || turns.End(39) {
		t.Error("only a running turn ends")
	}
	expect("one has ended", 1)

	for range TurnTicks {
		turns.Tick()
	}
	expect("none has ended", 0)
	turns.Tick()
	expect("all have expired", TurnsAtOnce)

	if !turns.Ask(1) {
		t.Error("a partition whose turn has ended gets no other")
	}
}

func TestMoreTurnsRunForALongQueueOrDistance(t *testing.T) {
	if got, want := len(queueOf(t, 1000).Next(25*time.Millisecond)), 3*TurnsAtOnce+10; got != want {
		t.Errorf("%d turns begin, want %d", got, want)
	}
}
