package startup

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/sluicelog/sluice/controller/config"
)

// encodingWarnings names the settings that Kafka would read differently. Kafka's image writes the variables to a properties
// file as UTF-8, which the broker then reads as Latin-1.
func encodingWarnings(layer config.Layer) []config.Warning {
	if layer.Name != Environment {
		return layer.EncodingWarnings()
	}
	var warnings []config.Warning
	for _, name := range slices.Sorted(maps.Keys(layer.Values)) {
		key, known := config.BrokerKey(name)
		if known && !key.Ours && strings.ContainsFunc(layer.Values[name], func(r rune) bool { return r > unicode.MaxASCII }) {
			warnings = append(warnings, config.Warning{Key: name, Text: Environment + ": " + name + " has non-ASCII characters, which " +
				"Sluice reads as UTF-8 and Kafka's image as Latin-1, so a Java client's password may not match: " +
				`write the characters as \uXXXX in the client's file`})
		}
	}
	return warnings
}
