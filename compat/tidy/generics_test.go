package tidy

import (
	"go/ast"
	"slices"
	"testing"
)

// methodless lists, by folder, the generic types that widely imported types contain. Go would compile each method of
// each of their instances again in every importer.
var methodless = map[string][]string{
	"controller/acl":  {"radix"},
	"controller/meta": {"tree", "treeNode"},
}

// TestGenericTypesHaveNoMethods keeps the build fast.
func TestGenericTypesHaveNoMethods(t *testing.T) {
	declared := map[string]bool{}
	for _, s := range sources(t) {
		names := methodless[s.folder]
		if names == nil {
			continue
		}
		ast.Inspect(s.file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.TypeSpec:
				declared[s.folder+"."+n.Name.Name] = true
			case *ast.FuncDecl:
				if n.Recv != nil && slices.Contains(names, receiver(n)) {
					t.Errorf("%s:%d: write %s as a function: every importer compiles a method again", s.name, s.line(n.Pos()), funcName(n))
				}
			}
			return true
		})
	}
	for folder, names := range methodless {
		for _, name := range names {
			if !declared[folder+"."+name] {
				t.Errorf("%s declares no type %s: update methodless", folder, name)
			}
		}
	}
}
