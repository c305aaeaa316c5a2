package startup

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/controller/config"
)

// This file reports the inputs that lose to others before they become layers. config.NewStatic reports the layers.

// environmentWins matches the winner in a warning of config.NewStatic.
var environmentWins = regexp.MustCompile(` is overridden by ([^ =]+)(=\S+)? from ` + Environment)

// variableSynonyms pairs the variables that config.FromEnv turns into one key.
var variableSynonyms = [][2]string{
	{"CLUSTER_ID", "KAFKA_SLUICE_CLUSTER_ID"},
	{"KAFKA_CREATE_TOPICS", "KAFKA_SLUICE_CREATE_TOPICS"},
	{"KAFKA_CREATE_TOPICS_SEPARATOR", "KAFKA_SLUICE_CREATE_TOPICS_SEPARATOR"},
	{"KAFKA_OPTS", "KAFKA_SLUICE_SASL_JAAS_FILE"},
}

// overriddenVariable returns the warning for a variable that would have set key.
func overriddenVariable(key, loser, winner string) config.Warning {
	text := fmt.Sprintf("%s: %s is overridden by %s; remove one of them", Environment, loser, winner)
	return config.Warning{Key: key, Text: text, Ignored: true}
}

func (r *reading) overridden(key, loser, winner string) {
	r.warnings = append(r.warnings, overriddenVariable(key, loser, winner))
}

// nameVariables replaces the keys that the environment has set with its variables, in a warning about an overridden value.
func (r *reading) nameVariables(w config.Warning) string {
	text := w.Text
	if m := environmentWins.FindStringSubmatch(text); m != nil {
		text = strings.Replace(text, " by "+m[1], " by "+r.asVariable(m[1]), 1)
	}
	if rest, ok := strings.CutPrefix(text, Environment+": "+w.Key); ok {
		text = Environment + ": " + r.asVariable(w.Key) + rest
	}
	return text
}

// synonymWarnings reports each variable that loses to its synonym.
func (in Input) synonymWarnings() (warnings []config.Warning) {
	env := in.environment()
	for _, pair := range variableSynonyms {
		for i, name := range pair {
			for key, value := range config.FromEnv([]string{name + "=" + in.Getenv(name)}) {
				if value != "" && in.Getenv(pair[1-i]) != "" && value != env[key] {
					warnings = append(warnings, overriddenVariable(key, "the "+key+" of "+name, pair[1-i]))
				}
			}
		}
	}
	return warnings
}

// environment returns the keys of the variables before any translation.
func (in Input) environment() map[string]string {
	if i := slices.IndexFunc(in.Layers, func(l config.Layer) bool { return l.Name == Environment }); i >= 0 {
		return in.Layers[i].Values
	}
	return nil
}

// directoryWarnings reports a configured data directory that loses to that of the command.
func (in Input) directoryWarnings(s *config.Static) []config.Warning {
	_, layer, _ := s.Lookup("log.dirs")
	_, singular, _ := s.Lookup("log.dir")
	layer = cmp.Or(layer, singular)

	configured, _ := filepath.Abs(s.Get("log.dirs")) // Without a working directory, the two count as equal.
	used, _ := filepath.Abs(in.Dir)
	if in.Dir == "" || layer == "" || configured == used {
		return nil
	}

	text := layer + ": log.dirs is overridden by the command's data directory; remove the setting"
	return []config.Warning{{Key: "log.dirs", Text: text, Ignored: true}}
}

// unreadFiles reports the files of Kafka's images that have other settings than the file that is read.
func (in Input) unreadFiles() (warnings []config.Warning) {
	for _, layer := range in.unreadLayers() {
		read := in.Layers[slices.IndexFunc(in.Layers, isOwnFile)]
		text := fmt.Sprintf("%s is not read, because %s has settings; keep them in one file", layer.Name, read.Name)
		warnings = append(warnings, config.Warning{Text: text, Ignored: true})
	}
	return warnings
}

func (in Input) unreadLayers() (layers []config.Layer) {
	if !in.image.standsIn || !slices.ContainsFunc(in.Layers, isOwnFile) {
		return nil
	}

	for _, name := range kafkaFiles {
		layer, _ := readLayer(in.Root + name) // An unreadable file that nobody needs is no problem.
		isRead := func(l config.Layer) bool { return maps.Equal(l.Values, layer.Values) }
		if len(layer.Values) > 0 && !slices.ContainsFunc(in.Layers, isRead) {
			layers = append(layers, layer)
		}
	}
	return layers
}

// reportLeftovers names the KAFKA_CFG_ variables that apply here, although the image for which the configuration seems to be
// written ignores them. It runs before they are translated. Those that override another value have their own warning.
func (r *reading) reportLeftovers(env config.Layer) {
	var prefixed []string
	plain := 0
	for _, name := range slices.Sorted(maps.Keys(env.Values)) {
		key, isPrefixed := strings.CutPrefix(name, "cfg.")
		switch k, known := config.BrokerKey(key); {
		case !known || k.Ours || k.Inert:
		case isPrefixed:
			prefixed = append(prefixed, key)
		default:
			plain++
		}
	}

	var ignoredBy string
	switch {
	case slices.ContainsFunc(r.layers, func(l config.Layer) bool { return l.Name == r.in.Root+bitnamiMountedFile }):
		ignoredBy = "Bitnami's image ignores it beside " + bitnamiMountedFile
	case plain > len(prefixed):
		ignoredBy = "the apache and Confluent images, whose form most variables have, ignore it"
	default:
		return
	}

	for _, key := range prefixed {
		if r.source(key).Name == "" {
			text := fmt.Sprintf("%s: %s applies here, although %s; remove it, or confirm it as %s", Environment, variable("cfg."+key), ignoredBy, variable(key))
			r.warnings = append(r.warnings, config.Warning{Key: key, Text: text, Ignored: true})
		}
	}
}
