package startup

import (
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// inertPrefix starts the warning in which config.NewStatic lists the keys without effect.
const inertPrefix = "ignoring Kafka settings that have no effect in Sluice: "

// explain records that a specific warning or error covers the keys.
func (r *reading) explain(keys ...string) { r.explained = append(r.explained, keys...) }

func (r *reading) isExplained(key string) bool { return slices.Contains(r.explained, key) }

// refine rewrites the warnings of config.NewStatic about unknown and inert keys. It omits explained keys, and names
// the others as the user wrote them.
func (r *reading) refine(warnings []config.Warning) []config.Warning {
	var refined []config.Warning
	for _, w := range warnings {
		if list, ok := strings.CutPrefix(w.Text, inertPrefix); ok {
			keys := slices.DeleteFunc(strings.Split(list, ", "), r.isExplained)
			if len(keys) == 0 {
				continue
			}
			for i, key := range keys {
				keys[i] = r.asWritten(key)
			}
			w.Text = inertPrefix + strings.Join(keys, ", ")
		}
		layer := r.source(w.Key).Name
		if rest, ok := strings.CutPrefix(w.Text, layer+": unknown key "+w.Key); ok {
			if r.isExplained(w.Key) {
				continue
			}
			w.Text = layer + ": unknown key " + r.asWritten(w.Key) + rest
		} else if strings.Contains(w.Text, " is overridden by ") {
			w.Text = r.nameVariables(w)
		} else if rest, ok := strings.CutPrefix(w.Text, layer+": "+w.Key+" "); ok {
			if w.Ignored && r.isExplained(w.Key) {
				continue
			}
			w.Text = layer + ": " + r.asWritten(w.Key) + " " + rest
		}
		refined = append(refined, w)
	}
	return refined
}

// asWritten returns the environment variable that set a key, or else the key.
func (r *reading) asWritten(key string) string {
	if r.source(key).Name != Environment {
		return key
	}
	return r.asVariable(key)
}

// asVariable returns the environment variable that has a key's name, if it is set, or else the key.
func (r *reading) asVariable(key string) string {
	for _, name := range []string{"cfg." + key, key} {
		if _, set := r.in.environment()[name]; set {
			return variable(name)
		}
	}
	return key
}
