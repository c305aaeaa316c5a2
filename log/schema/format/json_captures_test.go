package format

import (
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"strings"
	"testing"
)

func TestManyCapturesAreRemoved(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	groups := []string{`(a?)`, `(a|b)?`, `(ab|)`, `((a)|(b))*`, `(?P<n>b{2}){0,2}`, `((?i)A)?`, `([^a]|^)`, `()`, `(a*?)+`, `(b$|)`}

	for range 200 {
		pattern := "^"
		for range 17 {
			pattern += groups[random.IntN(len(groups))]
		}
		pattern += "$"
		tree, err := syntax.Parse(pattern, syntax.Perl)
		if err != nil {
			t.Fatal(err)
		}

		original := regexp.MustCompile(pattern)
		stripped := regexp.MustCompile(withFewCaptures(pattern, tree))
		if stripped.NumSubexp() != 0 {
			t.Fatalf("%s still has captures: %s", pattern, stripped)
		}

		for range 20 {
			var text strings.Builder
			for range random.IntN(12) {
				text.WriteByte("aabbA\n"[random.IntN(6)])
			}
			if original.MatchString(text.String()) != stripped.MatchString(text.String()) {
				t.Fatalf("%s and %s disagree on %q", pattern, stripped, text.String())
			}
		}
	}
}
