package format

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
)

// The memory that compiling takes for each part of a pattern.
const (
	instructionCost = 256
	// unicodeClassCost is that of \p or \P, which the parser expands to some 700 ranges before any limit applies.
	// It grows with each version of Unicode, and is highest in an alternation.
	unicodeClassCost = 96 << 10
	// onePassCost is that of an anchored pattern within maxOnePassWork.
	onePassCost = 128 << 10
)

// maxOnePassWork limits the square of a pattern's size times its runes. RE2 tries to build a faster matcher for an anchored
// pattern, and allocates about that many bytes for it: 700 MB for 400 optional letters. A UUID's pattern is within the limit.
const maxOnePassWork = 1 << 18

// compileRE2 compiles a pattern with the results of patternSize.
func compileRE2(pattern string, size, runes int) (*regexp.Regexp, error) {
	if float64(size)*float64(size)*float64(runes) > maxOnePassWork {
		// The empty group matches the same texts, but hides the anchor. It can exceed RE2's limit on nesting.
		if re, err := regexp.Compile("()" + pattern); err == nil {
			return re, nil
		}
	}
	return regexp.Compile(pattern)
}

// patternsCost estimates the memory for the patterns of a JSON schema. It does not parse them, which is the costly part.
func patternsCost(text string) (cost int) {
	if !strings.Contains(text, "pattern") && !strings.Contains(text, `\u`) { // An escape can hide the keyword.
		return 0
	}
	r := documentReader(text)
	if !json.Valid(r) {
		return 0
	}

	instructions := 0
	seen := make(map[string]bool)
	r.visitPatterns("", func(pattern string) {
		if seen[pattern] {
			return
		}
		seen[pattern] = true

		// A repeat count that exceeds the limit is not expanded, but the text is parsed in any case.
		instructions = min(instructions+maxInstructions(pattern), maxPatternSize)
		cost += instructionCost * len(pattern)
		cost += unicodeClassCost * (strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`))
		if strings.Contains(pattern, "^") || strings.Contains(pattern, `\A`) {
			cost += onePassCost
		}
	})
	return cost + instructionCost*instructions
}

// visitPatterns consumes the value of a member, and visits every string in it that may be a pattern.
func (r *documentReader) visitPatterns(member string, visit func(string)) {
	r.more()
	switch (*r)[0] {
	case '{':
		for r.take(1); r.more(); {
			name := r.string()
			if member == "patternProperties" {
				visit(name)
			}
			r.visitPatterns(name, visit)
		}
	case '[':
		for r.take(1); r.more(); {
			r.visitPatterns("", visit)
		}
	case '"':
		if text := r.string(); member == "pattern" {
			visit(text)
		}
	default:
		r.take(literalBytes(*r))
	}
}

// repetition matches a repeat count, with the end of a group before it. RE2 allows flags or an empty quote in between.
var repetition = regexp.MustCompile(`(\)|\\E)?\{(?:\d+,)?(\d+),?\}`)

// maxInstructions bounds the size of a pattern, as if each repeated group enclosed all of it.
func maxInstructions(pattern string) int {
	const maxRepeat = 1000 // RE2's limit, also for the product of nested counts
	size := len(pattern)
	factor := 1
	for _, match := range repetition.FindAllStringSubmatch(pattern, -1) {
		count, _ := strconv.Atoi(match[2]) // An overflow gives the largest int.
		count = min(max(count, 1), maxRepeat)
		if match[1] == "" {
			size += count
		} else {
			factor = min(factor*count, maxRepeat)
		}
	}
	return min(size, maxPatternSize) * factor
}
