package engine

import (
	"testing"
	"testing/synctest"
)

func TestQuiescenceTransitions(t *testing.T) {
	idleTicks := func(n int) func(*quiescence) {
		return func(q *quiescence) {
			for range n {
				q.tick()
			}
		}
	}
	starts := [...]quiescence{
		{state: awake}, {state: settling, idle: quietAfter}, {state: quiescent, idle: quietAfter}, {state: waking}, {state: stopped},
	}

	for _, c := range []struct {
		event string
		apply func(*quiescence)
		want  [len(starts)]activity
	}{
		{"too few ticks", idleTicks(quietAfter - 1), [...]activity{awake, settling, quiescent, waking, stopped}},
		{"enough ticks", idleTicks(quietAfter), [...]activity{settling, settling, quiescent, waking, stopped}},
		{"disturb", func(q *quiescence) { q.disturb() }, [...]activity{awake, awake, awake, awake, stopped}},
		{"prolong", (*quiescence).prolong, [...]activity{awake, awake, waking, waking, stopped}},
		{"resume", func(q *quiescence) { q.resume() }, [...]activity{awake, settling, settling, awake, stopped}},
		{"rest", (*quiescence).rest, [...]activity{awake, quiescent, quiescent, waking, stopped}},
		{"stop", (*quiescence).stop, [...]activity{stopped, stopped, stopped, stopped, stopped}},
	} {
		for i, q := range starts {
			c.apply(&q)
			if q.state != c.want[i] {
				t.Errorf("%s leads from state %d to %d, want %d", c.event, starts[i].state, q.state, c.want[i])
			}
			if q.state == awake && q.idle >= quietAfter {
				t.Errorf("%s leaves state %d awake after %d idle ticks", c.event, starts[i].state, q.idle)
			}
		}
	}
}

func TestCheckQuiescenceFindsPendingWork(t *testing.T) {
	onThree(t, func(t *testing.T, f *fabric, p *Partition) {
		writeUntilCalm(t, f, p)
		if err := p.CheckQuiescence(); err != nil {
			t.Errorf("in an idle group: %v", err)
		}

		f.isolate(3, true)
		mustCommit(t, p, "missed")
		synctest.Wait()
		if err := p.CheckQuiescence(); err != nil {
			t.Errorf("in a group with ticks: %v", err)
		}

		r := p.rep.Load()
		r.mu.Lock()
		r.quiescence.rest()
		r.mu.Unlock()
		if err := p.CheckQuiescence(); err == nil {
			t.Error("a quiescent leader has a follower that lags, and the check passes")
		}
	})
}
