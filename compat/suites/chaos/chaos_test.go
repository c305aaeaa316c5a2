package chaos

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/history"
	"github.com/sluicelog/sluice/compat/rigs/seed"
	"github.com/sluicelog/sluice/kafkaproto/tier"
)

// The amounts are seconds of faults.

func TestThree(t *testing.T) {
	run(t, layout{brokers: 3, tiered: true}, tier.Of(t, 50, seed.OfCommit()))
}

func TestFive(t *testing.T) { run(t, layout{brokers: 5}, tier.Of(t, 40, seed.OfCommit())) }

func TestDedicatedControllers(t *testing.T) {
	run(t, layout{controllers: 3, brokers: 3}, tier.Of(t, 25, seed.OfCommit()))
}

// run has a cluster live through faults, one after the other, and checks what its clients saw.
func run(t *testing.T, l layout, amount tier.Run) {
	w := newWorldWith(t, l, amount.Seed, history.Options{Writers: 4, Members: 2, Readers: 1, Rate: 100})
	w.churn = w.startChurn(amount.Seed)
	lasts := time.Duration(amount.Amount) * time.Second
	queue := startQueue(t, w.seeds, amount.Seed, lasts)
	w.live(lasts, w.round, func(faults int, longest silence) {
		found := w.finish()
		report(t, found)
		queued := queue.finish(w.latestClock)
		if !t.Failed() {
			w.site().NoProblems()
		}
		amount.Report(t, "%d faults, %d records acknowledged, %d topics came and went, %d violations, %s; queue: %s",
			faults, w.load.Acked(), w.churn.lives, len(found), longest, queued)
		if l.tiered && !t.Failed() {
			report(t, w.restore())
		}
	})
}

func report(t *testing.T, found []history.Violation) {
	t.Helper()
	for _, v := range found[:min(20, len(found))] {
		t.Error(v)
	}
}

// live runs one round of faults after another, and then calls check with their number and the longest silence. It calls
// check after a fatal timeout too, because a lost record matters more than the timeout.
func (w *world) live(lasts time.Duration, round func() silence, check func(faults int, longest silence)) {
	w.liveWhile(func(int) bool { return time.Since(w.began) < lasts }, round, check)
}

// liveWhile is live with a condition on the number of faults so far.
func (w *world) liveWhile(more func(faults int) bool, round func() silence, check func(faults int, longest silence)) {
	var faults int
	var longest silence
	defer func() {
		if w.t.Failed() {
			w.revive()
		}
		check(faults, longest)
	}()
	w.serve("the start", w.load.Moment())
	w.healed = time.Now()
	for more(faults) && !w.t.Failed() {
		longest = longest.orLonger(round())
		faults++
	}
}

// revive ends the fault that a failure interrupted, and starts the brokers that are down.
func (w *world) revive() {
	w.correctClocks()
	if w.store != nil {
		w.store.Heal()
	}
	var down []int
	for _, i := range w.all() {
		for _, other := range append(w.all(), clients) {
			if other != i {
				w.net.heal(i, other)
				w.net.heal(other, i)
			}
		}
		_ = os.Remove(filepath.Join(w.brokers[i].DataDir(), fillerFile))
		if w.brokers[i].Running() {
			w.signal(syscall.SIGCONT, i)
		} else {
			down = append(down, i)
		}
	}
	w.start(down...)
	w.healed = time.Now()
}

// within is how soon each partition must take writes again after a fault that leaves a majority, and after
// the end of any other. It is the bound of a machine that has other work, too, whose clients wait two seconds
// for who does not answer; G21 promises 5 s.
const within = 15 * time.Second

// round is one fault, and the longest time in which some partition took no writes though it could.
func (w *world) round() silence {
	time.Sleep(w.upTo(3*time.Second) - 100*time.Millisecond)
	return w.roundOf(w.nextFault)
}

// roundOf is round for a given fault.
func (w *world) roundOf(do func() fault) silence {
	began, at := w.load.Moment(), time.Now()
	w.watch.begin(at)
	f := do()
	w.say("%s", f.what)
	var longest silence
	if f.goesOn {
		w.serve(f.what, began)
	}
	time.Sleep(f.lasts - time.Since(at))
	if stalled := func() bool { return w.watch.look(w.load).lasted > long }; f.undo != nil && !f.goesOn && stalled() {
		w.site().Explains(at, stalled, lasting)
	}
	w.healed = time.Now()
	if f.goesOn {
		longest = w.watch.end(w.load)
	}
	if f.undo != nil {
		f.undo()
		w.healed = time.Now()
		w.watch.begin(w.healed)
		w.serve("the end of: "+f.what, w.load.Moment())
		after := w.watch.end(w.load)
		w.say("over after %s", time.Since(at).Round(time.Millisecond))
		longest = longest.orLonger(after)
	}
	w.say("%s", longest)
	if longest.lasted > within {
		w.t.Errorf("%s: %s", f.what, longest)
	}
	return longest
}

// serve waits until each partition has acknowledged a write that began after a moment.
func (w *world) serve(what string, since int64) {
	began := time.Now()
	for silent := w.load.Silent(since); len(silent) > 0; silent = w.load.Silent(since) {
		if w.watch.Ran(began) > within {
			w.explain()
			w.t.Fatalf("%s: no write to %v within %s", what, silent, within)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// finish lets everything come to rest and checks what was seen.
func (w *world) finish() []history.Violation {
	var found []history.Violation
	if w.churn != nil {
		var errs []error
		found, errs = w.churn.stop()
		for _, err := range errs {
			w.t.Error(err)
		}
	}
	w.load.StopWriters()
	for deadline := time.Now().Add(time.Minute); !w.t.Failed(); time.Sleep(10 * time.Millisecond) {
		unread := w.load.Unread()
		if len(unread) == 0 {
			break
		}
		if time.Now().After(deadline) {
			w.t.Errorf("the members have not committed all of %v within a minute", unread)
		}
	}
	for _, err := range w.load.Stop() {
		w.t.Error(err)
	}
	if w.store != nil && !w.t.Failed() {
		w.awaitEviction()
	}
	h, err := w.load.Finish()
	if err != nil {
		w.t.Fatal(err)
	}
	return append(found, history.Check(h)...)
}
