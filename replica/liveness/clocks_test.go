package liveness

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// clockRig is broker 1 of three. Only broker 2 runs.
type clockRig struct {
	t   *testing.T
	m   *Machine
	now time.Time
}

func newClockRig(t *testing.T) *clockRig {
	t.Helper()
	r := &clockRig{t, New(Config{Node: 1, Incarnation: 1, Random: rand.New(rand.NewPCG(1, 1))}, start), start}
	r.m.SetPeers(start, []kafkaproto.NodeID{1, 2, 3})
	return r
}

// run passes time, in which the heartbeats of broker 2 show a time.
func (r *clockRig) run(d time.Duration, wallMs func(now time.Time) int64) {
	for end := r.now.Add(d); r.now.Before(end); {
		r.now = r.now.Add(100 * time.Millisecond)
		r.m.DiskCycle(r.now)
		if wallMs != nil {
			receive(r.t, r.m, r.now, 2, newWriter(kindBeat, 1, 0).beat(disk{wallMs: wallMs(r.now)}, 0, 0))
		}
		r.m.Advance(r.now)
	}
}

func (r *clockRig) expect(when string, complete bool, ahead ...time.Duration) {
	r.t.Helper()
	times, got := r.m.Clocks(r.now)
	if got != complete || len(times) != len(ahead) || len(times) > 0 && times[0] != r.now.Add(ahead[0]).UnixMilli() {
		r.t.Errorf("%s: the times are %v at %d, and complete is %t", when, times, r.now.UnixMilli(), got)
	}
}

func ahead(d time.Duration) func(time.Time) int64 {
	return func(now time.Time) int64 { return now.Add(d).UnixMilli() }
}

func TestPeerClock(t *testing.T) {
	r := newClockRig(t)
	r.expect("at the start", false)
	r.run(2*time.Second, nil)
	r.expect("alone", true)
	r.m.Connected(r.now, 2, 1)
	r.expect("before the first heartbeat", false)
	r.run(5*time.Second, ahead(0))
	r.expect("with a peer", true, 0)

	r.now = r.now.Add(time.Hour)
	for late := time.Hour; late > 0; late -= 5 * time.Minute {
		r.run(100*time.Millisecond, ahead(-late))
		r.expect("while the heartbeats of a pause are read", true, 0)
	}
	r.run(100*time.Millisecond, ahead(time.Hour))
	r.expect("after a step ahead", true, time.Hour)
	r.run(2*clockWindow+time.Second, ahead(-time.Hour))
	r.expect("after a step back", true, -time.Hour)
	r.run(2*time.Second, nil)
	r.expect("after the peer has gone", false)
}
