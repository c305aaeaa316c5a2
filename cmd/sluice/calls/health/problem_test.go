package health

import (
	"fmt"
	"testing"
)

func TestProblemsAreMergedAndShortened(t *testing.T) {
	all := []Problem{{Kind: "a", Severity: Warning, Text: "last"}}
	for i := range 30 {
		all = append(all, Problem{Kind: "b", Severity: Error, Text: "one\n\x1b", Topics: []string{fmt.Sprint("t/", 14-i/2)}},
			Problem{Kind: "c", Severity: Error, Group: fmt.Sprint(i)})
	}
	got := Shorten(Merge(all))
	if len(got) != maxPerKind+3 {
		t.Fatalf("got %v", got)
	}
	for i, want := range map[int]string{
		0: `one\n\x1b: t/0, t/1, t/2, t/3, t/4 and 10 more`, maxPerKind + 1: "there are 10 more problems of kind c", maxPerKind + 2: "last",
	} {
		if got[i].String() != want {
			t.Errorf("problem %d is %q, want %q", i, got[i], want)
		}
	}
}
