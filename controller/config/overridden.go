package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto"
)

// maxUnknownNames bounds the unknown dynamic keys that DynamicWarnings names, and also the dynamic keys of listeners.
const maxUnknownNames = 100

// assignment is a value that one place gives a key.
type assignment struct {
	name, value string
	source      Source
	layer       string // of a static value
}

// String omits a value that is not a number or a flag, because it may hold a secret.
func (a assignment) String() string {
	k, known := BrokerKey(a.name)
	if !known || !slices.Contains([]Type{Bool, Short, Int, Long, Double}, k.Type) {
		return a.name
	}

	value, err := k.Parse(a.value)
	if err != nil {
		return a.name
	}
	return a.name + "=" + value
}

// Set gives a key a value. NewStatic warns if that replaces another.
func (l *Layer) Set(name, value string) {
	if earlier, set := l.Values[name]; set {
		l.repeated = append(l.repeated, assignment{name: name, value: earlier})
	}
	l.Values[name] = value
}

// unitsOf returns the keys that share one setting with name, strongest first. Most are units of a duration.
func unitsOf(name string) []Alias {
	if units, ok := unitsByKey[name]; ok {
		return units
	}
	return []Alias{{Name: name}}
}

var unitsByKey = func() map[string][]Alias {
	byKey := make(map[string][]Alias)
	for _, k := range brokerKeys {
		units := append([]Alias{{Name: k.Name}}, k.Aliases...)
		for _, unit := range units {
			if len(units) > max(1, len(byKey[unit.Name])) {
				byKey[unit.Name] = units
			}
		}
	}
	return byKey
}()

// meaning returns a value in its canonical spelling and in the unit of the strongest key.
func meaning(name, value string) string {
	if k, known := BrokerKey(name); known {
		if canonical, err := k.Parse(value); err == nil {
			value = canonical
		}
	}

	for _, unit := range unitsOf(name) {
		if unit.Name == name {
			return scale(value, unit.Scale)
		}
	}
	return value
}

// OverriddenBy returns the broker key whose different value applies instead of this key's, as log.retention.ms does instead
// of log.retention.hours, or "". lookup returns the values that are set.
func (k *Key) OverriddenBy(value string, lookup func(name string) (string, bool)) string {
	for _, unit := range unitsOf(k.Name) {
		if unit.Name == k.Name {
			break
		}

		if stronger, set := lookup(unit.Name); set {
			if isAutomaticID(k.Name, value) || meaning(unit.Name, stronger) == meaning(k.Name, value) {
				return ""
			}
			return unit.Name
		}
	}
	return ""
}

func isAutomaticID(name, value string) bool {
	return name == "broker.id" && strings.TrimSpace(value) == "-1"
}

// winner returns the assignment that decides the setting of a key. As in Kafka, a stronger key wins in any layer.
func (l *Layers) winner(name string) assignment {
	for _, unit := range unitsOf(name) {
		for _, src := range brokerSources {
			value, ok := l.at(unit.Name, src)
			if !ok {
				continue
			}

			won := assignment{name: unit.Name, value: value, source: src}
			if src == SourceStatic {
				won.layer = l.static.origin[unit.Name]
			}
			return won
		}
	}
	return assignment{}
}

// overriding returns the assignment whose different value applies instead of a.
func (l *Layers) overriding(a assignment) (won assignment, overridden bool) {
	if k, known := BrokerKey(a.name); !known || k.Inert || isAutomaticID(a.name, a.value) {
		return assignment{}, false
	}

	won = l.winner(a.name)
	return won, won.source != SourceDefault && meaning(won.name, won.value) != meaning(a.name, a.value)
}

// overrideWarnings reports the static values that lose to other static values. It runs before providers are resolved, so
// that it compares what the user wrote.
func (s *Static) overrideWarnings(layers []Layer) (warnings []Warning) {
	l := NewLayers(s, nil, nil)
	for _, layer := range layers {
		if layer.Defaults {
			continue
		}

		given := slices.Clone(layer.repeated)
		for _, name := range slices.Sorted(maps.Keys(layer.Values)) {
			given = append(given, assignment{name: name, value: layer.Values[name]})
		}

		for _, a := range given {
			a.source = SourceStatic
			a.layer = layer.Name
			won, overridden := l.overriding(a)
			if !overridden {
				s.chosen = append(s.chosen, a)
				continue
			}

			place := "from " + won.layer
			if won.layer == layer.Name && won.name == a.name {
				place = "later on"
			}
			warnings = append(warnings, Warning{Key: a.name, Ignored: true, Text: fmt.Sprintf(
				"%s: %s is overridden by %s %s; remove one of them", layer.Name, a, won, place)})
		}
	}
	return slices.Compact(warnings)
}

// DynamicWarnings reports the dynamic settings that have no effect on a broker. With atStart, it also reports the unknown
// ones, and the static settings that a dynamic one overrides: whoever changes a running broker means to override those.
func (l *Layers) DynamicWarnings(node kafkaproto.NodeID, atStart bool) (warnings []Warning) {
	places := map[Source]string{SourceDynamicDefault: "the dynamic cluster default", SourceDynamicBroker: fmt.Sprint("the dynamic settings of broker ", node)}
	unset := func(a assignment) string {
		if a.source == SourceDynamicBroker {
			return fmt.Sprintf("sluice config set broker %d --unset %.200s", node, a.name)
		}
		return fmt.Sprintf("sluice config set broker --unset %.200s", a.name)
	}
	ofListeners := 0
	warn := func(a assignment, format string, args ...any) {
		if a.source != SourceStatic && strings.HasPrefix(a.name, "listener.name.") {
			ofListeners++
			if ofListeners > maxUnknownNames {
				return
			}
		}

		text := cmp.Or(a.layer, places[a.source]) + ": " + fmt.Sprintf(format, args...)
		warnings = append(warnings, Warning{Key: a.name, Ignored: true, Text: text})
	}

	merged := l.static.With("dynamic", l.clusterDefault).With("dynamic", l.broker)
	encrypted := merged.encryptedListeners()
	unknown := 0
	for _, a := range l.assignments(atStart) {
		won, overridden := l.overriding(a)
		_, known := BrokerKey(a.name)

		switch {
		case overridden && won.source != SourceStatic && a.source == SourceStatic: // The unset may delete records, so it comes last.
			warn(a, "%s is overridden by %s from %s; to keep the value in use, remove %s from %s; to apply it instead, run: %s",
				a, won, places[won.source], a.name, a.layer, unset(won))
		case overridden && won.source != SourceStatic:
			warn(a, "%s is overridden by %s from %s; if that is not intended, run: %s", a, won, places[won.source], unset(won))
		case a.source == SourceStatic:
		case known && strings.HasPrefix(a.name, "listener.name."):
			if reason := merged.whyUnused(a.name, encrypted); reason != "" {
				warn(a, "%.200s has no effect: %s", a.name, reason)
			}
		case !known && atStart && unknown < maxUnknownNames:
			unknown++
			warn(a, "unknown key %.200s%s; to remove it, run: %s", a.name, nearestHint(a.name), unset(a))
		}
	}
	return warnings
}

func nearestHint(name string) string {
	if best := NearestBrokerKey(name); best != "" {
		return " (did you mean " + best + "?)"
	}
	return ""
}

// assignments lists the dynamic values, and with static also those of the user that apply without them.
func (l *Layers) assignments(static bool) (all []assignment) {
	add := func(values map[string]string, source Source) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			all = append(all, assignment{name: name, value: values[name], source: source})
		}
	}
	add(l.broker, SourceDynamicBroker)
	add(l.clusterDefault, SourceDynamicDefault)

	if !static {
		return all
	}

	for _, a := range l.static.chosen {
		if l.static.origin[a.name] == a.layer {
			a.value = l.static.values[a.name] // A config provider may have supplied it.
		}
		all = append(all, a)
	}
	return all
}

var sourceNames = map[Source]string{
	SourceDynamicBroker: "broker", SourceDynamicDefault: "cluster", SourceStatic: "static", SourceDefault: "default",
}

// limitOrigin names the setting from which a topic's numeric key has its value, as in "log.retention.hours=168 (default)".
func (l *Layers) limitOrigin(name string, overrides map[string]string) string {
	if value, set := overrides[name]; set {
		return name + "=" + value + " (topic)"
	}

	k, _ := TopicKey(name)
	won := l.winner(k.Aliases[0].Name)
	return won.name + "=" + won.value + " (" + sourceNames[won.source] + ")"
}
