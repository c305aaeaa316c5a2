package tidy

import (
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	program = "cmd/sluice/"
	// maxInternal bounds the entries of cmd/sluice/internal. A package with one user goes under that user.
	maxInternal = 10
	// maxRawTasks bounds the uses of go, sync.WaitGroup and AfterFunc in the features and the assembly.
	maxRawTasks = 5
)

// within reports whether a path from the repository's root is in one of some folders of the program.
func within(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(name+"/", program+f+"/") })
}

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
			t.Errorf("%s: declare the tag in package calls, and not in a package %s", s.name, name)
		}
	}
}

// mayImport applies the rules between the folders of the program.
func mayImport(from, to string) bool {
	const features = "internal/features"
	is := func(folders ...string) bool { return slices.Contains(folders, strings.TrimPrefix(to, program)) }
	switch {
	case within(from, features, "internal/host"):
		return !within(to, "admin", "assembly", "node", "cli", "api", "internal/service")
	case within(from, "internal/access"):
		return !within(to, "admin", "assembly", "node", "cli")
	case !within(to, features):
		return true
	case within(from, "admin/internal/console"):
		return is(features + "/registry/rules")
	case within(from, "admin"):
		return is(features)
	case within(from, "internal/service"):
		return is(features+"/registry/format", features+"/registry/field")
	}
	return true
}

func TestProgramImports(t *testing.T) {
	inspectProduct(t, func(s *source, n ast.Node) {
		if spec, ok := n.(*ast.ImportSpec); ok {
			if to := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), module+"/"); !mayImport(s.folder, to) {
				t.Errorf("%s:%d may not import %s", s.name, s.line(n.Pos()), to)
			}
		}
	})
	for _, pair := range [][2]string{
		{"internal/features/mirror", "api"}, {"internal/host", "internal/service/groups"}, {"internal/access/authz", "node"},
		{"admin", "internal/features/mirror"}, {"admin/internal/console", "internal/features"}, {"internal/service", "internal/features/registry"},
	} {
		if mayImport(program+pair[0], program+pair[1]) {
			t.Errorf("the rules let %s import %s", pair[0], pair[1])
		}
	}
}

// TestFeaturesUseTasks keeps background work where a shutdown waits for it and the simulator runs it.
func TestFeaturesUseTasks(t *testing.T) {
	var uses []string
	inspectProduct(t, func(s *source, n ast.Node) {
		_, raw := n.(*ast.GoStmt)
		if sel, ok := n.(*ast.SelectorExpr); ok {
			raw = sel.Sel.Name == "WaitGroup" || sel.Sel.Name == "AfterFunc" && types.ExprString(sel.X) != "context"
		}
		if raw && within(s.folder, "internal/features", "assembly") {
			uses = append(uses, fmt.Sprintf("%s:%d", s.name, s.line(n.Pos())))
		}
	})
	if len(uses) > maxRawTasks {
		t.Errorf("more than %d uses of go, sync.WaitGroup or AfterFunc; use package task:\n%s", maxRawTasks, strings.Join(uses, "\n"))
	}
}

// TestSharedMechanisms rejects a primitive outside the package that wraps it.
func TestSharedMechanisms(t *testing.T) {
	inspectProduct(t, func(s *source, n ast.Node) {
		advice := ""
		switch n := n.(type) {
		case *ast.SelectorExpr:
			switch name := n.Sel.Name; {
			case !strings.HasPrefix(s.name, program):
			case (name == "CallPeer" || name == "OpenPeerStream") && !within(s.folder, "internal/host"):
				advice = "call other brokers through host.Method or host.Peers"
			case name == "Each" && strings.HasSuffix(strings.ToLower(types.ExprString(n.X)), "tags") && !within(s.folder, "internal/ext"):
				advice = "read tagged fields through package calls"
			}
		case *ast.CompositeLit:
			if len(n.Elts) == 0 && n.Type != nil && types.ExprString(n.Type) == "meta.DeleteTopics" && layer(s.folder) != layer("controller") {
				advice = "refresh the metadata with Controller.Refresh"
			}
		}
		if advice != "" {
			t.Errorf("%s:%d: %s", s.name, s.line(n.Pos()), advice)
		}
	})
}
