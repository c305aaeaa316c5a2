package tidy

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// backgroundReaders may wait for memory without a deadline. No client waits for them, or their batches are not compressed.
var backgroundReaders = []string{
	"kafkaproto/batch/", "log/internal/cleaner/", "log/internal/indexer/", "log/store/dump.go", "controller/coord/", "controller/quorum/log.go",
	"cmd/sluice/cli/", "cmd/sluice/broker/features/mirror/", "cmd/sluice/broker/features/registry/changelog/", "compat/",
}

// TestClientsWaitWithDeadlineAndOwner finds the calls by name and number of arguments.
func TestClientsWaitWithDeadlineAndOwner(t *testing.T) {
	for _, s := range sources(t) {
		if s.test || slices.ContainsFunc(backgroundReaders, func(p string) bool { return strings.HasPrefix(s.name, p) }) {
			continue
		}
		_, usesMemory := importName(s.file, "github.com/sluicelog/sluice/kafkaproto/memory")
		ast.Inspect(s.file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			sel, ok := call.Fun.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			switch name, args := sel.Sel.Name, len(call.Args); {
			case (name == "Walk" || name == "Each") && args == 2, name == "Reserve" && args == 1 && usesMemory && !isIdent(call.Args[0], "ctx"):
				t.Errorf("%s:%d: %s waits for memory without a deadline: use WalkFor or ReserveFor", s.name, s.line(n.Pos()), name)
			case name == "Submit" && args == 2 && s.folder == "cmd/sluice/broker/api":
				t.Errorf("%s:%d: Submit does not share the controller between users: use SubmitFor", s.name, s.line(n.Pos()))
			}
			return true
		})
	}
}

func isIdent(e ast.Expr, name string) bool {
	id, ok := e.(*ast.Ident)
	return ok && id.Name == name
}
