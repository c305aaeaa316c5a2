package clienthistory

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// maxGaps bounds the gaps that a broker remembers.
const maxGaps = 8

// coverage says what the rows can prove. Its times are running times.
type coverage struct {
	since       int64 // the end of the last gap that is not harmless
	gaps        []uses.Gap
	topics      map[kafkaproto.TopicID]int64 // when each was first seen
	directories map[kafkaproto.NodeID]string // of the brokers
	image       *meta.Image
}

func (c *coverage) watched(now int64) int64 { return min(now-c.since, uses.Retention.Milliseconds()) }

func (c *coverage) addGap(g uses.Gap, now int64) {
	if !g.Harmless {
		if g.FromMs != 0 {
			g.BeforeMs = now - c.since
		}
		c.since = now
	}
	c.gaps = append(c.gaps, g)
	if len(c.gaps) > maxGaps { // Routine restarts must not displace the gap that explains since.
		first := max(slices.IndexFunc(c.gaps, func(g uses.Gap) bool { return g.Harmless }), 0)
		c.gaps = slices.Delete(c.gaps, first, first+1)
	}
}

// follow notices new topics, and brokers that have left with their rows. It reports whether there were any.
func (c *coverage) follow(img *meta.Image, now, wallMs int64) (changed bool) {
	if img == c.image {
		return false
	}
	c.image = img

	maps.DeleteFunc(c.topics, func(id kafkaproto.TopicID, _ int64) bool { return img.TopicByID(id) == nil })
	for t := range img.Topics() {
		if _, known := c.topics[t.ID]; !known {
			c.topics[t.ID] = now
			changed = true
		}
	}

	directories := make(map[kafkaproto.NodeID]string)
	for _, n := range img.Brokers() {
		directories[n.ID] = n.Directory
	}
	for _, id := range slices.Sorted(maps.Keys(c.directories)) {
		if directories[id] != c.directories[id] {
			c.addGap(uses.Gap{ToMs: wallMs, Cause: fmt.Sprintf("broker %d was removed or replaced", id)}, now)
		}
	}
	changed = changed || !maps.Equal(directories, c.directories)
	c.directories = directories
	return changed
}

// follow brings the wall time and the coverage up to date, and returns the running time.
func (r *Recorder) follow() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, wall := r.now(), r.stamp()
	r.wallMs.Store(wall - now)
	if r.coverage.follow(r.o.Image(), now, wall) {
		r.changed.Store(true)
	}
	return now
}
