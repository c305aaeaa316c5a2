package balancer

import (
	"fmt"
	"time"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// lookEvery lies between two steps of the core.
	lookEvery = time.Second
	// stoodStill is a time between two steps in which this broker has not run.
	stoodStill = 5 * lookEvery
)

// core decides. It is pure: time, and what is seen, come in by step.
type core struct {
	last time.Time // of the step before
	// heard is when each broker was last seen to live, by a controller that is active.
	heard map[kafkaproto.NodeID]life
	loads loads
	planner
}

// life is a sign of life of one start of a broker.
type life struct {
	at    time.Time
	epoch int64
}

// sight is what a step goes by.
type sight struct {
	image  *meta.Image
	active bool // this broker is the active controller
	up     func(kafkaproto.NodeID) bool
	leader func(kafkaproto.PartitionID) kafkaproto.NodeID // -1: nobody is known to lead

	session   time.Duration // without a sign of life a broker is fenced
	lostAfter time.Duration // that a fenced broker's replicas are made anew
	balance   bool          // replicas may be moved
	traffic   bool          // also for their traffic
	window    time.Duration // for which a rate must be sustained
	minFree   float64       // the share of a disk that a repair leaves free
	throttle  int64         // bytes per second of a sender; negative: none
	disks     bool          // brokers report their disks
	env       meta.Env
}

// decision is a command, or none, with what is to be said about it.
type decision struct {
	command meta.Command
	texts   []string
}

// step looks at the cluster, each lookEvery.
func (c *core) step(now time.Time, s sight) []decision {
	// Time in which this broker itself stood still says nothing about others.
	if still := now.Sub(c.last); still > stoodStill {
		for n, l := range c.heard {
			c.heard[n] = life{l.at.Add(still), l.epoch}
		}
	}
	c.last = now
	c.watch(now, s)
	if !s.active {
		c.heard, c.loads, c.space = nil, loads{}, space{}
		c.image, c.copies, c.unplaced = nil, nil, nil
		return nil
	}
	c.loads.sample(now, s)
	if out := c.fence(now, s); len(out) > 0 {
		return out
	}
	return c.plan(now, s, &c.loads)
}

// fence keeps the metadata true about who is there (K1, K2).
func (c *core) fence(now time.Time, s sight) (out []decision) {
	before := c.heard
	c.heard = make(map[kafkaproto.NodeID]life, len(before))
	for _, n := range s.image.Nodes() {
		last, known := before[n.ID]
		up := s.up(n.ID)
		if up || !known || last.epoch != n.Epoch {
			last = life{now, n.Epoch}
		}
		c.heard[n.ID] = last
		switch silent := now.Sub(last.at); {
		case up && n.Fenced && !n.Stopping: // a stopping broker returns only by registering again
			out = append(out, decision{
				meta.ChangeBroker{ID: n.ID, Change: meta.UnfenceBroker, Epoch: n.Epoch},
				[]string{fmt.Sprintf("broker %d is back", n.ID)},
			})
		case !up && !n.Fenced && silent >= s.session:
			out = append(out, decision{
				meta.ChangeBroker{ID: n.ID, Change: meta.FenceBroker, Epoch: n.Epoch},
				[]string{fmt.Sprintf("broker %d sent no heartbeat for %s: it is fenced", n.ID, silent.Round(time.Second))},
			})
		}
	}
	return out
}
