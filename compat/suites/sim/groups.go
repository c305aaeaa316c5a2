package sim

import (
	"fmt"
	"math"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/group"
)

// groups are consumers that commit offsets and fetch them again, from the real coordinator: it runs on each
// broker, without workers and so on the world's goroutine, over a partition like the others.
//
//	consumer ── OffsetCommit, OffsetFetch ──► group.Service of a broker that says it leads ──► __consumer_offsets-0
//	    └── call, answer ──► history ──► porcupine: is there an order in which one register does the same?
type groups struct {
	w         *World
	p         *Part
	consumers []*consumer
	clock     int64 // counts calls and answers: who was answered before another called has the lower number
	history   []porcupine.Operation
	answered  int // without an error
}

// consumer has one request on its way at most.
type consumer struct {
	at     int // of the request in the history; -1: none
	since  int // steps
	broker *Broker
	boot   int
}

// offsetOp is a request: a commit, or a fetch.
type offsetOp struct {
	group  string
	commit int64 // the offset; 0: a fetch
}

// unanswered is the output of a request whose outcome nobody knows.
type unanswered struct{}

// giveUp is how many steps a consumer waits for an answer.
const giveUp = 300

// newGroups gives a partition to the coordinators.
func newGroups(w *World, p *Part) *groups {
	g := &groups{w: w, p: p}
	for range 3 {
		g.consumers = append(g.consumers, &consumer{at: -1})
	}
	return g
}

// step lets each consumer go on: it asks any broker that says it leads, also one that was deposed.
func (g *groups) step() {
	for id, c := range g.consumers {
		if c.at >= 0 {
			gone := !c.broker.up || c.broker.boot != c.boot // its connection is closed
			if c.since++; c.since > giveUp || gone {
				c.at = -1
			}
			continue
		}
		b := g.w.brokers[g.w.rng.IntN(len(g.w.brokers))]
		if !b.serving() || b.engine.Get(group.OffsetsTopic, 0) == nil {
			continue
		}
		op := offsetOp{group: fmt.Sprint("group", g.w.rng.IntN(2))}
		if g.w.rng.IntN(2) == 0 {
			op.commit = int64(len(g.history) + 1) // each is another one
		}
		g.clock++
		c.at, c.since, c.broker, c.boot = len(g.history), 0, b, b.boot
		g.history = append(g.history, porcupine.Operation{ClientId: id, Input: op, Call: g.clock, Output: unanswered{}, Return: math.MaxInt64})
		g.ask(b, c, c.at, op)
	}
}

func (g *groups) ask(b *Broker, c *consumer, at int, op offsetOp) {
	boot := b.boot
	answer := func(code int16, offset int64) {
		if !b.up || b.boot != boot || b.crashed != nil {
			return // it died with the broker
		}
		if g.clock++; code == 0 {
			g.answered++
			g.history[at].Output, g.history[at].Return = offset, g.clock
		}
		fmt.Fprint(g.w.digest, at, code, offset)
		if c.at == at {
			c.at = -1
		}
	}
	if op.commit > 0 {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Version, req.Group, req.Generation = 8, op.group, -1
		t, p := kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
		t.Topic, p.Offset = g.w.parts[0].tp.Topic, op.commit
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		b.api.Groups.OffsetCommit(nil, req, func(r *kmsg.OffsetCommitResponse) { answer(r.Topics[0].Partitions[0].ErrorCode, op.commit) })
		return
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group = 7, op.group
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic, t.Partitions = g.w.parts[0].tp.Topic, []int32{0}
	req.Topics = append(req.Topics, t)
	b.api.Groups.OffsetFetch(req, func(r *kmsg.OffsetFetchResponse) {
		if r.ErrorCode != 0 || len(r.Topics) == 0 {
			answer(max(r.ErrorCode, 1), 0)
			return
		}
		answer(r.Topics[0].Partitions[0].ErrorCode, r.Topics[0].Partitions[0].Offset)
	})
}

// register is what a group's offset of one partition must look like: -1, or what was committed last. A commit
// without an answer may have been carried out at any time since, or never: at the very end it bothers nobody.
var register = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byGroup := map[string][]porcupine.Operation{}
		for _, op := range history {
			name := op.Input.(offsetOp).group
			byGroup[name] = append(byGroup[name], op)
		}
		var all [][]porcupine.Operation
		for _, ops := range byGroup {
			all = append(all, ops)
		}
		return all
	},
	Init: func() any { return int64(-1) },
	Step: func(state, input, output any) (bool, any) {
		if op := input.(offsetOp); op.commit > 0 {
			return true, op.commit
		}
		return state == output, state
	},
}

// check holds the history against the register.
func (g *groups) check() {
	var known []porcupine.Operation
	fetched := 0
	for _, op := range g.history {
		isFetch, answered := op.Input.(offsetOp).commit == 0, op.Output != unanswered{}
		if isFetch && answered {
			fetched++
		}
		if answered || !isFetch {
			known = append(known, op)
		}
	}
	g.w.Stats.Fetched += fetched
	if porcupine.CheckOperationsTimeout(register, known, 3*time.Second) == porcupine.Illegal {
		for _, op := range known {
			g.w.note("consumer %d: %+v from %d to %d: %v", op.ClientId, op.Input, op.Call, op.Return, op.Output)
		}
		g.w.fail("offsets", "no order of %d commits and fetches explains what was answered", len(known))
	}
}
