package balancer

import (
	"math"
	"slices"
	"time"

	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// smoothing is the time constant of the current rates.
	smoothing = 20 * time.Second
	// slots divide the window. A rate is sustained if the mean of each slot in a span reaches it.
	slots = 6
	// span is one slot more than a job that is shorter than the window can touch. A part of a slot would suffice for a
	// fast job.
	span = slots + 2
	// A sustained rate is remembered for at least eras-1 times era, which is a day.
	eras = 4
	era  = 8 * time.Hour
	// saturationHold is how long a disk counts as saturated after its last such report.
	saturationHold = 30 * time.Second
)

// series follows one rate of one partition.
type series struct {
	now   float32
	sum   float32 // bytes in the open slot
	means [span]float32
	peaks [eras]float32 // the highest sustained rate of each era
}

func (s *series) lasting() float32 { return slices.Max(s.peaks[:]) }

func (s *series) add(rate int64, seconds, weight float64) {
	s.sum += float32(float64(rate) * seconds)
	s.now += float32(weight * (float64(rate) - float64(s.now)))
	if rate == 0 && s.now < 1 {
		s.now = 0
	}
}

func (s *series) closeSlot(seconds float64) {
	copy(s.means[1:], s.means[:])
	s.means[0] = s.sum / float32(seconds)
	s.sum = 0
	s.peaks[0] = max(s.peaks[0], slices.Min(s.means[:]))
}

func (s *series) closeEra() {
	copy(s.peaks[1:], s.peaks[:])
	s.peaks[0] = 0
}

// history is a partition's bytes per second, written and read.
type history struct{ in, out series }

// saturation is a period in which a broker has kept reporting that its disk is saturated.
type saturation struct {
	lasted, silent time.Duration
}

// rates turns the leaders' reports into the current and the lasting rates of placement.Partition. It keeps only the
// partitions that have had traffic. It counts the time in which it was sampled, so a pause or a step of the clock
// sustains nothing.
type rates struct {
	of        map[kafkaproto.PartitionID]*history
	saturated map[kafkaproto.NodeID]saturation

	at            time.Time // of the last sample
	inSlot, inEra time.Duration
}

// watch begins to follow a partition that has traffic.
func (r *rates) watch(id kafkaproto.PartitionID, v Load) {
	if v.In+v.Out == 0 || r.of[id] != nil {
		return
	}
	if r.of == nil {
		r.of = make(map[kafkaproto.PartitionID]*history)
	}
	r.of[id] = &history{in: series{now: float32(v.In)}, out: series{now: float32(v.Out)}}
}

// saturate notes a report of a saturated disk.
func (r *rates) saturate(broker kafkaproto.NodeID) {
	if r.saturated == nil {
		r.saturated = make(map[kafkaproto.NodeID]saturation)
	}
	r.saturated[broker] = saturation{lasted: max(r.saturated[broker].lasted, time.Millisecond)}
}

// sample adds the reported rates, each tellEvery. It reports whether a slot has ended.
func (r *rates) sample(now time.Time, window time.Duration, reported map[kafkaproto.PartitionID]Load) bool {
	passed := now.Sub(r.at).Abs()
	if passed < tellEvery {
		return false
	}
	passed = min(passed, 2*tellEvery)
	r.at = now
	r.inSlot += passed
	r.inEra += passed

	for broker, s := range r.saturated {
		r.saturated[broker] = saturation{lasted: s.lasted + passed, silent: s.silent + passed}
		if s.silent >= saturationHold {
			delete(r.saturated, broker)
		}
	}

	weight := 1 - math.Exp(-passed.Seconds()/smoothing.Seconds())
	for id, h := range r.of {
		v := reported[id]
		h.in.add(v.In, passed.Seconds(), weight)
		h.out.add(v.Out, passed.Seconds(), weight)
	}

	if r.inSlot < window/slots {
		return false
	}
	r.closeSlot()
	return true
}

func (r *rates) closeSlot() {
	for id, h := range r.of {
		for _, s := range [...]*series{&h.in, &h.out} {
			if r.inEra >= era {
				s.closeEra()
			}
			s.closeSlot(r.inSlot.Seconds())
		}
		if *h == (history{}) {
			delete(r.of, id)
		}
	}

	r.inSlot = 0
	if r.inEra >= era {
		r.inEra = 0
	}
}

// describe adds the rates and the saturated disks to a cluster.
func (r *rates) describe(c *placement.Cluster) {
	for i := range c.Brokers {
		c.Brokers[i].Saturated = r.saturated[c.Brokers[i].ID].lasted
	}

	for i := range c.Partitions {
		p := &c.Partitions[i]
		if h := r.of[p.ID]; h != nil {
			v := h.rates(p.ID)
			p.In, p.Out = float64(v.In), float64(v.Out)
			p.LastingIn, p.LastingOut = float64(v.LastingIn), float64(v.LastingOut)
		}
	}
}

func (h *history) rates(id kafkaproto.PartitionID) Rates {
	return Rates{ID: id, In: h.in.now, Out: h.out.now, LastingIn: h.in.lasting(), LastingOut: h.out.lasting()}
}
