package activity

import (
	"maps"
	"slices"
	"sync"
)

// Roster remembers the brokers that served clients in each slot. A broker's samples end with its process, so a sum
// without them would show less traffic than there was. The zero value is ready and safe for concurrent use.
type Roster struct {
	mu      sync.Mutex
	current []int32
	slots   map[Slot][]int32
}

// Record notes the brokers that are active at the end of a slot. Those of the previous call count for this slot: a broker
// that has left may have had traffic in it, and one that has joined may not take samples yet.
func (r *Roster) Record(slot Slot, active []int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.slots == nil {
		r.slots = map[Slot][]int32{}
		r.current = active
	}

	maps.DeleteFunc(r.slots, func(s Slot, _ []int32) bool { return s <= slot-Slots || s > slot })
	r.slots[slot] = r.current
	r.current = active
}

// Coverage tells in which slots of a query a sum over the brokers is complete.
type Coverage struct {
	Incomplete []bool `json:"incomplete"`
	// Lost lists the brokers whose earlier samples are gone.
	Lost []int32 `json:"-"`
}

// Cover compares the roster with the brokers' reports.
func (r *Roster) Cover(q Query, reports map[int32]Report) Coverage {
	totals := make(map[int32][]float32, len(reports))
	for broker, report := range reports {
		totals[broker] = report.sum(func(k Key) bool { return k == Key{Metric: BytesIn} })
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	c := Coverage{Incomplete: make([]bool, min(max(q.Slots, 0), Slots))}
	for i := range c.Incomplete {
		active, known := r.slots[q.Until-Slot(len(c.Incomplete)-1-i)]
		c.Incomplete[i] = !known

		for _, broker := range active {
			values := totals[broker]
			if i < len(values) && values[i] != Unknown {
				continue
			}
			c.Incomplete[i] = true

			// A single late sample leaves a gap, but is no loss.
			gone := !slices.ContainsFunc(values[:min(i+2, len(values))], func(v float32) bool { return v != Unknown })
			if gone && !slices.Contains(c.Lost, broker) {
				c.Lost = append(c.Lost, broker)
			}
		}
	}
	slices.Sort(c.Lost)
	return c
}

// Only returns a sum over the brokers without its incomplete slots. The values end at the query's last slot.
func (c Coverage) Only(values []float32) []float32 {
	values = slices.Clone(values)
	for age := 1; age <= min(len(values), len(c.Incomplete)); age++ {
		if c.Incomplete[len(c.Incomplete)-age] {
			values[len(values)-age] = Unknown
		}
	}
	return values
}
