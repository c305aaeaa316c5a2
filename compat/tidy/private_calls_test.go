package tidy

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const callHandlersFile = program + "broker/api/calls.go"

// callRows returns the literals of type Call in package calls, by the name of their variable.
func callRows(t *testing.T) map[string]*ast.CompositeLit {
	t.Helper()
	rows := make(map[string]*ast.CompositeLit)
	inspectProduct(t, func(s *source, n ast.Node) {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || s.folder != program+"calls" {
			return
		}
		for i, value := range spec.Values {
			if row, ok := value.(*ast.CompositeLit); ok && strings.HasPrefix(types.ExprString(row.Type), "Call[") {
				rows[spec.Names[i].Name] = row
			}
		}
	})
	if len(rows) == 0 {
		t.Fatal("package calls declares no Call")
	}
	return rows
}

// TestCallRows requires a tag of its own, an explicit permission and one handler for each private call.
func TestCallRows(t *testing.T) {
	handlers := make(map[string]int)
	inspectProduct(t, func(s *source, n ast.Node) {
		if call, ok := n.(*ast.CallExpr); ok && s.name == callHandlersFile && types.ExprString(call.Fun) == "handleCall" {
			handlers[types.ExprString(call.Args[0])]++
		}
	})

	tags := make(map[string]string)
	for name, row := range callRows(t) {
		fields := make(map[string]string)
		for _, element := range row.Elts {
			if field, ok := element.(*ast.KeyValueExpr); ok {
				fields[types.ExprString(field.Key)] = types.ExprString(field.Value)
			}
		}
		for _, required := range []string{"Tag", "Name", "Needs"} {
			if fields[required] == "" {
				t.Errorf("calls.%s does not set %s", name, required)
			}
		}

		tag := strings.ToLower(fields["Tag"])
		if other, taken := tags[tag]; taken {
			t.Errorf("calls.%s and calls.%s have the same tag", name, other)
		}
		tags[tag] = name

		if n := handlers["calls."+name]; n != 1 {
			t.Errorf("calls.%s has %d handlers in %s, and needs one", name, n, callHandlersFile)
		}
	}
}

// TestOnlyCallsTagsDescribeCluster keeps every private call in the table. Only package calls may build the request, and only
// the dispatcher may read a call's query or write its result.
func TestOnlyCallsTagsDescribeCluster(t *testing.T) {
	rows := callRows(t)
	inspectProduct(t, func(s *source, n ast.Node) {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok || s.folder == program+"calls" {
			return
		}

		name := sel.Sel.Name
		builds := name == "NewPtrDescribeClusterRequest" || name == "NewDescribeClusterRequest" ||
			(name == "DescribeClusterRequest" && !within(s.folder, "broker/api"))
		if builds {
			t.Errorf("%s:%d: send DescribeCluster through package calls", s.name, s.line(n.Pos()))
		}

		row, qualified := strings.CutPrefix(types.ExprString(sel.X), "calls.")
		if qualified && rows[row] != nil && slices.Contains([]string{"Tag", "Ask", "PutQuery", "Query", "Put"}, name) {
			t.Errorf("%s:%d: send calls.%s with Send, SendAll or With, and serve it with handleCall", s.name, s.line(n.Pos()), row)
		}
	})
}
