package cluster

import (
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
)

// SkipUnlessRequired is isolate.SkipUnlessRequired.
func SkipUnlessRequired(t testing.TB, format string, args ...any) {
	t.Helper()
	isolate.SkipUnlessRequired(t, format, args...)
}
