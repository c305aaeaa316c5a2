package main

import "slices"

// side is a system, by its index, in one mode.
type side struct {
	system int
	mode   mode
}

// pairing is a mode of Sluice and the mode of Kafka that it is compared with.
type pairing struct{ ours, their mode }

// inTurn measures each side of the pairings once per pair, so that pairings with a common mode share its runs. It
// returns the results by the name of the mode. The first run of each mode of Sluice is to be profiled.
func inTurn[R any](pairings []pairing, systems []*system, pairs int, measure func(b *system, m mode, profiled bool) (R, error)) (map[string][]R, error) {
	var sides []side
	for _, p := range pairings {
		for i, m := range []mode{p.ours, p.their}[:len(systems)] {
			if !slices.ContainsFunc(sides, func(s side) bool { return s.mode.name == m.name }) {
				sides = append(sides, side{i, m})
			}
		}
	}
	results := map[string][]R{}
	for pair := range pairs {
		for _, s := range sides {
			r, err := measure(systems[s.system], s.mode, s.system == 0 && pair == 0)
			if err != nil {
				return nil, err
			}
			results[s.mode.name] = append(results[s.mode.name], r)
		}
	}
	return results, nil
}

// figuresOf returns one figure of each run of a pairing, for table.add.
func figuresOf[R any](results map[string][]R, p pairing, of func(R) float64) (figures [][]float64) {
	for _, m := range []mode{p.ours, p.their} {
		var each []float64
		for _, r := range results[m.name] {
			each = append(each, of(r))
		}
		if len(each) > 0 {
			figures = append(figures, each)
		}
	}
	return figures
}

// durabilityCase compares both systems at their defaults, with a sync before each acknowledgement, and without one.
type durabilityCase struct{ benchCase }

func durabilityCases() (all []experiment) {
	for _, c := range encodedLoads() {
		c.name, c.brokers, c.lines = "durability: "+c.name, 1, []line{rate, cpuPerRecord, writesPerBatch}
		all = append(all, durabilityCase{c})
	}
	return all
}

func (c durabilityCase) key() string { return c.name }

func (c durabilityCase) run(t *table, systems []*system, s settings) error {
	c.load = s.shorten(c.load)
	pairings := []pairing{{strict, flushed}, {relaxed, unsynced}}
	if len(systems) > 1 {
		pairings = append(pairings, pairing{strict, unsynced})
	}
	results, err := inTurn(pairings, systems, s.pairs, func(b *system, m mode, profiled bool) (loadResult, error) {
		return c.runOnce(b, m, profiled, s)
	})
	if err != nil {
		return err
	}
	for _, p := range pairings {
		for _, l := range c.lines {
			t.add(c.name, p.ours.name, p.their.name, l, figuresOf(results, p, l.of))
		}
	}
	return nil
}
