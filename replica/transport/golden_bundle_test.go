package transport

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestGoldenBundles pins how appends are joined and split, and their encoding in a bundle.
func TestGoldenBundles(t *testing.T) {
	var got strings.Builder
	dump := func(name string, messages ...Message) {
		var b Bundle
		for _, m := range messages {
			b.Add(m)
		}
		encoded, dropped := b.Append(nil)
		fmt.Fprintf(&got, "%s: size %d, %d dropped, %x\n", name, b.Size(), len(dropped), encoded)
	}

	dump("joined", appendAfter(0, 1), appendAfter(1, 7), appendAfter(0, 2), appendAfter(0, 4))
	dump("split", Split(appendMessage(group(1), 41, 70, 0, 80, 90), 160)...)

	want, err := os.ReadFile("testdata/level13/bundles.txt")
	if err != nil || got.String() != string(want) {
		t.Errorf("bundles have changed, which needs a new feature level (docs/contributing/format-changes.md): %v\n%s", err, &got)
	}
}
