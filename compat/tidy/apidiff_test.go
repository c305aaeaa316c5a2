package tidy

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestAPIDiffIgnoresOnlyMoves passes lines of apidiff through the filter of compat/apidiff.sh.
func TestAPIDiffIgnoresOnlyMoves(t *testing.T) {
	expand := strings.NewReplacer("OLD", module+"/cmd/sluice/internal", "NEW", module+"/cmd/sluice/internal/features/objects", "MODULE", module)
	for change, ignored := range map[string]bool{
		"changed from *OLD/x.T to *NEW/x.T":                                         true,
		"changed from *OLD/x.T to *MODULE/cmd/sluice/api/internal/x.T":              true,
		"changed from func(OLD/x.T, int) []OLD/y.U to func(NEW/x.T, int) []OLD/y.U": true,
		"changed from *OLD/x.T to *NEW/x.U":                                         false,
		"changed from *OLD/x.T to *NEW/y.T":                                         false,
		"changed from *OLD/x.T to NEW/x.T":                                          false,
		"changed from *OLD/x.T to *OLD/x.T":                                         false,
		"changed from func(OLD/x.T, int) to func(NEW/x.T, int64)":                   false,
		"changed from MODULE/log/x.T to NEW/x.T":                                    false,
		"changed from MODULE/log/x.T to MODULE/txn/x.T":                             false,
		"changed from int to string":                                                false,
		"removed":                                                                   false,
	} {
		line := "- ./cmd/sluice/api.Broker.Field: " + expand.Replace(change) + "\n"
		filter := exec.Command("bash", filepath.Join(root, "compat/apidiff.sh"), "--filter")
		filter.Stdin = strings.NewReader(line)
		if out, err := filter.CombinedOutput(); err != nil || ignored && len(out) > 0 || !ignored && string(out) != line {
			t.Errorf("%s: output %q, error %v; want it ignored: %t", change, out, err, ignored)
		}
	}
}
