//go:build !race

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestInitializationStaysSmall bounds what every command pays before main. Use sync.OnceValue for a large table, or for a
// regular expression with a counted repetition. The bounds are those of an ordinary build: the race detector adds allocations.
func TestInitializationStaysSmall(t *testing.T) {
	const (
		maxOwnBytes = 1_200_000
		maxBytes    = 5_500_000
	)

	self := exec.Command(os.Args[0], "-test.run=^$")
	self.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := self.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, trace)
	}

	var own, all int
	for line := range strings.Lines(string(trace)) {
		var name string
		var ms float64
		var bytes int
		if _, err := fmt.Sscanf(line, "init %s @%f ms, %f ms clock, %d bytes", &name, &ms, &ms, &bytes); err != nil {
			continue
		}
		all += bytes
		if strings.HasPrefix(name, "github.com/sluicelog/") {
			own += bytes
		}
	}

	t.Logf("initializers allocate %d bytes, and those of this module %d", all, own)
	if own == 0 || own > maxOwnBytes || all > maxBytes {
		t.Errorf("want at most %d and %d bytes:\n%s", maxBytes, maxOwnBytes, trace)
	}
}
