package tidy

import (
	"fmt"
	"go/ast"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	program = "cmd/sluice/"
	// maxInternal bounds the entries of cmd/sluice/internal. A package with one user goes under that user.
	maxInternal = 10
	methodsSoft = 100 // of one type
)

// inspectProduct visits every node outside the tests and compat.
func inspectProduct(t *testing.T, visit func(s *source, n ast.Node)) {
	t.Helper()
	for _, s := range sources(t) {
		if !s.test && layer(s.folder) < layer("compat") {
			ast.Inspect(s.file, func(n ast.Node) bool {
				visit(s, n)
				return true
			})
		}
	}
}

func TestInternalStaysSmall(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join(root, program, "internal"))
	if err != nil || len(entries) > maxInternal {
		t.Errorf("%sinternal has %d entries (%v), more than %d: put the package under its user", program, len(entries), err, maxInternal)
	}
	for _, s := range sources(t) {
		if name := strings.TrimSuffix(s.file.Name.Name, "_test"); strings.HasSuffix(name, "tag") {
			t.Errorf("%s: declare the tag in package ext, and not in a package %s", s.name, name)
		}
	}
}

// TestTypeSizes makes a new concern get its own type. The two exempt types have a method for each command or request.
func TestTypeSizes(t *testing.T) {
	methods := map[string]int{}
	inspectProduct(t, func(s *source, n ast.Node) {
		if f, ok := n.(*ast.FuncDecl); ok && f.Recv != nil {
			methods[s.folder+"."+receiver(f)]++
		}
	})
	for name, n := range methods {
		if n > methodsSoft && name != program+"cli.env" && name != program+"api.Broker" {
			held.over(t, "methods", name, n, fmt.Sprintf("%d methods, more than %d", n, methodsSoft))
		}
	}
}
