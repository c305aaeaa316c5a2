package limits

import (
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/limit"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Parse reads the value of a limit's key. The numbers in it may have units, as in ..30d.
func Parse(key, text string) (string, error) { return parse(key, text, settings.Topic("").WithoutUnit) }

// ParseForm is Parse for a form, in which a duration or a size needs its unit.
func ParseForm(key, text string) (string, error) {
	return parse(key, text, settings.Topic("").RequireUnit)
}

func parse(key, text string, number func(key, text string) (string, error)) (string, error) {
	parts, separator := split(text)
	for i := range parts {
		var err error
		if parts[i], err = number(key, parts[i]); err != nil {
			return "", err
		}
	}

	canonical, err := limit.Canonical(key, strings.Join(parts, separator))
	if err != nil {
		return "", ops.Errorf(ops.Invalid, "%s", strings.TrimSuffix(*kafkaproto.Message(err), "."))
	}
	return canonical, nil
}

func split(text string) (parts []string, separator string) {
	separator = ","
	if strings.Contains(text, limit.RangeSeparator) {
		separator = limit.RangeSeparator
	}
	return strings.Split(text, separator), separator
}

// ParsePairs reads lines or arguments of the form KEY=VALUE with Parse or ParseForm.
func ParsePairs(pairs []string, parse func(key, text string) (string, error)) (map[string]string, error) {
	values := make(map[string]string)
	for _, pair := range pairs {
		key, text, found := strings.Cut(pair, "=")
		key = strings.TrimSpace(key)
		switch {
		case key == "" && !found:
			continue
		case !found:
			return nil, ops.Errorf(ops.Invalid, "%.80q is not KEY=VALUE", pair)
		case values[key] != "":
			return nil, ops.Errorf(ops.Invalid, "%s is given twice", key)
		}

		var err error
		if values[key], err = parse(key, text); err != nil {
			return nil, err
		}
	}
	return values, nil
}
