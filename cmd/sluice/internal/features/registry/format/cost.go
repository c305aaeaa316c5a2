package format

import (
	"regexp"
	"strings"
)

// The memory that parsing takes for each part of a text. The registry's FuzzCost compares the estimates with what is allocated.
const (
	textByteCost     = 32
	protobufByteCost = 256
	jsonValueCost    = 400
	// objectCost allows for a subschema or a named type with the longest path or name.
	objectCost = 8 << 10
	// patternCost is the most that the regular expressions of a schema take. Only repeat counts come near it.
	patternCost = 64 * maxPatternSize
)

var repeatCount = regexp.MustCompile(`\{(\d*,)?\d\d\d`)

// ParseCost estimates the memory that Parse needs, in bytes.
func ParseCost(t Type, text string, references []Reference) int {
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
	for _, r := range references {
		cost += ParseCost(t, r.Text, nil)
	}
	return cost
}

// CheckCost estimates the memory that Check needs for two schemas with these results of ParseCost. It keeps a verdict
// for each pair of types.
func CheckCost(a, b int) int {
	const verdictBytes, maxVerdicts = 160, maxCheckSteps / 5
	return verdictBytes * int(min(int64(a/objectCost)*int64(b/objectCost), maxVerdicts))
}
