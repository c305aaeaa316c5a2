package format

import (
	"regexp"
	"strings"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// The memory that parsing takes for each part of a text. The registry's FuzzCost compares the estimates with what is allocated.
const (
	textByteCost     = 32
	protobufByteCost = 256
	jsonValueCost    = 400
	// objectCost allows for a subschema or a named type with the longest path or name.
	objectCost = 8 << 10
	// patternCost is the most that the compiled regular expressions of a schema retain. Only repeat counts come near it.
	patternCost = 64 * maxPatternSize
)

var repeatCount = regexp.MustCompile(`\{(\d*,)?\d\d\d`)

// ParseCost estimates the memory that Parse needs, in bytes.
func ParseCost(t Type, text string, references []Reference) int {
	cost := textCost(t, text)
	for _, r := range references {
		cost += textCost(t, r.Text)
	}
	if t != JSON {
		return cost
	}

	patterns := patternsCost(text)
	for _, r := range references {
		patterns += patternsCost(r.Text)
	}
	// A reservation counts as no more than MaxDecoded, and a broker rejects a schema whose cost is far above that.
	// Patterns stop there, so that they make no stored schema unreadable.
	return max(cost, min(cost+patterns, memory.MaxDecoded()))
}

func textCost(t Type, text string) int {
	cost := 64 << 10
	switch t {
	case Protobuf:
		cost += protobufByteCost * len(text)
	case JSON:
		if repeatCount.MatchString(text) {
			cost += patternCost
		}
		fallthrough
	default:
		objects := min(strings.Count(text, "{"), 2*maxSubschemas) // More are only values.
		cost += textByteCost*len(text) + jsonValueCost*(strings.Count(text, ",")+strings.Count(text, "[")) + objectCost*objects
	}
	return cost
}

// CheckCost estimates the memory that Check needs for two schemas with these results of ParseCost. It keeps a verdict
// for each pair of types.
func CheckCost(a, b int) int {
	const verdictBytes, maxVerdicts = 160, maxCheckSteps / 5
	return verdictBytes * int(min(int64(a/objectCost)*int64(b/objectCost), maxVerdicts))
}
