package isolate

import (
	"os"
	"testing"
)

// SkipUnlessRequired skips a test for which this machine lacks a program or a privilege. If SLUICE_NO_SKIP is set, as
// it is in CI, the test fails instead.
func SkipUnlessRequired(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("SLUICE_NO_SKIP") != "" {
		t.Fatalf("SLUICE_NO_SKIP is set, but this test cannot run: "+format, args...)
	}
	t.Skipf(format, args...)
}
