package cluster

import "strings"

// registryFindingsKey is not a setting. A broker that is asked for it reports the problems of the schema registry.
const registryFindingsKey = "sluice.schema.registry.findings"

// registryWarnings lists each finding once. All brokers have the same registry, but their readers wait for different schemas.
func (v *View) registryWarnings() (out []Symptom) {
	seen := make(map[string]bool)
	for i := range v.Brokers {
		for line := range strings.Lines(v.Brokers[i].settings[registryFindingsKey]) {
			if line = strings.TrimSpace(line); !seen[line] {
				seen[line] = true
				out = append(out, Symptom{Kind: "schema_registry", Text: "schema registry: " + line, Brokers: []int32{}, Partitions: []string{}})
			}
		}
	}
	return out
}
