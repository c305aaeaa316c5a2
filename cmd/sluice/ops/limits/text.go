package limits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
	"github.com/sluicelog/sluice/controller/limit"
)

// WithUnits is the inverse of Parse.
func WithUnits(key, text string) string {
	parts, separator := split(text)
	for i := range parts {
		parts[i] = settings.Topic("").ForForm(key, parts[i])
	}
	return strings.Join(parts, separator)
}

// Pairs returns the values of a limit as KEY=VALUE.
func Pairs(values map[string]string) (pairs []string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, key+"="+WithUnits(key, values[key]))
	}
	return pairs
}

// Text returns the values of a limit on one line.
func Text(values map[string]string) string { return cmp.Or(strings.Join(Pairs(values), " "), "none") }

// PrefixText makes the empty prefix visible. No prefix has brackets.
func PrefixText(prefix string) string { return cmp.Or(prefix, "(cluster)") }

// TopicText returns what breaks the rule.
func TopicText(b limit.Breach) string { return cmp.Or(b.Topic, "(total)") }

// PartitionsText returns the partitions against their limit.
func (r Row) PartitionsText() string {
	if most := r.Values[limit.PartitionsKey]; most != "" {
		return fmt.Sprintf("%d/%s", r.Partitions, most)
	}
	return strconv.Itoa(r.Partitions)
}

// BytesText returns one of the row's sizes.
func (r Row) BytesText(bytes int64) string {
	if !r.Complete {
		return "at least " + wording.Bytes(bytes)
	}
	return wording.Bytes(bytes)
}
