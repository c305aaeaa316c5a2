package activity

import (
	"maps"
	"slices"
	"sync"
)

// maxSeries limits a History to about 5 MB.
const maxSeries = 6000

// History keeps the last Slots samples of each series. The zero value is ready and safe for concurrent use.
type History struct {
	mu      sync.Mutex
	series  map[Key]*ring
	dropped bool
}

type ring struct {
	last   Slot
	values [Slots]float32
}

// Record stores the samples of one slot and removes the series that have expired.
func (h *History) Record(slot Slot, samples map[Key]float32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.series == nil {
		h.series = map[Key]*ring{}
	}
	// A series is in the future if the clock has been set back.
	maps.DeleteFunc(h.series, func(_ Key, r *ring) bool { return r.last <= slot-Slots || r.last > slot })
	h.dropped = false
	for key, v := range samples {
		r := h.series[key]
		if r == nil {
			if len(h.series) >= maxSeries && key.Topic != "" {
				h.dropped = true
				continue
			}
			r = &ring{last: slot - Slots}
			h.series[key] = r
		}
		for r.last < slot {
			r.last++
			*r.at(r.last) = Unknown
		}
		*r.at(slot) = v
	}
}

func (r *ring) at(slot Slot) *float32 { return &r.values[(slot%Slots+Slots)%Slots] }

// Report returns the series that a query selects.
func (h *History) Report(q Query) Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	report := Report{Truncated: h.dropped}
	for key, r := range h.series {
		if !q.selects(key) {
			continue
		}
		values := make([]float32, min(max(q.Slots, 0), Slots))
		for i := range values {
			values[i] = Unknown
			if slot := q.Until - Slot(len(values)-1-i); slot <= r.last && slot > r.last-Slots {
				values[i] = *r.at(slot)
			}
		}
		report.Series = append(report.Series, Series{key, values})
	}
	return report
}

func (q *Query) selects(k Key) bool {
	if k.Metric == Consumed {
		return q.Progress && slices.Contains(q.Groups, k.Group)
	}
	if k.Metric == Lag {
		return q.All || slices.Contains(q.Groups, k.Group)
	}
	return q.All || k.Topic == "" || slices.Contains(q.Topics, k.Topic)
}
