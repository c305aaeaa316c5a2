package tidy

import (
	"go/ast"
	"strings"
	"testing"
)

// rawTimes are the files of the broker that read its own wall clock in milliseconds, and why a wrong one does no harm.
var rawTimes = map[string]string{
	"cmd/sluice/web/admin/groups.go":          "a metric",
	"cmd/sluice/broker/api/broker.go":         "compared with the time of dispatch.go",
	"cmd/sluice/broker/api/dispatch.go":       "never leaves the process",
	"cmd/sluice/calls/activity/decisions.go":  "shown beside the broker's log",
	"cmd/sluice/calls/activity/rebalances.go": "shown beside the broker's log",
	"controller/quorum/describe.go":           "only shown",
}

// TestWallClock keeps a broker from storing, or expiring by, a time that it has not compared with the other brokers'.
func TestWallClock(t *testing.T) {
	used := map[string]bool{}
	for _, s := range sources(t) {
		isClient := strings.HasPrefix(s.folder, "cmd/sluice/cli") || strings.HasPrefix(s.folder, "cmd/sluice/ops")
		if s.test || isClient || s.folder == "kafkaproto/clock" || layer(s.folder) >= layer("compat") {
			continue
		}

		ast.Inspect(s.file, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && isRawTime(sel) {
				used[s.name] = true
				if rawTimes[s.name] == "" {
					t.Errorf("%s:%d: the wall clock may be wrong: choose a source in kafkaproto/clock/doc.go", s.name, s.line(n.Pos()))
				}
			}
			return true
		})
	}

	for name := range rawTimes {
		if !used[name] {
			t.Errorf("%s no longer reads the wall clock: remove it from rawTimes", name)
		}
	}
}

// isRawTime matches clock.Millis and Now().UnixMilli.
func isRawTime(sel *ast.SelectorExpr) bool {
	switch x := sel.X.(type) {
	case *ast.Ident:
		return x.Name == "clock" && sel.Sel.Name == "Millis"
	case *ast.CallExpr:
		called, ok := x.Fun.(*ast.SelectorExpr)
		return ok && called.Sel.Name == "Now" && sel.Sel.Name == "UnixMilli"
	}
	return false
}
