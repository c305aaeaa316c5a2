package config

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// ReadLayer parses a broker's properties file, and notes the settings that Kafka would read differently.
func ReadLayer(name string, r io.Reader) (Layer, error) {
	text, err := textfile.Read(r, MaxPropertiesBytes)
	if err != nil {
		return Layer{}, err
	}
	layer, err := parseDecoded(asUTF8(text))
	if err != nil {
		return Layer{}, err
	}
	layer.Name = name
	kafka, _ := parseDecoded(latin1(text)) // If Kafka cannot parse the file, it reads every setting differently.
	for _, key := range slices.Sorted(maps.Keys(layer.Values)) {
		if value, ok := kafka.Values[key]; !ok || value != layer.Values[key] {
			layer.notLatin1 = append(layer.notLatin1, key)
		}
	}
	return layer, nil
}

// EncodingWarnings names the settings of a layer from ReadLayer that Kafka would read differently. It quotes no value.
func (l Layer) EncodingWarnings() []Warning {
	var warnings []Warning
	for _, key := range l.notLatin1 {
		text := fmt.Sprintf("%s: %s has non-ASCII characters, which Sluice reads as UTF-8 and Kafka as Latin-1; Java clients "+
			`read their files as Kafka does, so a password may not match: write the characters as \uXXXX in every file`, l.Name, key)
		warnings = append(warnings, Warning{Key: key, Text: text})
	}
	return warnings
}
