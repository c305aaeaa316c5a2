package chaos

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/history"
	rig "github.com/sluicelog/sluice/compat/rigs/site"
)

// TestHealthExplainsLongFaults has the faults that the random ones are too short or too simple for.
func TestHealthExplainsLongFaults(t *testing.T) {
	w := newWorld(t, 4, 1, history.Options{Writers: 1, Members: 1, Readers: 1, Rate: 10})
	s := w.site()
	s.Brokers = w.brokers[1 : w.size()+1]
	s.Sluice("topic create single -p 4 -r 1")
	s.Healthy()

	// In the chain 1-2-3-4 no single relay joins the ends, but the brokers between them reach all.
	links := func(change func(from, to int)) {
		for _, pair := range [][2]int{{1, 3}, {1, 4}, {2, 4}} {
			change(pair[0], pair[1])
			change(pair[1], pair[0])
		}
	}
	links(w.net.cut)
	known := s.Problem("leader_unknown")
	links(w.net.heal)
	known()

	w.serve("the end of the chain", w.load.Moment())
	w.watch.begin(time.Now())
	w.signal(syscall.SIGSTOP, 2, 3, 4)
	defer w.signal(syscall.SIGCONT, w.all()...)
	s.Poll("a long stall", func() bool { return w.watch.look(w.load).lasted >= rig.UnexplainedAfter })
	stalled := w.watch.look(w.load)
	all, name := s.Health(), fmt.Sprint(stalled.Topic, "/", stalled.Partition)
	if !slices.ContainsFunc(all, func(f rig.Finding) bool { return f.Kind == "leaderless" && slices.Contains(f.Partitions, name) }) {
		t.Errorf("%s, but health lists %+v", stalled, all)
	}
	w.signal(syscall.SIGCONT, w.all()...)
	w.watch.end(w.load)
	w.serve("the end of the pause", w.load.Moment())
	report(t, w.finish())
	s.NoProblems()
}
