package browse

import (
	"maps"
	"testing"
)

func FuzzCursor(f *testing.F) {
	for _, seed := range []string{"", "0-12.1-40", "0--1", "1-2.", "2147483648-0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := ParseCursor(text)
		if again, againErr := ParseCursor(c.String()); err == nil && (againErr != nil || !maps.Equal(c, again)) {
			t.Errorf("%q is %v, and then %v (%v)", text, c, again, againErr)
		}
	})
}
