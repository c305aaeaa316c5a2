package admission

import (
	"fmt"
	"testing"
	"time"
)

var flooding = client{size: 100 << 10, oneWay: true}

func TestFloodIsBoundedInSeconds(t *testing.T) {
	for _, rate := range []float64{2 * mib, 6 * mib, 45 * mib, 125 * mib} {
		for name, h := range map[string]hardware{
			"disk": {disk: rate, sync: ms, burst: 50 * ms},
			"link": {disk: 500 * mib, sync: ms, link: rate},
		} {
			t.Run(fmt.Sprint(name, " of ", rate/mib, " MiB/s"), func(t *testing.T) {
				w := newWorld(1, three(h)...)
				light := w.start(3, application)
				w.start(6, flooding)

				w.run(10 * time.Second)
				first := p99(light)
				w.run(10 * time.Second)

				t.Logf("a p99 of %v, at first %v", p99(light), first)
				if first > 2*modelBurst || p99(light) > 2*time.Second {
					t.Error("the flood has delayed the application for too long")
				}
			})
		}
	}
}

// The burst is at twice the disk's rate.
func TestBurstPassesOnceTheRateIsKnown(t *testing.T) {
	for length, waits := range map[time.Duration]bool{modelBurst: false, 0: true} {
		w := newWorld(1, slowVolume)
		w.brokers[0].machine.SetBurst(Burst{Length: length})
		w.start(1, client{size: mib, burst: 3 * time.Second})
		w.run(10 * time.Second)

		writer := w.start(1, client{size: mib, interval: 16 * ms, oneWay: true})[0]
		w.run(modelBurst * 3 / 4)
		if (writer.waits > 0) != waits {
			t.Errorf("with a burst of %v, the writer has waited %d times", length, writer.waits)
		}
	}
}

func TestSteadyOneWayWriterNeverWaitsBesideALoad(t *testing.T) {
	for _, interval := range []time.Duration{100 * ms, 10 * ms, 4 * ms} { // Up to 3/4 of the rate.
		w := newWorld(1, slowVolume)
		w.start(10, bulk)
		w.run(3 * time.Second)

		writer := w.start(1, client{size: 96 << 10, interval: interval, oneWay: true})[0]
		w.run(20 * time.Second)
		if writer.waits > 0 {
			t.Errorf("with a batch every %v, the writer has waited %d times", interval, writer.waits)
		}
	}
}

func TestFloodLeavesOtherLoadsTheirShare(t *testing.T) {
	const run = 10 * time.Second
	w := newWorld(1, three(slowVolume)...)
	heavy := w.start(3, bulk)
	flood := w.start(30, flooding)
	w.run(run)
	w.run(run)

	for name, clients := range map[string][]*client{"load": heavy, "flood": flood} {
		if got := rate(clients, run) / slowVolume.disk; got < 0.3 {
			t.Errorf("the %s has %.2f of the capacity", name, got)
		}
	}
}

func TestOnlyOneWayTicketsWaitWhileDisabled(t *testing.T) {
	m := New(0)
	m.SetDisabled(true)

	for _, oneWay := range []bool{false, true} {
		passed := 0
		for passed < 100 && m.Request(0, &Ticket{Writer: new(Writer), Log: new(Log), Size: mib, OneWay: oneWay}) {
			passed++
		}
		if (passed < 100) != oneWay {
			t.Errorf("one-way=%v: %d tickets have passed", oneWay, passed)
		}
	}
}

// A leader rejects batches after 64 MiB without a commit, and a producer with acks=0 would lose them.
func TestOneWayWriterWaitsForAStuckPartition(t *testing.T) {
	w := newWorld(1, three(hardware{disk: 500 * mib, sync: ms})...)
	p := w.start(1, client{size: mib, oneWay: true})[0].partition
	w.run(2 * time.Second)

	p.stuck = true
	w.run(20 * time.Second)
	if ahead := p.end - p.committed; ahead > 64*mib {
		t.Errorf("the leader has accepted %d MiB without a commit", ahead/mib)
	}
}

// A throttled volume completes each batch of a moderate load at once, which says nothing of its rate.
func TestModerateLoadShowsOnlyItsOwnRate(t *testing.T) {
	w := newWorld(1, hardware{disk: 6 * mib, sync: ms, burst: 50 * ms})
	w.start(1, client{size: 200 << 10, interval: 100 * ms})
	w.run(time.Minute)

	light := w.start(1, application)
	w.start(3, flooding)
	w.run(10 * time.Second)
	if p99(light) > 2*modelBurst {
		t.Errorf("the flood has delayed the application by %v", p99(light))
	}
}

// The slow broker leads a third of the load and follows the rest, which together is twice its disk's rate.
func TestSlowVolumeDoesNotHoldBackOneWayWriters(t *testing.T) {
	w := newWorld(1, hardware{disk: 2 * mib, sync: ms}, gp3, gp3)
	writers := w.start(6, client{size: 16 << 10, interval: 24 * ms, oneWay: true})
	w.run(20 * time.Second)

	for i, writer := range writers {
		if writer.waits > 0 {
			t.Errorf("writer %d has waited %d times", i, writer.waits)
		}
	}
}

func TestSteadyLoadEarnsABoundedBacklog(t *testing.T) {
	w := newWorld(1, hardware{disk: 2 * mib, sync: ms}, gp3, gp3)
	writer := w.start(1, client{size: 256 << 10, interval: 100 * ms, oneWay: true})[0]
	w.run(40 * time.Second)
	if writer.waits > 0 {
		t.Errorf("the writer has waited %d times", writer.waits)
	}

	for range 200 {
		w.run(time.Second)
		if p := writer.partition; p.end-p.synced[p.leader] > maxEarned+32*mib {
			t.Fatalf("at %v the leader's disk lacks %d MiB", w.now, (p.end-p.synced[p.leader])/mib)
		}
	}
}

func TestFloodLeavesASlowLeaderABoundedBacklog(t *testing.T) {
	for _, rate := range []float64{2 * mib, 16 * mib} {
		w := newWorld(1, hardware{disk: rate, sync: ms}, gp3, gp3)
		leader := w.brokers[0]
		p := w.start(1, flooding)[0].partition

		var backlog, longest time.Duration
		for range 400 {
			w.run(TickEvery)
			backlog = seconds(float64(p.end-p.synced[leader]) / rate)
			longest = max(longest, backlog)
		}

		t.Logf("%v MiB/s: a backlog of up to %v, at last %v", rate/mib, longest, backlog)
		if longest > 15*time.Second || backlog > modelBurst {
			t.Error("the flood is too far ahead of the leader's disk")
		}
	}
}
