package main

import "testing"

func TestEachPartOfManualChoosesItsOwnExperiments(t *testing.T) {
	owner := map[string]string{}
	for _, st := range manualStages() {
		for _, p := range st.parts {
			if len(p.experiments()) == 0 {
				t.Errorf("part %s has no experiment", p.name)
			}
			for _, e := range p.experiments() {
				if e.size() != st.brokers || owner[e.key()] != "" {
					t.Errorf("part %s on %d brokers has %q, which needs %d and is in part %q", p.name, st.brokers, e.key(), e.size(), owner[e.key()])
				}
				owner[e.key()] = p.name
			}
		}
	}
}

func TestGroupDigits(t *testing.T) {
	for in, want := range map[string]string{"0.125": "0.125", "999": "999", "-100": "-100", "1234.5678": "1,234.5678", "1234567": "1,234,567"} {
		if got := groupDigits(in); got != want {
			t.Errorf("groupDigits(%s) = %s, want %s", in, got, want)
		}
	}
}
