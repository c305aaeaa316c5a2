package cluster

import (
	"slices"
	"strings"
)

// unappliedKey is not a setting. A broker that is asked for it reports the declared resources that it has failed to apply.
const unappliedKey = "sluice.apply.failures"

// unappliedWarnings lists each failure once, with the brokers that report it.
func (v *View) unappliedWarnings() (out []Symptom) {
	for _, b := range v.Brokers {
		for line := range strings.Lines(b.settings[unappliedKey]) {
			text := "a declared resource is not applied: " + strings.TrimSpace(line)
			at := slices.IndexFunc(out, func(s Symptom) bool { return s.Text == text })
			if at < 0 {
				at, out = len(out), append(out, Symptom{Kind: "not_applied", Text: text, Partitions: []string{}})
			}
			out[at].Brokers = append(out[at].Brokers, b.ID)
		}
	}
	return out
}
