package startup

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
)

// javaEscape matches the escapes that people write for a properties file.
var javaEscape = regexp.MustCompile(`\\[\\nu=:]`)

// translateEscapes reads a variable as Java does once the apache or Confluent image has written it into a properties file.
// It does so only for a value that cannot work as it is, because a password or a rule may rely on its backslashes.
func (r *reading) translateEscapes(env config.Layer) {
	for _, key := range slices.Sorted(maps.Keys(env.Values)) {
		value := env.Values[key]
		k, known := config.BrokerKey(key)
		if !known || k.Ours || k.Inert || !strings.Contains(value, `\`) {
			continue
		}

		plain, continued, err := unescapeProperty(value)
		switch {
		case err == nil && (continued || needsUnescaping(k, value)):
			r.set(env, key, plain)
		case r.in.image.present && javaEscape.MatchString(value):
			r.warnf(key, "%s has backslashes, which Sluice keeps and the apache and Confluent images read as escapes; "+
				"if they are escapes, write the value without them", r.asVariable(key))
		}
	}
}

func needsUnescaping(k *config.Key, value string) bool {
	if k.Name == "sasl.jaas.config" { // YAML may have folded the continued lines into one.
		_, err := authn.ParseJAASEntry(value)
		return err != nil
	}
	return strings.HasPrefix(k.Name, "ssl.") && strings.HasPrefix(strings.TrimSpace(value), "-----BEGIN ")
}

// unescapeProperty joins continued lines and resolves escapes. Unlike Java, it keeps the other lines.
func unescapeProperty(value string) (plain string, continued bool, err error) {
	text := "value="
	for line := range strings.Lines(value) {
		bare := strings.TrimRight(line, "\r\n")
		backslashes := len(bare) - len(strings.TrimRight(bare, `\`))

		switch {
		case bare == line:
			text += line
		case backslashes%2 == 1:
			continued = true
			text += line
		default:
			text += bare + `\n`
		}
	}

	values, err := config.ParseProperties(strings.NewReader(text))
	return values["value"], continued, err
}
