package limit

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
)

const (
	// RangeSeparator stands between the ends of a range. Either end may be missing.
	RangeSeparator = ".."
	// Any lifts the bound that a shorter prefix has for a setting.
	Any = "any"

	maxBoundBytes = 1024
)

// Canonical checks the value of a limit's key, and returns the spelling that is stored. The value for a topic setting is
// a range, a list of the allowed values, or Any.
func Canonical(key, text string) (string, error) {
	text = strings.TrimSpace(text)
	switch key {
	case PartitionsKey:
		return canonicalCount(key, text, 0, math.MaxInt32)
	case ReplicasKey:
		return canonicalCount(key, text, 1, math.MaxInt16)
	}

	setting, known := config.TopicKey(key)
	switch {
	case !known || setting.Hidden:
		return "", invalidf("A limit cannot have the key %.80q: give %s, %s or a topic setting.", key, PartitionsKey, ReplicasKey)
	case len(text) > maxBoundBytes:
		return "", invalidf("The limit of %s has %d bytes; the maximum is %d.", key, len(text), maxBoundBytes)
	case text == Any:
		return text, nil
	case strings.Contains(text, RangeSeparator):
		return canonicalRange(setting, text)
	}
	return canonicalValues(key, text)
}

func invalidf(format string, args ...any) error {
	return kafkaproto.Faultf(kerr.InvalidConfig, format, args...)
}

func canonicalCount(key, text string, least, most int) (string, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return "", invalidf("Invalid value %.40q for %s: give a whole number from %d to %d.", text, key, least, most)
	}
	return strconv.Itoa(n), nil
}

func canonicalRange(setting *config.Key, text string) (string, error) {
	if !slices.Contains([]config.Type{config.Short, config.Int, config.Long, config.Double}, setting.Type) {
		return "", invalidf("%s is not a number, so its limit must list the allowed values.", setting.Name)
	}

	ends := strings.SplitN(text, RangeSeparator, 2)
	for i, end := range ends {
		if ends[i] = strings.TrimSpace(end); ends[i] == "" {
			continue
		}
		var err error
		if ends[i], err = config.CanonicalTopic(setting.Name, ends[i]); err != nil {
			return "", err
		}
	}

	text = strings.Join(ends, RangeSeparator)
	if b := parseBound(setting.Name, text); b.low > b.high {
		return "", invalidf("The range %s of %s is empty: its lower end comes first.", text, setting.Name)
	}
	if text == RangeSeparator {
		return Any, nil
	}
	return text, nil
}

func canonicalValues(key, text string) (string, error) {
	var values []string
	for value := range strings.SplitSeq(text, ",") {
		if value = strings.TrimSpace(value); value == "" {
			return "", invalidf("The limit of %s has an empty value: give a range, the allowed values, or %s.", key, Any)
		}
		canonical, err := config.CanonicalTopic(key, value)
		if err != nil {
			return "", err
		}
		values = append(values, canonical)
	}

	slices.Sort(values)
	return strings.Join(slices.Compact(values), ","), nil
}

// bound is the values that one setting may have: those of a list, or else those of a range.
type bound struct {
	allowed   []string
	low, high float64
}

// parseBound takes a canonical text. It cannot fail, so that a later release opens whatever an earlier one has stored.
func parseBound(key, text string) bound {
	b := bound{low: math.Inf(-1), high: math.Inf(1)}
	low, high, isRange := strings.Cut(text, RangeSeparator)
	if !isRange && text != Any {
		b.allowed = strings.Split(text, ",")
	}
	if isRange && low != "" {
		b.low = number(key, low)
	}
	if high != "" {
		b.high = number(key, high)
	}
	return b
}

// number returns the place of a value in a range. A negative retention is endless.
func number(key, text string) float64 {
	n, _ := strconv.ParseFloat(text, 64) // Only a numeric setting has a range.
	if n < 0 && isRetention(key) {
		return math.Inf(1)
	}
	return n
}

// admits accepts a list, such as a cleanup.policy, if each of its items is allowed. An empty policy is one of its own.
func (b bound) admits(key, value string) bool {
	if b.allowed == nil {
		n := number(key, value)
		return b.low <= n && n <= b.high
	}

	if value == "" {
		return key != "cleanup.policy"
	}

	items := strings.Split(value, ",")
	return !slices.ContainsFunc(items, func(item string) bool { return !slices.Contains(b.allowed, item) })
}

// approaches reports whether a value that the bound does not admit is no further from it than the previous one.
func (b bound) approaches(key, previous, value string) bool {
	if b.allowed != nil {
		return value == previous
	}

	from, to := number(key, previous), number(key, value)
	if to > b.high {
		return to <= from
	}
	return to >= from
}
