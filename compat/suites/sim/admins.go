package sim

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
)

// admins change a topic's setting for the version of the topic that they have read, each by any broker:
//
//	admin ── AlterConfigs, IfVersion ──► Controller of any broker ──► the active one
//	  └── call, answer ──► history ──► porcupine: is there an order in which one register does the same?
type admins struct {
	w        *World
	all      []*admin
	clock    int64 // counts calls and answers
	history  []porcupine.Operation
	answered int
}

// admin has one request on its way at most.
type admin struct {
	consumer
	knows int64 // the version that was read last
}

// retention is the setting that admins change. Its values are far longer than a run.
const retention = "retention.ms"

// setting is the register: a value, and how often it was set.
type setting struct {
	version int64
	value   string
}

// alteration is an admin's request; without a value it reads.
type alteration struct {
	ifVersion int64
	value     string
}

// compareAndSet is what the metadata must look like to all admins together. A change whose outcome nobody knows may
// have been made at any time since: at the very end it bothers nobody.
var compareAndSet = porcupine.Model{
	Init: func() any { return setting{version: 1} },
	Step: func(state, input, output any) (bool, any) {
		now, in := state.(setting), input.(alteration)
		fits, next := now.version == in.ifVersion, setting{now.version + 1, in.value}
		switch out := output.(type) {
		case setting: // it was read
			return out == now, now
		case bool: // whether it was changed
			if out != fits || !out {
				return out == fits, now
			}
			return true, next
		}
		if fits { // unanswered
			return true, next
		}
		return true, now
	},
}

func newAdmins(w *World) *admins {
	a := &admins{w: w}
	for range 3 {
		a.all = append(a.all, &admin{consumer: consumer{at: -1}})
	}
	return a
}

// step lets each admin go on.
func (a *admins) step() {
	for id, c := range a.all {
		if c.at >= 0 {
			if c.since++; c.since > giveUp || !c.broker.up || c.broker.boot != c.boot {
				c.at = -1
			}
			continue
		}
		b := a.w.brokers[a.w.rng.IntN(len(a.w.brokers))]
		if !b.up || b.crashed != nil || a.w.rng.IntN(16) > 0 {
			continue
		}
		var in alteration
		if c.knows > 0 && a.w.rng.IntN(2) == 0 {
			in = alteration{c.knows, strconv.Itoa(1_000_000_000 + len(a.history))}
		}
		a.clock++
		c.at, c.since, c.broker, c.boot = len(a.history), 0, b, b.boot
		a.history = append(a.history, porcupine.Operation{ClientId: id, Input: in, Call: a.clock, Output: unanswered{}, Return: math.MaxInt64})
		a.ask(b, c, c.at, in)
	}
}

// ask gives a request to a broker. To read is to have something checked that changes nothing: when it is answered
// the broker's image is no older than the question.
func (a *admins) ask(b *Broker, c *admin, at int, in alteration) {
	boot, topic, value := b.boot, a.w.parts[0].tp.Topic, in.value
	if value == "" {
		value = "1"
	}
	b.controller.Submit(meta.AlterConfigs{ValidateOnly: in.value == "", Resources: []meta.AlterResource{{
		Type: meta.ResourceTopic, Name: topic, IfVersion: in.ifVersion, Ops: []meta.AlterOp{{Name: retention, Value: &value}},
	}}}, func(r meta.Result, err error) {
		if !b.up || b.boot != boot || b.crashed != nil {
			return // it died with the broker
		}
		if err == nil {
			err = r.(meta.AlterConfigsResult).Resources[0].Err
		}
		a.clock++
		op := &a.history[at]
		switch {
		case err == nil && in.value == "":
			t := b.controller.Image().Topic(topic)
			op.Output, op.Return = setting{t.Version, t.Config[retention]}, a.clock
			c.knows = t.Version
		case err == nil || errors.Is(err, kerr.InvalidUpdateVersion):
			op.Output, op.Return = err == nil, a.clock
		}
		if op.Return == a.clock {
			a.answered++
		}
		fmt.Fprint(a.w.digest, at, op.Output, op.Return)
		if c.at == at {
			c.at = -1
		}
	})
}

// check holds the history against the register.
func (a *admins) check() {
	var known []porcupine.Operation
	for _, op := range a.history {
		if op.Output != (unanswered{}) || op.Input.(alteration).value != "" {
			known = append(known, op)
		}
	}
	a.w.Stats.Commands += a.answered
	if porcupine.CheckOperationsTimeout(compareAndSet, known, time.Second) == porcupine.Illegal {
		for _, op := range known {
			a.w.note("admin %d: %+v from %d to %d: %+v", op.ClientId, op.Input, op.Call, op.Return, op.Output)
		}
		a.w.fail("commands", "no order of %d changes and readings explains what was answered", len(known))
	}
}
