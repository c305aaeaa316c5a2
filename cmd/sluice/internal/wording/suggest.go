package wording

import (
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto/spelling"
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
		if d := spelling.Edits(name, k); d < least {
			best, least = k, d
		}
	}
	return best
}
