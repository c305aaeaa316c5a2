package acked

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
)

// groupTypes remembers which kind of position the rounds have last read for each listed group.
type groupTypes struct {
	mu       sync.Mutex
	consumer map[string]bool // false for a share group
}

// observe notes a reading, and reports whether it is the first to show committed offsets.
func (g *groupTypes) observe(group string, read Positions) (newConsumer bool) {
	if len(read) == 0 {
		return false
	}
	consumer := false
	for _, positions := range read {
		consumer = consumer || !positions[0].share
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.consumer == nil {
		g.consumer = make(map[string]bool)
	}
	newConsumer = consumer && !g.consumer[group]
	g.consumer[group] = consumer
	return newConsumer
}

// keep forgets the groups that are not listed.
func (g *groupTypes) keep(listed map[string]bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.consumer, func(group string, _ bool) bool { return !listed[group] })
}

func (g *groupTypes) isConsumer(group string) (consumer, known bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	consumer, known = g.consumer[group]
	return consumer, known
}

// AnyConsumerGroup reports whether one of a topic's listed groups may be a consumer group, other than redrive's.
// If this broker has not read a group's positions, as on a follower, only a share setting identifies a share group.
// Every queue has one.
func (r *Retention) AnyConsumerGroup(listed []string) bool {
	return slices.ContainsFunc(listed, func(group string) bool {
		if r == nil { // the broker is starting
			return true
		}
		if finished.IsProgress(group, "") {
			return false
		}
		if consumer, known := r.types.isConsumer(group); known {
			return consumer
		}

		for key := range r.env.Controller.Image().GroupConfig(group) {
			if strings.HasPrefix(key, "share.") {
				return false
			}
		}
		return true
	})
}
