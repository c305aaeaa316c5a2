package quorum

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
)

// setting is a topic's retention.ms with the version of the topic: a register that is changed by who names
// the version he knows.
type setting struct {
	version int64
	value   string
}

// change is one admin's request; without a value it reads.
type change struct {
	ifVersion int64
	value     string
}

// fateUnknown is the output of a change that may have been carried out, or may be still.
type fateUnknown struct{}

// compareAndSet is what the metadata must look like to all admins together.
var compareAndSet = porcupine.Model{
	Init: func() any { return setting{version: 1} },
	Step: func(state, input, output any) (bool, any) {
		now, in := state.(setting), input.(change)
		next := setting{now.version + 1, in.value}
		switch out := output.(type) {
		case setting: // it was read
			return out == now, now
		case bool: // whether it was changed
			if fits := now.version == in.ifVersion; !out || !fits {
				return out == fits, now
			}
			return true, next
		}
		if now.version == in.ifVersion { // fateUnknown: when nobody has seen it, it comes last
			return true, next
		}
		return true, now
	},
}

// admins ask the brokers of a fabric, each his own, and note what they hear.
type admins struct {
	f       *fabric
	mu      sync.Mutex
	clock   int64 // counts calls and answers: real time stands still where nobody waits
	history []porcupine.Operation
}

func (a *admins) tick() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.clock++
	return a.clock
}

func (a *admins) note(id int, call int64, in change, out any) {
	end := a.tick()
	if out == (fateUnknown{}) {
		end = math.MaxInt64
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.history = append(a.history, porcupine.Operation{ClientId: id, Input: in, Call: call, Output: out, Return: end})
}

// read asks something that changes nothing: when it is answered the broker's image is no older than the question.
func (a *admins) read(id int, c *Controller) (setting, bool) {
	call := a.tick()
	if err := alter(c, change{value: "1"}, true); err != nil {
		return setting{}, false
	}
	t := c.Image().Topic("t")
	s := setting{t.Version, t.Config["retention.ms"]}
	a.note(id, call, change{}, s)
	return s, true
}

func (a *admins) set(id int, c *Controller, in change) {
	call := a.tick()
	switch err := alter(c, in, false); {
	case err == nil:
		a.note(id, call, in, true)
	case errors.Is(err, kerr.InvalidUpdateVersion):
		a.note(id, call, in, false)
	default:
		a.note(id, call, in, fateUnknown{})
	}
}

func alter(c *Controller, in change, validate bool) error {
	r, err := c.Do(meta.AlterConfigs{ValidateOnly: validate, Resources: []meta.AlterResource{{Type: meta.ResourceTopic, Name: "t",
		IfVersion: in.ifVersion, Ops: []meta.AlterOp{{Name: "retention.ms", Value: &in.value}}}}})
	if err != nil {
		return err
	}
	return r.(meta.AlterConfigsResult).Resources[0].Err
}

// TestLinearizable: admins on all brokers change a topic for the version they have read, while brokers are cut
// off and restarted and answers are lost. One order of all that was answered explains it.
//
// The goroutines are real, over a network in memory. compat/suites/sim has the same question put to controllers that it
// steps, with disks that forget.
func TestLinearizable(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFabric(t, 3)
				defer f.close()
				f.startAll()
				f.voters(3, 0)
				if err := made(f.brokers[0].controller().Do(createCmd("t"))); err != nil {
					t.Fatal(err)
				}
				f.agree()
				a := &admins{f: f}
				stop := make(chan struct{})
				var all sync.WaitGroup
				for id := range 5 {
					all.Go(func() { a.work(id, rand.New(rand.NewPCG(seed, uint64(id))), stop) })
				}
				a.disturb(rand.New(rand.NewPCG(seed, 99)))
				close(stop)
				all.Wait()
				f.agree()
				for _, b := range f.brokers {
					if _, ok := a.read(9, b.controller()); !ok {
						t.Errorf("%s is not answered when all is well", b.addr)
					}
				}
				a.check(t)
			})
		})
	}
}

// work reads and changes until stop is closed.
func (a *admins) work(id int, rng *rand.Rand, stop chan struct{}) {
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(rng.IntN(400)) * time.Millisecond):
		}
		c := a.f.brokers[rng.IntN(len(a.f.brokers))].controller()
		if c == nil {
			continue
		}
		if s, ok := a.read(id, c); ok && rng.IntN(3) > 0 {
			if c = a.f.brokers[rng.IntN(len(a.f.brokers))].controller(); c != nil {
				a.set(id, c, change{s.version, strconv.Itoa(1000*(id+1) + n)})
			}
		}
	}
}

// disturb cuts brokers off, restarts them and loses answers, one after another.
func (a *admins) disturb(rng *rand.Rand) {
	f := a.f
	for range 8 {
		time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
		b, d := f.brokers[rng.IntN(len(f.brokers))], time.Duration(500+rng.IntN(4000))*time.Millisecond
		switch rng.IntN(3) {
		case 0:
			f.isolate(b, true)
			time.Sleep(d)
			f.isolate(b, false)
		case 1:
			b.stop()
			time.Sleep(d)
			b.start()
			f.enrolled(b)
		default:
			f.mu.Lock()
			f.loseAnswers[b.addr] = MethodCommand
			f.mu.Unlock()
			time.Sleep(d)
			f.mu.Lock()
			delete(f.loseAnswers, b.addr)
			f.mu.Unlock()
		}
	}
}

func (a *admins) check(t *testing.T) {
	t.Helper()
	count := map[string]int{}
	for _, op := range a.history {
		count[fmt.Sprintf("%T %v", op.Output, op.Output == true)]++
	}
	t.Logf("%d operations: %v", len(a.history), count)
	if count["bool true"] < 5 || len(a.history) < 50 {
		t.Errorf("too little was answered: %v", count)
	}
	if porcupine.CheckOperationsTimeout(compareAndSet, a.history, 0) != porcupine.Ok {
		for _, op := range a.history {
			t.Logf("admin %d, %d to %d: %+v: %+v", op.ClientId, op.Call, op.Return, op.Input, op.Output)
		}
		t.Error("no order of the changes explains what was answered")
	}
}
