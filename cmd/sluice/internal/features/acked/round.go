package acked

import (
	"sync"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxConcurrentReads bounds the groups whose positions one broker reads at a time.
const maxConcurrentReads = 32

// ReadFunc is the signature of Reader.Read.
type ReadFunc func(group string, partitions []kafkaproto.PartitionID, done func(Positions, error))

// round collects the positions that the led partitions need, with one read per group.
type round struct {
	partitions []*engine.Partition
	groups     []string
	wanted     map[string][]kafkaproto.PartitionID

	mu       sync.Mutex
	started  int
	readings map[string]reading
}

func newRound() *round {
	return &round{wanted: make(map[string][]kafkaproto.PartitionID), readings: make(map[string]reading)}
}

func (r *round) add(p *engine.Partition, groups []string) {
	r.partitions = append(r.partitions, p)
	for _, group := range groups {
		if r.wanted[group] == nil {
			r.groups = append(r.groups, group)
		}
		r.wanted[group] = append(r.wanted[group], p.ID())
	}
}

// readAll calls done once, when every group has a reading.
func (r *round) readAll(read ReadFunc, done func()) {
	if len(r.groups) == 0 {
		done()
	}
	for range min(len(r.groups), maxConcurrentReads) {
		r.readNext(read, done)
	}
}

func (r *round) readNext(read ReadFunc, done func()) {
	r.mu.Lock()
	i := r.started
	r.started++
	r.mu.Unlock()
	if i >= len(r.groups) {
		return
	}
	group := r.groups[i]
	read(group, r.wanted[group], func(positions Positions, err error) {
		r.mu.Lock()
		r.readings[group] = reading{positions, err}
		complete := len(r.readings) == len(r.groups)
		r.mu.Unlock()
		if complete {
			done()
			return
		}
		r.readNext(read, done)
	})
}
