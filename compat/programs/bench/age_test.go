package main

import "testing"

func TestAgeLimit(t *testing.T) {
	for _, c := range []struct {
		name              string
		mayGrow           bool
		fixed, young, old float64
		passes            bool
	}{
		{name: "unchanged", fixed: 100, young: 100, old: 140, passes: true},
		{name: "grown", fixed: 100, young: 100, old: 160},
		{name: "linear", mayGrow: true, fixed: 100, young: 150, old: 600, passes: true},
		{name: "a week within the noise", mayGrow: true, fixed: 100, young: 95, old: 200, passes: true},
		{name: "hidden by fixed costs", mayGrow: true, fixed: 100, young: 130, old: 1000},
		{name: "above ten times", mayGrow: true, fixed: 1, young: 100, old: 1100},
	} {
		if limit := ageLimit(c.mayGrow, c.fixed, c.young); (c.old <= limit) != c.passes {
			t.Errorf("%s: the limit for %g is %g", c.name, c.old, limit)
		}
	}
}
