package settings

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

var (
	hasUnit = regexp.MustCompile(`^[-+.]?\d.*\pL$`)
	// millisPerUnit has the last words of the settings that are durations.
	millisPerUnit = map[string]int64{"ms": 1, "seconds": 1000, "minutes": 60_000, "hours": 3_600_000}
	unitSymbols   = map[string]string{"ms": "ms", "seconds": "s", "minutes": "m", "hours": "h"}
)

func lastWord(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

func isRate(name string) bool {
	return strings.HasSuffix(name, ".bytes.per.second") || strings.HasSuffix(name, ".throttled.rate")
}

func isSize(name string) bool {
	return slices.Contains(strings.Split(name, "."), "bytes") || strings.HasSuffix(name, ".buffer.size") || strings.HasSuffix(name, ".receive.size")
}

// WithoutUnit converts a duration, a size or a rate to the number that Kafka's API takes for the setting.
// It returns every other value unchanged, for the broker to validate.
func (r Resource) WithoutUnit(name, value string) (string, error) {
	key, known := r.key(name)
	text := strings.TrimSpace(value)
	if !known || !isNumber(key) || !hasUnit.MatchString(text) {
		return value, nil
	}
	if _, err := key.Parse(value); err == nil { // A double may end in d or f.
		return value, nil
	}

	var n int64
	var err error
	switch {
	case millisPerUnit[lastWord(name)] != 0:
		n, err = parseIn(lastWord(name), text)
	case isRate(name):
		n, err = wording.ParseRate(text)
	case isSize(name):
		n, err = wording.ParseBytes(text)
	default:
		return value, nil
	}

	switch {
	case err != nil:
		return "", ops.Errorf(ops.Invalid, "invalid value %.40q for %s: %w", value, name, err)
	case text[0] == '-':
		return "", ops.Errorf(ops.Invalid, "invalid value %.40q for %s: a negative value cannot have a unit", value, name)
	case key.Type == config.Int && n > math.MaxInt32:
		return "", ops.Errorf(ops.Invalid, "invalid value %.40q for %s: it is %d, and the maximum is %d", value, name, n, math.MaxInt32)
	}
	return strconv.FormatInt(n, 10), nil
}

// RequireUnit is Parse for a form, in which a duration or a size needs its unit. The values 0 and -1 need none.
func (r Resource) RequireUnit(name, value string) (string, error) {
	if example := r.Example(name); example != "" {
		if err := input.RequireUnit(name, value, example); err != nil {
			return "", err
		}
	}
	return r.Parse(name, value)
}

// Example returns a value with a unit for a setting that is a duration, a size or a rate. Otherwise it returns "".
func (r Resource) Example(name string) string {
	switch key, known := r.key(name); {
	case !known || !isNumber(key):
		return ""
	case millisPerUnit[lastWord(name)] != 0:
		return "12h or 7d"
	case isRate(name):
		return "50MB/s"
	case isSize(name):
		return "500MB or 10GiB"
	}
	return ""
}

// ForForm is the inverse of RequireUnit.
func (r Resource) ForForm(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n <= 0 || n == math.MaxInt64 || r.Example(name) == "" {
		return value
	}

	unit := cmp.Or(unitSymbols[lastWord(name)], "B")
	return cmp.Or(WithUnit(name, value), value+unit)
}

func isNumber(key *config.Key) bool {
	return slices.Contains([]config.Type{config.Short, config.Int, config.Long, config.Double}, key.Type)
}

// parseIn parses a duration as a number of a unit of millisPerUnit.
func parseIn(unit, text string) (int64, error) {
	ms, err := units.ParseMillis(text)
	if err != nil {
		return 0, err
	}
	if ms%millisPerUnit[unit] != 0 {
		return 0, fmt.Errorf("expected a whole number of %s", unit)
	}
	return ms / millisPerUnit[unit], nil
}

// WithUnit is the inverse of WithoutUnit: it returns 1d12h for retention.ms=129600000. It returns "" if the value is
// no duration, size or rate, or if a unit would not make it easier to read.
func WithUnit(name, value string) string {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 1000 || n == math.MaxInt64 {
		return ""
	}

	millis := millisPerUnit[lastWord(name)]
	size := wording.ExactBytes(n)
	switch {
	case millis != 0 && n <= math.MaxInt64/millis:
		return wording.ExactMillis(n * millis)
	case strings.HasPrefix(size, value):
		return ""
	case isRate(name):
		return size + "/s"
	case isSize(name):
		return size
	}
	return ""
}
