package wording

import (
	"fmt"
)

// maxCompared bounds the length of a name, because a comparison takes quadratic time.
const maxCompared = 128

// Suggest returns the end of a message about an unknown name, or "" if no known name is similar.
func Suggest(name string, known []string) string {
	if best := Nearest(name, known); best != "" {
		return fmt.Sprintf("; did you mean %q?", best)
	}
	return ""
}

// Nearest returns the known name with the smallest edit distance, or "" if none is similar.
func Nearest(name string, known []string) string {
	if len(name) > maxCompared {
		return ""
	}
	best, least := "", min(max(len(name)/3, 1)+1, len(name))
	for _, k := range known {
		if max(len(name)-len(k), len(k)-len(name)) >= least {
			continue
		}
		if d := edits(name, k); d < least {
			best, least = k, d
		}
	}
	return best
}

// edits counts the insertions, deletions, replacements and transpositions of bytes that turn a into b.
func edits(a, b string) int {
	var before []int
	last := make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range len(a) {
		row := make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			row[j+1] = min(row[j]+1, last[j+1]+1, last[j]+cost)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				row[j+1] = min(row[j+1], before[j-1]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}
