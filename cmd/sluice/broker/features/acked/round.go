package acked

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxConcurrentReads bounds the groups whose positions one broker reads at a time.
const maxConcurrentReads = 32

type readFunc func(ctx context.Context, group string, partitions []kafkaproto.PartitionID) (Positions, error)

// round collects the positions that the led partitions need, with one read per group.
type round struct {
	partitions []*engine.Partition
	copies     []*engine.Partition // mirrored and with a delay; they join partitions if a disk is low
	groups     []string
	wanted     map[string][]kafkaproto.PartitionID
	readings   map[string]reading
	lowDisks   []kafkaproto.NodeID // of the brokers that keep finished records of the partitions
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

// lowReplicas returns the brokers with a replica of a partition and a low disk. t is nil if the topic was deleted.
func (r *round) lowReplicas(t *meta.Topic, p *engine.Partition) []kafkaproto.NodeID {
	return slices.DeleteFunc(slices.Clone(r.lowDisks), func(n kafkaproto.NodeID) bool {
		return t == nil || !slices.ContainsFunc(t.Partitions[p.ID().Partition].Replicas, func(at meta.Replica) bool { return at.Node == n })
	})
}

// knows reports whether the round has read the positions of all these groups.
func (r *round) knows(groups []string) bool {
	return !slices.ContainsFunc(groups, func(group string) bool {
		reading, read := r.readings[group]
		return !read || reading.err != nil
	})
}

// readAll returns when every group has a reading.
func (r *round) readAll(ctx context.Context, read readFunc) {
	readings := make([]reading, len(r.groups))
	var started atomic.Int64
	task.Parallel(ctx, min(len(r.groups), maxConcurrentReads), func(int) {
		for i := started.Add(1) - 1; i < int64(len(r.groups)); i = started.Add(1) - 1 {
			readings[i].positions, readings[i].err = read(ctx, r.groups[i], r.wanted[r.groups[i]])
		}
	})
	for i, group := range r.groups {
		r.readings[group] = readings[i]
	}
}
