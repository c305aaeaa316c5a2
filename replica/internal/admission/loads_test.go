package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

var (
	slowVolume = hardware{disk: 32 * mib, sync: ms}
	gp3        = hardware{disk: 125 * mib, sync: 2 * ms}
	nvme       = hardware{disk: 2000 * mib, sync: ms / 4}
	spinning   = hardware{disk: 100 * mib, sync: 15 * ms}
	slowLink   = hardware{disk: 125 * mib, sync: ms, link: 12 * mib}
	distant    = hardware{disk: 125 * mib, sync: 2 * ms, distance: 37 * ms}

	application = client{size: 1 << 10, interval: 50 * ms}
	bulk        = client{size: mib}
)

func three(h hardware) []hardware { return []hardware{h, h, h} }

func TestBulkLoads(t *testing.T) {
	const run = 10 * time.Second
	for _, c := range []struct {
		name     string
		brokers  []hardware
		clients  int
		size     int64
		capacity float64
		share    float64 // of the capacity, beside the application
		p99      time.Duration
	}{
		{"gp3", []hardware{gp3}, 10, mib, gp3.disk, 0.9, 100 * ms},
		{"gp3, one client", []hardware{gp3}, 1, mib, gp3.disk, 0.9, 100 * ms},
		{"gp3, small batches", []hardware{gp3}, 300, 32 << 10, gp3.disk, 0.9, 100 * ms},
		{"NVMe", []hardware{nvme}, 10, mib, nvme.disk, 0.95, 100 * ms},
		{"spinning disk", []hardware{spinning}, 10, mib, spinning.disk, 0.7, 250 * ms},
		{"slow volumes", three(slowVolume), 30, mib, slowVolume.disk, 0.9, 250 * ms},
		{"slow volumes, one client", three(slowVolume), 1, mib, slowVolume.disk, 0.9, 200 * ms},
		{"slow volumes, small batches", three(slowVolume), 300, 32 << 10, slowVolume.disk, 0.9, 200 * ms},
		{"slow links", three(slowLink), 30, mib, 3 * slowLink.link / 2, 0.9, 500 * ms},
		{"distant brokers", three(distant), 30, mib, distant.disk, 0.9, 500 * ms},
	} {
		for _, beside := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, application=%v", c.name, beside), func(t *testing.T) {
				w := newWorld(1, c.brokers...)
				var light []*client
				share := max(c.share, 0.95)
				if beside {
					light = w.start(3, application)
					share = c.share
				} else if c.brokers[0] == spinning {
					share = 0.9
				}

				heavy := w.start(c.clients, client{size: c.size})
				w.run(5 * time.Second)
				first := p99(light)
				w.run(run)

				got := rate(heavy, run) / c.capacity
				t.Logf("%.0f %% of the capacity; p99 %v, at first %v", 100*got, p99(light), first)
				if got < share {
					t.Errorf("the load has %.2f of the capacity, want %.2f", got, share)
				}
				if beside && (p99(light) > c.p99 || first > time.Second) {
					t.Errorf("the application's p99 is %v, and %v at first, want %v and 1s", p99(light), first, c.p99)
				}

				// A leader whose disk is behind the others gets a smaller part.
				if least := slices.MinFunc(heavy, byCommitted); rate([]*client{least}, run) < c.capacity/float64(c.clients)/10 {
					t.Errorf("a client has committed only %d bytes", least.committed)
				}
			})
		}
	}
}

func byCommitted(a, b *client) int { return int(a.committed - b.committed) }

func TestModelStallsWithoutAdmission(t *testing.T) {
	w := newWorld(1, three(slowVolume)...)
	w.unlimited = true
	light := w.start(3, application)
	w.start(3, client{size: mib, interval: 20 * ms})
	w.run(20 * time.Second)

	if p99(light) < 2*time.Second {
		t.Errorf("the application's p99 is only %v", p99(light))
	}
}

func TestSharesByUserAndThenByWriter(t *testing.T) {
	const run = 20 * time.Second
	w := newWorld(1, gp3)
	many := w.start(20, client{user: "many", size: mib})
	large := w.start(1, client{user: "two", size: mib})
	small := w.start(1, client{user: "two", size: 64 << 10})
	w.start(1, application)
	w.run(5 * time.Second)
	w.run(run)

	for name, c := range map[string]struct{ got, want float64 }{
		"the user with many writers":    {rate(many, run), gp3.disk / 2},
		"the writer with large batches": {rate(large, run), gp3.disk / 4},
		"the writer with small batches": {rate(small, run), gp3.disk / 4},
	} {
		t.Logf("%s: %.2f", name, c.got/c.want)
		if c.got < 0.6*c.want || c.got > 1.4*c.want {
			t.Errorf("%s has %.2f of its share", name, c.got/c.want)
		}
	}
}

func TestRareLargeBatchIsLight(t *testing.T) {
	w := newWorld(1, slowVolume)
	w.start(30, bulk)
	w.run(5 * time.Second)
	rare := w.start(1, client{size: mib, interval: 3 * time.Second})
	w.run(30 * time.Second)

	if p99(rare) > 400*ms {
		t.Errorf("a rare batch takes %v, and a turn of all writers 1s", p99(rare))
	}
}

func TestStuckPartitionLeavesTheWindow(t *testing.T) {
	const run = 3 * time.Second
	w := newWorld(1, three(gp3)...)
	heavy := w.start(1, bulk)
	stuck := w.start(1, client{size: mib, interval: 100 * ms})
	w.run(5 * time.Second)

	stuck[0].partition.stuck = true
	w.run(2 * time.Second)
	for range 3 {
		w.run(run)
		if got := rate(heavy, run) / gp3.disk; got < 0.7 {
			t.Errorf("at %v, the other partition has %.2f of the capacity", w.now, got)
		}
	}

	if p := stuck[0].partition; p.end-p.committed < 20*mib {
		t.Errorf("the writer of the stuck partition still waits: it has appended %d bytes", p.end-p.committed)
	}
}

func TestSlowFollowerDoesNotSlowItsLeader(t *testing.T) {
	const run = 2 * time.Minute
	w := newWorld(1, gp3, gp3, slowVolume)
	heavy := w.start(2, bulk)
	w.run(time.Minute)
	w.run(run)

	if got := rate(heavy, run) / gp3.disk; got < 0.93 {
		t.Errorf("the load has %.2f of the capacity", got)
	}
}

func TestLeaderWaitsForItsOwnDisk(t *testing.T) {
	w := newWorld(1, slowVolume, gp3, gp3)
	p := w.start(1, bulk)[0].partition
	w.run(10 * time.Second)

	if behind := p.end - p.synced[p.leader]; behind > 16*mib {
		t.Errorf("the leader has %d bytes to sync", behind)
	}
}

func TestFollowerCatchesUpUnderLoad(t *testing.T) {
	w := newWorld(1, three(slowVolume)...)
	heavy := w.start(2, bulk)
	returning := w.brokers[2]
	returning.down = true
	w.run(5 * time.Second)

	w.restart(returning)
	for range 60 {
		w.run(time.Second)
		if p := heavy[0].partition; p.committed-p.synced[returning] < 2*mib {
			t.Logf("caught up at %v", w.now)
			return
		}
	}
	t.Error("the follower has not caught up within a minute")
}

func TestNamesTheCause(t *testing.T) {
	for _, h := range []hardware{slowVolume, slowLink} {
		w := newWorld(1, three(h)...)
		w.start(30, bulk)
		w.run(10 * time.Second)

		slowed := w.brokers[0].machine.Slowed()
		cause := slowed.Disk
		if h.link > 0 {
			cause = slowed.Replication
		}
		if cause < 8*time.Second {
			t.Errorf("%+v: %+v", h, slowed)
		}
	}
}
