package chaos

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"syscall"
	"time"
)

// fault is something that has happened to the cluster.
type fault struct {
	what string
	// lasts is how long until undo is called; a fault that is over by itself has none.
	lasts time.Duration
	undo  func()
	// goesOn tells that each partition keeps a majority that clients reach: writes must go on meanwhile.
	goesOn bool
}

// kind makes faults of one sort, in proportion to its weight.
type kind struct {
	name   string
	weight int
	do     func(w *world) fault
}

var kinds = []kind{
	{"kill", 6, (*world).kill},
	{"pause", 4, (*world).pause},
	{"isolate", 4, (*world).isolate},
	{"pair", 3, (*world).cutPair},
	{"halves", 2, (*world).halves},
	{"flap", 1, (*world).flap},
	{"stop", 2, (*world).stop},
	{"rolling", 1, (*world).rolling},
	{"full", 2, (*world).fullDisk},
	{"sector", 2, (*world).badSector},
	{"wipe", 1, (*world).wipe},
	{"lose", 2, (*world).loseFiles},
	{"restore", 1, (*world).olderCopy},
	{"guest", 1, (*world).guest},
	{"readdress", 1, (*world).readdress},
	{"store", 4, (*world).storeOutage},
}

// machineKinds are the further faults of a world with machines.
var machineKinds = []kind{
	{"power", 16, (*world).powerLoss},
	{"truncate", 14, (*world).truncate},
	{"clock", 8, (*world).clockJump},
}

// only narrows the faults down, to look into one: go test ./compat/suites/chaos -args -faults='kill|pause'.
var only = flag.String("faults", "", "the kinds of faults there are, as a regular expression")

// keep has the brokers' logs kept although the test passed.
var keep = flag.Bool("keep", false, "keep the brokers' logs (go test -artifacts) of a test that passed, too")

func pick(rng *rand.Rand, from []kind) kind {
	sum, some := 0, []kind{}
	for _, k := range from {
		if regexp.MustCompile(*only).MatchString(k.name) {
			sum += k.weight
			some = append(some, k)
		}
	}
	n := rng.IntN(sum)
	for _, k := range some {
		if n -= k.weight; n < 0 {
			return k
		}
	}
	panic("unreachable")
}

// upTo is a time that is short more often than long.
func (w *world) upTo(most time.Duration) time.Duration {
	x := w.rng.Float64()
	return 100*time.Millisecond + time.Duration(x*x*float64(most))
}

// kill is F1: one broker most of the time, else several or all.
func (w *world) kill() fault {
	k := 1
	switch n := w.rng.IntN(10); {
	case n == 0:
		k = w.size()
	case n < 4:
		k = 2
	}
	who := w.some(k)
	each(who, func(i int) { w.brokers[i].Kill() })
	return fault{what: fmt.Sprint("kill -9 of ", who), lasts: w.upTo(4 * time.Second), goesOn: w.spares(k),
		undo: func() { w.start(who...) }}
}

// pause is F4.
func (w *world) pause() fault {
	who := w.some(1 + w.rng.IntN(2))
	w.signal(syscall.SIGSTOP, who...)
	return fault{what: fmt.Sprint("pause of ", who), lasts: w.upTo(15 * time.Second), goesOn: w.spares(len(who)),
		undo: func() { w.signal(syscall.SIGCONT, who...) }}
}

// ways cuts directions until the fault is undone.
func (w *world) ways(what string, lasts time.Duration, ways ...[2]int) fault {
	for _, way := range ways {
		w.net.cut(way[0], way[1])
	}
	return fault{what: what, lasts: lasts, goesOn: true, undo: func() {
		for _, way := range ways {
			w.net.heal(way[0], way[1])
		}
	}}
}

// isolate is F5: one broker hears nobody, is heard by nobody, or both. Clients reach it still, mostly.
func (w *world) isolate() fault {
	one := w.some(1)[0]
	how := w.rng.IntN(4)
	var ways [][2]int
	for _, other := range w.all() {
		if other == one {
			continue
		}
		if how != 1 {
			ways = append(ways, [2]int{one, other})
		}
		if how != 0 {
			ways = append(ways, [2]int{other, one})
		}
	}
	if how == 3 {
		ways = append(ways, [2]int{one, clients}, [2]int{clients, one})
	}
	what := []string{"%d is not heard", "%d hears nobody", "%d is cut off", "%d is cut off, from clients too"}[how]
	return w.ways(fmt.Sprintf(what, one), w.upTo(15*time.Second), ways...)
}

// cutPair cuts two brokers from each other, or one from the other: all others see both.
func (w *world) cutPair() fault {
	two := w.some(2)
	if w.rng.IntN(2) == 0 {
		return w.ways(fmt.Sprintf("%d is not heard by %d", two[0], two[1]), w.upTo(15*time.Second), [2]int{two[0], two[1]})
	}
	return w.ways(fmt.Sprintf("%d and %d are cut", two[0], two[1]), w.upTo(15*time.Second),
		[2]int{two[0], two[1]}, [2]int{two[1], two[0]})
}

// halves cuts a minority from the rest.
func (w *world) halves() fault {
	few := w.some((w.size() - 1) / 2)
	in := map[int]bool{}
	for _, i := range few {
		in[i] = true
	}
	var ways [][2]int
	for _, a := range w.all() {
		for _, b := range w.all() {
			if in[a] != in[b] {
				ways = append(ways, [2]int{a, b})
			}
		}
	}
	f := w.ways(fmt.Sprint(few, " are cut from the others"), w.upTo(15*time.Second), ways...)
	f.goesOn = w.spares(len(few))
	return f
}

// flap cuts a broker off again and again, for about as long as it takes to notice.
func (w *world) flap() fault {
	one := w.some(1)[0]
	for range 3 + w.rng.IntN(4) {
		for _, undo := range []bool{false, true} {
			for _, other := range w.all() {
				if other == one {
					continue
				}
				if undo {
					w.net.heal(one, other)
					w.net.heal(other, one)
				} else {
					w.net.cut(one, other)
					w.net.cut(other, one)
				}
			}
			time.Sleep(time.Duration(w.rng.IntN(1800)) * time.Millisecond)
		}
	}
	return fault{what: fmt.Sprintf("%d was cut off again and again", one), goesOn: true}
}

// stop is F3 for one broker.
func (w *world) stop() fault {
	one := w.some(1)[0]
	w.stopOne(one)
	return fault{what: fmt.Sprintf("stop of %d", one), lasts: w.upTo(4 * time.Second), goesOn: true, undo: func() { w.start(one) }}
}

func (w *world) stopOne(i int) {
	if err := w.brokers[i].Stop(); err != nil {
		w.t.Errorf("broker %d: %v", i, err)
	}
}

// rolling is F3 for all, one after the other.
func (w *world) rolling() fault {
	for _, i := range w.all() {
		w.stopOne(i)
		w.start(i)
	}
	return fault{what: "rolling restart", goesOn: true}
}
