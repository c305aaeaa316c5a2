package uses

import (
	"regexp"
	"strings"

	"github.com/sluicelog/sluice/controller/acl"
)

const (
	separators = "-_.:/"
	digits     = "0123456789"
	hexDigits  = digits + "abcdefABCDEF"

	leastRandomDigits = 5
	leastHashDigits   = 16
)

var (
	// toolGroup matches the groups of Kafka's tools, whose random numbers can be short.
	toolGroup = regexp.MustCompile(`^((?:console|perf)-consumer-)\d+$`)
	// counters matches the numbers with which Flink and Spring end a transactional id, as in orders-sink-0-17 or tx3.
	counters = regexp.MustCompile(`^(.*?[-_.:/])(?:\d+[-_.:/]?)+$|^(.*?)\d+$`)
)

// RandomStem returns the start of a text before a UUID, a hash, a time or a long random number that begins the text or
// follows a separator. The result is false if there is none.
func RandomStem(text string) (string, bool) {
	for at := 0; at < len(text); {
		if beginsRandomly(text[at:]) {
			return text[:at], true
		}

		next := strings.IndexAny(text[at:], separators)
		if next < 0 {
			break
		}
		at += next + 1
	}
	return "", false
}

func beginsRandomly(text string) bool {
	return leading(text, digits) >= leastRandomDigits || leading(text, hexDigits) >= leastHashDigits || beginsWithUUID(text)
}

func beginsWithUUID(text string) bool {
	for _, length := range [...]int{8, 4, 4, 4} {
		if leading(text, hexDigits) != length || !strings.HasPrefix(text[length:], "-") {
			return false
		}
		text = text[length+1:]
	}
	return leading(text, hexDigits) >= 12
}

// leading counts the bytes at the start of a text that are in a set.
func leading(text, set string) int { return len(text) - len(strings.TrimLeft(text, set)) }

// Stem returns the part of a generated name that the client's next names will share, which may be empty. The result is
// false unless the resource is a group or a transactional id whose name looks generated.
func Stem(r acl.Resource) (string, bool) {
	if r.Type != acl.TypeGroup && r.Type != acl.TypeTransactionalID {
		return "", false
	}

	stem, random := RandomStem(r.Name)
	if !random {
		stem = r.Name
	}

	numbered := counters
	if r.Type == acl.TypeGroup {
		numbered = toolGroup
	}
	if parts := numbered.FindStringSubmatch(stem); parts != nil {
		return strings.Join(parts[1:], ""), true
	}
	if !random {
		return "", false
	}
	return stem, true
}
