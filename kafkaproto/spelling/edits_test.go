package spelling

import "testing"

func TestEdits(t *testing.T) {
	for pair, want := range map[[2]string]int{{"kitten", "sitting"}: 3, {"topci", "topic"}: 1, {"", "abc"}: 3, {"same", "same"}: 0} {
		if got := Edits(pair[0], pair[1]); got != want {
			t.Errorf("%q: %d edits, want %d", pair, got, want)
		}
	}
}
