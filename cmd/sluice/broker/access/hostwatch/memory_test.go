package hostwatch

import (
	"testing"
	"time"
)

func TestClientsShareVanishedAddresses(t *testing.T) {
	inBubble(t, "second client", func(t *testing.T, f fixture) {
		f.dial("other:1")
		f.setDials(never, nil)
		f.dialFails("gone:1", 6*time.Second)

		second := f
		second.watched = f.watched.memory.Watch(f.link).(*watcher)
		second.dialFails("gone:1", 1250*time.Millisecond)

		second.setDials(4*time.Second, nil)
		second.dial("slow:1")
		time.Sleep(avoidFor)
		second.dial("gone:1")

		time.Sleep(tolerateFor)
		f.watched.memory.add("next:1")
		if at := f.watched.memory.vanishedAt("gone:1"); !at.IsZero() {
			t.Errorf("the loss at %v is still known", at)
		}
	})
}

func TestAnotherClientsLossKeepsTheTolerance(t *testing.T) {
	inBubble(t, "retry", func(_ *testing.T, f fixture) {
		first, _ := f.dial("broker")
		f.setDials(never, nil)
		f.timesOut(first.Read, 4*time.Second, 6*time.Second)

		f.setDials(time.Millisecond, nil)
		near, far := f.dial("broker")
		f.setDials(never, nil)
		time.Sleep(time.Second)
		f.watched.memory.add("broker")
		f.receive(near, far, 1, 50*time.Second)
	})
}
