package classic

import "fmt"

// Check verifies the invariants of all groups. It returns the number of timers that they may have armed.
func (m *Machine) Check() (timers int, err error) {
	for id, g := range m.groups {
		if err := g.check(); err != nil {
			return 0, fmt.Errorf("group %q in %v: %w", id, g.state, err)
		}
		timers += len(g.members) + len(g.joiners)
		if g.phase.Armed() {
			timers++
		}
	}
	return timers, nil
}

func (g *group) check() error {
	awaiting, syncing, static := 0, 0, 0
	for _, mb := range g.members {
		if g.byID[mb.id] != mb || mb.group != g {
			return fmt.Errorf("member %q is not found by its id", mb.id)
		}
		if mb.join != 0 {
			awaiting++
		}
		if mb.pending {
			syncing++
		}
		if mb.instance != "" {
			static++
			if g.static[mb.instance] != mb {
				return fmt.Errorf("member %q is not found by its instance", mb.id)
			}
		}
		if mb.join != 0 && g.state != PreparingRebalance || mb.sync != 0 &&
			g.state != CompletingRebalance {
			return fmt.Errorf("member %q has parked join %d, sync %d", mb.id, mb.join, mb.sync)
		}
		if !mb.session.Armed() && !g.phase.Armed() {
			return fmt.Errorf("member %q has no deadline", mb.id) // C4
		}
	}
	switch {
	case awaiting != g.awaiting || syncing != g.syncing:
		return fmt.Errorf("%d await and %d sync, counted %d and %d", awaiting, syncing, g.awaiting,
			g.syncing)
	case len(g.byID) != len(g.members) || len(g.static) != static:
		return fmt.Errorf("%d members, %d by id, %d static, %d by instance",
			len(g.members), len(g.byID), static, len(g.static))
	case len(g.members) == 0 && (g.state == Stable || g.state == CompletingRebalance):
		return fmt.Errorf("no members")
	case len(g.members) > 0 && g.state == Empty:
		return fmt.Errorf("%d members", len(g.members))
	case g.state == PreparingRebalance && !g.phase.Armed():
		return fmt.Errorf("the join phase has no end")
	case g.syncing > 0 && !g.phase.Armed():
		return fmt.Errorf("the wait for %d syncs has no end", g.syncing)
	}
	return nil
}
