package liveness

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
)

// distant is a cluster whose frames take time.
type distant struct {
	*brokers
	delay  func(from, to kafkaproto.NodeID) time.Duration
	inPost []timedFrame
}

type timedFrame struct {
	at   time.Time
	from kafkaproto.NodeID
	Frame
}

// newDistant puts the last of n brokers at a round trip from the others, which are 2 ms apart.
func newDistant(t *testing.T, n int, far time.Duration) *distant {
	d := &distant{brokers: newBrokers(t, n)}
	for i, id := range d.ids {
		d.m[id].began = start.Add(-time.Duration(i) * (71*time.Minute + 30*time.Second)) // a stamp soon wraps around
		d.m[id].cfg.Replicas = &holdings{voters: d.ids}
		for _, p := range d.m[id].members {
			p.roundTrip = roundTrip{}
		}
	}
	d.delay = func(from, to kafkaproto.NodeID) time.Duration {
		if int(max(from, to)) == n {
			return far / 2
		}
		return ms
	}
	return d
}

func (d *distant) pass(period time.Duration) {
	for range period / ms {
		d.now = d.now.Add(ms)
		d.inPost = slices.DeleteFunc(d.inPost, func(f timedFrame) bool {
			if f.at.After(d.now) {
				return false
			}
			receive(d.t, d.m[f.To], d.now, f.from, f.Body)
			return true
		})

		for _, id := range d.ids {
			d.m[id].DiskCycle(d.now)
			d.m[id].Advance(d.now)
			out := d.m[id].Take()
			d.gather(id, out)
			for _, f := range out.Send {
				d.inPost = append(d.inPost, timedFrame{at: d.now.Add(d.delay(id, f.To)), from: id, Frame: f})
			}
		}
	}
}

func (d *distant) expect(when string, want ...PeerRoundTrip) {
	d.t.Helper()
	if got := d.m[1].RoundTrips(); !slices.Equal(got, want) {
		d.t.Fatalf("%s: the round trips are %v, want %v", when, got, want)
	}
}

func TestRoundTripsFollowTheNetwork(t *testing.T) {
	d := newDistant(t, 3, 150*ms)
	d.expect("at the start")
	d.pass(600 * ms)
	near, far := PeerRoundTrip{Node: 2, RoundTrip: 2 * ms}, PeerRoundTrip{Node: 3, RoundTrip: 150 * ms}
	d.expect("after a few beats", near, far)

	// Half of the beats wait for a processor, for up to 80 ms.
	network, random := d.delay, rand.New(rand.NewPCG(1, 1))
	d.delay = func(from, to kafkaproto.NodeID) time.Duration {
		return network(from, to) + time.Duration(max(0, random.IntN(160)-80))*ms
	}
	for range 30 {
		d.pass(time.Second)
		d.expect("under load", near, far)
	}

	d.delay = func(_, _ kafkaproto.NodeID) time.Duration { return 15 * ms }
	d.pass(2*roundTripWindow + time.Second)
	near.RoundTrip, far.RoundTrip = 30*ms, 30*ms
	d.expect("after a change of routes", near, far)

	d.m[1].Take()
	d.m[1].SetPeers(d.now, []kafkaproto.NodeID{1, 3})
	if got := d.m[1].Take().RoundTrips; !slices.Equal(got, []PeerRoundTrip{{Node: 2}}) {
		t.Errorf("the removal of broker 2 reports %v", got)
	}
}

func TestCampaignsFollowTheQuorumsRoundTrip(t *testing.T) {
	for name, c := range map[string]struct {
		brokers      int
		leader, self kafkaproto.NodeID
		want         []time.Duration // without jitter
	}{
		"first rank, needs the far voter":  {brokers: 3, leader: 1, self: 2, want: []time.Duration{0, 175 * ms}},
		"second rank, is the far voter":    {brokers: 3, leader: 1, self: 3, want: []time.Duration{375 * ms, 550 * ms}},
		"second rank, the far leader died": {brokers: 3, leader: 3, self: 2, want: []time.Duration{79 * ms}},
		"second rank, has a near quorum":   {brokers: 5, leader: 1, self: 3, want: []time.Duration{79 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDistant(t, c.brokers, 150*ms)
			d.m[c.leader].Lead(d.now, groupID(1), 1, d.ids)
			d.pass(time.Second)

			m := d.m[c.self]
			kill(m, d.now, c.leader)
			var got []time.Duration
			for after := time.Duration(0); after < time.Second; after += ms {
				m.Advance(d.now.Add(after))
				for range m.Take().Campaigns {
					got = append(got, after)
				}
			}
			within := func(got, want time.Duration) bool { return got >= want && got <= want+m.cfg.Jitter }
			if !slices.EqualFunc(got, c.want, within) {
				t.Errorf("campaigns after %v, want %v", got, c.want)
			}
		})
	}
}
