package tidy

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const rangeFolder = "log/segment"

// TestRangeFields keeps product code from assuming that a range is in a file.
func TestRangeFields(t *testing.T) {
	const planted = `package planted
import "` + module + `/log/store"
func f(l *store.Log, other struct{ File, Pos int }) {
	r, _ := l.Read(0, 0, 0, true)
	_, _ = r.File, store.Range{Pos: 1}
	_, _, _ = r.Len, other.File, other.Pos
}`
	all := sources(t)
	c := &checker{fset: all[0].fset, files: map[string][]*ast.File{}, checked: map[string]*types.Package{}}
	for _, s := range all {
		if !s.test {
			c.files[s.folder] = append(c.files[s.folder], s.file)
		}
	}
	for folder, files := range c.files {
		if folder != rangeFolder {
			for _, use := range c.rangeFields(files) {
				t.Errorf("%s: use ReadAt, Slice or Sendfile in place of Range.File and Range.Pos", c.fset.Position(use))
			}
		}
	}
	file, err := parser.ParseFile(c.fset, "planted.go", planted, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	if n := len(c.rangeFields([]*ast.File{file})); n != 2 {
		t.Errorf("the check finds %d of 2 planted uses", n)
	}
}

// checker resolves the types of this module. Those of other modules stay unknown, so that nothing is compiled.
type checker struct {
	fset    *token.FileSet
	files   map[string][]*ast.File
	checked map[string]*types.Package
}

// Import implements types.Importer.
func (c *checker) Import(name string) (*types.Package, error) {
	folder, ours := strings.CutPrefix(name, module+"/")
	if !ours {
		return nil, errors.ErrUnsupported
	}
	if c.checked[folder] == nil {
		config := types.Config{Importer: c, Error: func(error) {}, IgnoreFuncBodies: true}
		c.checked[folder], _ = config.Check(name, c.fset, c.files[folder], nil)
		c.checked[folder].MarkComplete()
	}
	return c.checked[folder], nil
}

// rangeFields returns where a package names Range.File or Range.Pos.
func (c *checker) rangeFields(files []*ast.File) (uses []token.Pos) {
	named := false
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			named = named || ok && (id.Name == "File" || id.Name == "Pos")
			return !named
		})
	}
	if !named {
		return nil
	}
	pkg, _ := c.Import(module + "/" + rangeFolder)
	fields := slices.Collect(pkg.Scope().Lookup("Range").Type().Underlying().(*types.Struct).Fields())
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: c, Error: func(error) {}}
	_, _ = config.Check("checked", c.fset, files, info)
	for id, object := range info.Uses {
		if v, ok := object.(*types.Var); ok && (id.Name == "File" || id.Name == "Pos") && slices.Contains(fields, v) {
			uses = append(uses, id.Pos())
		}
	}
	return uses
}
