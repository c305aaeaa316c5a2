package node

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"strings"
	"testing"
)

const coversPrefix = "Dynamic settings: "

// coveredElsewhere returns the settings that other tests of the repository change on a running broker. Such a test ends
// its doc comment with coversPrefix and a comma-separated list of names, so that deleting the test withdraws the claim.
func coveredElsewhere(t *testing.T) map[string]bool {
	covered, root := map[string]bool{}, os.DirFS("../../..")
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules"):
			return fs.SkipDir
		case !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, path)
		if err != nil || !bytes.Contains(text, []byte(coversPrefix)) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.ParseComments)
		if err != nil {
			return err
		}
		for _, decl := range file.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && strings.HasPrefix(fn.Name.Name, "Test") {
				_, list, _ := strings.Cut(fn.Doc.Text(), coversPrefix)
				for name := range strings.FieldsSeq(list) {
					covered[strings.TrimRight(name, ",.")] = true
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return covered
}
