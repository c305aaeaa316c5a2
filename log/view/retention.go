package view

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/store"
)

const (
	// maxHold bounds how long views delay the deletion of segments. Freeing the disk matters more than an exact start.
	maxHold = time.Minute
	// turnPause separates two turns of the background scan.
	turnPause = time.Millisecond
	// schemaPause replaces it while every scan waits for a schema.
	schemaPause = 250 * time.Millisecond
)

// retention delays the deletion of a source's segments until its views have found and saved their last match in them.
// It runs on leaders and followers alike, one Budget at a time.
type retention struct {
	set *Set

	mu      sync.Mutex // also guards every guarded
	sources map[kafkaproto.PartitionID]*guarded
	queue   []*deletion // the first one has the turn
	timer   clock.Timer
}

// guarded is a source partition with views.
type guarded struct {
	log      *store.Log
	views    []*Partition
	released kafkaproto.Offset // segments below it may be deleted
	queued   bool
}

// deletion is a request to delete the segments of a source below upTo.
type deletion struct {
	source   *guarded
	upTo     kafkaproto.Offset
	deadline time.Time
	waiting  []*Partition // views without a saved checkpoint at upTo

	awaitsSchema bool // in its last turn
}

func (r *retention) add(p *Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.sources[p.log.ID()]
	if g == nil || g.log != p.log {
		g = &guarded{log: p.log}
		r.sources[p.log.ID()] = g
		p.log.GuardDeletion(func(upTo kafkaproto.Offset) kafkaproto.Offset { return r.request(g, upTo) })
	}
	g.views = append(g.views, p)
}

// keep forgets deleted views, and stops guarding sources that have no other.
func (r *retention) keep(alive func(kafkaproto.TopicID) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, g := range r.sources {
		if g.views = slices.DeleteFunc(g.views, func(p *Partition) bool { return !alive(p.id.Topic) }); len(g.views) == 0 {
			g.log.GuardDeletion(nil)
			delete(r.sources, id)
		}
	}
}

// close stops the scans. The guards stay in place, so that pending deletions wait for the next start.
func (r *retention) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil {
		r.timer.Stop()
	}
}

// request is the deletion guard of one source.
func (r *retention) request(g *guarded, upTo kafkaproto.Offset) kafkaproto.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	if upTo > g.released && !g.queued {
		g.queued = true
		deadline := r.set.o.Clock.Now().Add(maxHold)
		r.queue = append(r.queue, &deletion{source: g, upTo: upTo, deadline: deadline, waiting: slices.Clone(g.views)})
		if len(r.queue) == 1 {
			r.timer = r.set.o.Clock.AfterFunc(turnPause, r.turn)
		}
	}
	return g.released
}

// turn works on the first deletion, and moves it to the back of the queue unless it is finished.
func (r *retention) turn() {
	r.set.saving.Lock()
	defer r.set.saving.Unlock()
	if r.set.saving.closed {
		return
	}
	r.mu.Lock()
	d := r.queue[0]
	d.waiting = slices.DeleteFunc(d.waiting, func(p *Partition) bool { return !slices.Contains(d.source.views, p) })
	r.mu.Unlock()

	finished := r.prepare(d)

	r.mu.Lock()
	if r.queue = r.queue[1:]; finished {
		d.source.released, d.source.queued = d.upTo, false
	} else {
		r.queue = append(r.queue, d)
	}
	if len(r.queue) > 0 {
		pause := turnPause
		if !slices.ContainsFunc(r.queue, func(d *deletion) bool { return !d.awaitsSchema }) {
			pause = schemaPause
		}
		r.timer = r.set.o.Clock.AfterFunc(pause, r.turn)
	}
	r.mu.Unlock()
	if finished {
		d.source.log.RetryDeletion()
	}
}

// prepare gives one view a turn, and reports whether the deletion can proceed.
func (r *retention) prepare(d *deletion) bool {
	if len(d.waiting) == 0 || d.source.log.Offline() != nil {
		return true
	}
	p := d.waiting[0]
	d.waiting = d.waiting[1:]
	b := r.set.Budget()
	p.begin(b)
	_, err := p.startAt(d.upTo, b)
	b.Done()
	d.awaitsSchema = b.AwaitsSchema()
	switch {
	case err == nil:
		p.save()
	case errors.Is(err, errBudget) && r.set.o.Clock.Now().Before(d.deadline):
		d.waiting = append(d.waiting, p)
	default:
		r.set.o.Logger.Warn("failed to scan segments before their deletion; the view starts at 0 on this replica "+
			"and cannot report missed matches until another match is deleted",
			"view", p.id.Topic.String(), "source", p.log.TP().String(), "limit", maxHold, "error", err)
	}
	return len(d.waiting) == 0
}
