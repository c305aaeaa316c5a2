package largest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
)

func TestEveryAPIHasAnEntry(t *testing.T) {
	served := make(map[string]bool)
	for _, row := range api.Supported {
		served[row.Name] = true
	}
	compare(t, served, APIs, "APIs in apis.go")
}

func TestEveryRouteHasAnEntry(t *testing.T) {
	served, source := make(map[string]bool), os.DirFS("../../../../cmd/sluice")
	err := fs.WalkDir(source, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err == nil {
			findRoutes(file, strings.Contains(string(text), "http.ServeMux") || strings.Contains(string(text), "http.NewServeMux"), served)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, served, Routes, "Routes in routes.go")
}

func compare[T API | Route](t *testing.T, served map[string]bool, entries map[string]T, table string) {
	for name := range served {
		if _, ok := entries[name]; !ok {
			t.Errorf("%q has no entry: add its largest input and output to %s", name, table)
		}
	}
	for name := range entries {
		if !served[name] {
			t.Errorf("%q is not served: remove it from %s", name, table)
		}
	}
}

var withMethod = regexp.MustCompile(`^(GET|HEAD|POST|PUT|PATCH|DELETE) /\S*$`)

// findRoutes adds every literal like "GET /path". In a file that uses a ServeMux, it also adds the paths that are map
// keys or the first argument of Handle or HandleFunc.
func findRoutes(file *ast.File, hasMux bool, routes map[string]bool) {
	constants, paths := make(map[string]string), []ast.Expr(nil)
	text := func(e ast.Expr) (s string) {
		switch e := e.(type) {
		case *ast.BasicLit:
			s, _ = strconv.Unquote(e.Value)
		case *ast.Ident:
			s = constants[e.Name]
		}
		return s
	}
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.BasicLit:
			if withMethod.MatchString(text(n)) {
				routes[text(n)] = true
			}
		case *ast.ValueSpec:
			if len(n.Values) == 1 {
				constants[n.Names[0].Name] = text(n.Values[0])
			}
		case *ast.KeyValueExpr:
			paths = append(paths, n.Key)
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && len(n.Args) == 2 && (f.Sel.Name == "Handle" || f.Sel.Name == "HandleFunc") {
				paths = append(paths, n.Args[0])
			}
		}
	}
	for _, e := range paths {
		if hasMux && strings.HasPrefix(text(e), "/") {
			routes[text(e)] = true
		}
	}
}
