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
	maxInternal = 4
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

// parts are the folders of the program, each with the others that it may import. The broker and its tools meet in calls,
// and only web, node and cli see both.
var parts = map[string][]string{
	"internal": {},
	"calls":    {"internal"},
	"broker":   {"internal", "calls"},
	"ops":      {"internal", "calls"},
	"web":      {"internal", "calls", "broker", "ops"},
	"node":     {"internal", "calls", "broker", "ops", "web"},
	"cli":      {"internal", "calls", "broker", "ops", "web", "node"},
}

// mayImport applies the rules between the folders of the program. A folder that parts lacks may import no other.
func mayImport(from, to string) bool {
	if !strings.HasPrefix(from, program) || !strings.HasPrefix(to, program) {
		return true
	}
	part, _, _ := strings.Cut(strings.TrimPrefix(from, program), "/")
	if !within(to, part) && !within(to, parts[part]...) {
		return false
	}

	const features = "broker/features"
	switch {
	case within(from, features, "broker/host", "broker/access"):
		return !within(to, "broker/assembly", "broker/api")
	case !within(to, features):
		return true
	case within(from, "web/console"):
		return to == program+features+"/registry/rules"
	case within(from, "web"):
		return to == program+features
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
		{"broker/api", "ops"}, {"broker/assembly", "web/admin"}, {"broker/host", "ops/groups"}, {"broker/access/authz", "node"},
		{"ops/groups", "broker/host"}, {"ops", "web/httpapi"}, {"calls", "broker/access/authz"}, {"calls/health", "web/console"},
		{"calls", "ops"}, {"internal/wording", "calls"}, {"web/admin", "node"}, {"unlisted", "broker/api"},
		{"broker/features/mirror", "broker/api"}, {"web/admin", "broker/features/mirror"}, {"web/console", "broker/features"},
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
		if raw && within(s.folder, "broker/features", "broker/assembly") {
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
			case (name == "CallPeer" || name == "OpenPeerStream") && !within(s.folder, "broker/host"):
				advice = "call other brokers through host.Method or host.Peers"
			case name == "Each" && strings.HasSuffix(strings.ToLower(types.ExprString(n.X)), "tags") && !within(s.folder, "calls"):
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
