package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

type importer func(path string) *types.Package

func (i importer) Import(path string) (*types.Package, error) { return i(path), nil }

// TestDarwinTypeChecks finds Linux-only code without the cost of a cross-compilation.
func TestDarwinTypeChecks(t *testing.T) {
	t.Parallel()
	list, err := checkout.goCommand(platform{"darwin", "arm64"}, "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", mainPackage)
	check(t, err)
	positions := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for decoder := json.NewDecoder(bytes.NewReader(list)); decoder.More(); {
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
		}
		check(t, decoder.Decode(&p))
		if checked[p.ImportPath] != nil {
			continue
		}
		var parsed []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			check(t, err)
			parsed = append(parsed, f)
		}
		config := types.Config{
			IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "github.com/sluicelog/"),
			Importer:         importer(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
		}
		checked[p.ImportPath], err = config.Check(p.ImportPath, positions, parsed, nil)
		check(t, err)
	}
}
