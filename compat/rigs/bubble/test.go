package bubble

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/process"
	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// Test runs body in a bubble, in parallel with other tests. The code of t's test before the call runs twice.
// Where isolate.Test uses real time, brokers and commands run on the binary.
func Test(t *testing.T, body func(t *testing.T)) {
	t.Helper()
	isolate.Test(t, func(t *testing.T) {
		if isolate.Virtual() {
			current = newWorld()
			process.Install(current)
			t.Cleanup(current.close)
		}
		body(t)
	})
}
