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
