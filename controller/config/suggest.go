package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/spelling"
)

// maxComparedName bounds a name for which a key is suggested.
const maxComparedName = 200

// NearestBrokerKey returns the broker key that an unknown name most likely stands for, or "".
func NearestBrokerKey(name string) string {
	if len(name) > maxComparedName {
		return ""
	}
	if k, ok := TopicKey(name); ok && len(k.Aliases) > 0 {
		return k.Aliases[0].Name
	}
	return cmp.Or(nearestOfListener(name), nearestIn(name, brokerKeys))
}

// nearestOfListener compares the part of a name after its listener's prefix, and returns the whole corrected name or "".
func nearestOfListener(name string) string {
	rest, prefixed := strings.CutPrefix(name, "listener.name.")
	listener, base, ok := strings.Cut(rest, ".")
	if !prefixed || !ok {
		return ""
	}

	prefix := listenerPrefix(listener)
	if mechanism, behind, ok := strings.Cut(base, "."); ok && slices.Contains(mechanismPrefixes, mechanism) {
		prefix += mechanism + "."
		base = behind
	}

	for _, family := range []string{"ssl.", "sasl."} { // A listener named SSL makes the key's own first word look like a repetition.
		if _, known := find(brokerKeys, family+base); known {
			return prefix + family + base
		}
	}
	if best := nearestIn(base, brokerKeys); best != "" {
		return prefix + best
	}
	return ""
}

// nearest gives the known broker or topic key that is closest to name in spelling; "" when none is
// close.
func nearest(name string) string { return nearestIn(name, brokerKeys, topicKeys) }

func nearestIn(name string, tables ...[]Key) string {
	best, bestDistance := "", 1+len(name)/4
	for _, table := range tables {
		for i := range table {
			k := &table[i]
			if k.Hidden {
				continue
			}
			if d := distance(name, k.Name, bestDistance); d <= bestDistance &&
				(best == "" || d < bestDistance) {
				best, bestDistance = k.Name, d
			}
		}
	}
	return best
}

// distance compares two keys. Above limit it may give any number above limit.
func distance(a, b string, limit int) int {
	a, b = fold(a), fold(b)
	if len(a)-len(b) > limit || len(b)-len(a) > limit {
		return limit + 1
	}
	return spelling.Edits(a, b)
}

// fold makes the ways of writing a key alike: case, and '_' or '-' for '.'.
func fold(s string) string {
	return strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(s))
}
