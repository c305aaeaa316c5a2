package admission

import (
	"testing"
	"time"
)

func TestOnlyASlowDiskIsFoundSlow(t *testing.T) {
	throttled := hardware{disk: 125 * mib, sync: ms, burst: time.Second}
	worn := hardware{disk: 100 * mib, sync: ms, burst: time.Second}
	crawling := hardware{disk: 2 * mib, sync: ms}

	for _, c := range []struct {
		name    string
		brokers []hardware
		clients int // of which the first broker leads one in each len(brokers)
		slow    bool
	}{
		{"2 MiB/s", []hardware{crawling, gp3, gp3}, 1, true},
		{"2 MiB/s, and all brokers lead", []hardware{crawling, gp3, gp3}, 6, true},
		{"a quarter of the rate", []hardware{slowVolume, gp3, gp3}, 1, true},
		{"distant followers", []hardware{crawling, distant, distant}, 1, true},

		{"equal disks", three(slowVolume), 30, false},
		{"equal disks at 2 MiB/s", three(crawling), 6, false},
		{"one hot leader", three(gp3), 1, false},
		{"throttled volumes, of which one has a little less", []hardware{worn, throttled, throttled}, 1, false},
		{"one distant follower", []hardware{gp3, gp3, distant}, 1, false},
		{"one fast follower", []hardware{slowVolume, slowVolume, nvme}, 1, false},
		{"slow links", three(slowLink), 3, false},
		{"a single broker", []hardware{crawling}, 3, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(1, c.brokers...)
			w.start(c.clients, client{size: 256 << 10})
			w.run(30 * time.Second)

			for i, b := range w.brokers {
				found := b.slowAt > 0
				if found != (c.slow && i == 0) || b.slowAt > 20*time.Second {
					t.Errorf("broker %d was found slow at %v", i, b.slowAt)
				}
			}
		})
	}
}

// Other partitions take four fifths of the leader's disk, so its followers are always ahead.
func TestDiskThatIsBusyWithOtherPartitionsIsNotSlow(t *testing.T) {
	w := newWorld(1, three(gp3)...)
	leader := w.brokers[0]
	w.start(1, bulk)

	var other func()
	other = func() {
		w.write(leader, write{10 * mib, func() {}})
		w.after(TickEvery, other)
	}
	other()

	comparing := 0
	for range 1200 {
		w.run(TickEvery)
		if leader.machine.comparison.route != nil {
			comparing++
		}
	}
	if leader.slowAt > 0 || comparing == 0 || comparing > 50 {
		t.Errorf("found slow at %v, after %d ticks of comparisons", leader.slowAt, comparing)
	}
}
