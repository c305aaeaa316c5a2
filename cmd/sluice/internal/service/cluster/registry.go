package cluster

import "strings"

// registryFindingsKey is not a setting. A broker that is asked for it reports the problems of the schema registry.
const registryFindingsKey = "sluice.schema.registry.findings"

// registryWarnings uses one broker, because all have the same registry.
func (v *View) registryWarnings() (out []Symptom) {
	for i := range v.Brokers {
		for line := range strings.Lines(v.Brokers[i].settings[registryFindingsKey]) {
			out = append(out, Symptom{Kind: "schema_registry", Text: "schema registry: " + strings.TrimSpace(line), Brokers: []int32{}, Partitions: []string{}})
		}
		if len(out) > 0 {
			break
		}
	}
	return out
}
