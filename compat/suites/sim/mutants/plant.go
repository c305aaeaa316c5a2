package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// bugVar is the environment variable that selects a bug by its name.
const bugVar = "SLUICE_PLANTED_BUG"

// branch returns a statement that runs a faulty copy of the function that the bug changes, if the bug is selected, and
// the position in the source at which to insert it.
func (m mutant) branch(source string, file *ast.File) (at int, code string, err error) {
	if n := strings.Count(source, m.old); n != 1 {
		return 0, "", fmt.Errorf("%s: %s contains the text to replace %d times", m.name, m.file, n)
	}
	offset := func(p token.Pos) int { return int(p - file.FileStart) }
	from := strings.Index(source, m.old)
	for node := range ast.Preorder(file) { // The outermost function comes first.
		f, ok := node.(*ast.FuncLit)
		if decl, declared := node.(*ast.FuncDecl); declared {
			f, ok = &ast.FuncLit{Type: decl.Type, Body: decl.Body}, true
		}
		if !ok || f.Body == nil || from < offset(f.Body.Lbrace) || from+len(m.old) > offset(f.Body.End()) {
			continue
		}
		body := strings.Replace(source[offset(f.Body.Lbrace):offset(f.Body.End())], m.old, m.new, 1)
		call := "func() " + body + "()\nreturn"
		if r := f.Type.Results; r != nil {
			call = "return func() " + source[offset(r.Pos()):offset(r.End())] + body + "()"
		}
		return offset(f.Body.Lbrace) + 1, fmt.Sprintf("\nif plantedBug == %q {\n%s\n}\n", m.name, call), nil
	}
	return 0, "", fmt.Errorf("%s: the text to replace is not inside one function of %s", m.name, m.file)
}

// plant returns the changed and added files, by path, of a tree that contains all the bugs.
func plant(all []mutant) (map[string]string, error) {
	byFile := map[string][]mutant{}
	for _, m := range all {
		path := filepath.Join(cluster.Root(), m.file)
		byFile[path] = append(byFile[path], m)
	}
	files := map[string]string{}
	for path, bugs := range byFile {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		source := string(data)
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		branches := map[int]string{}
		for _, m := range bugs {
			at, code, err := m.branch(source, file)
			if err != nil {
				return nil, err
			}
			branches[at] += code
		}
		for _, at := range slices.Backward(slices.Sorted(maps.Keys(branches))) {
			source = source[:at] + branches[at] + source[at:]
		}
		files[path] = source
		files[filepath.Join(filepath.Dir(path), "planted_bug.go")] =
			fmt.Sprintf("package %s\n\nimport \"os\"\n\nvar plantedBug = os.Getenv(%q)\n", file.Name.Name, bugVar)
	}
	return files, nil
}

// writeOverlay stores the files in dir, and returns the argument for the go command's -overlay flag.
func writeOverlay(dir string, files map[string]string) (string, error) {
	replace := map[string]string{}
	for path, source := range files {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		if err := os.WriteFile(replace[path], []byte(source), 0o644); err != nil {
			return "", err
		}
	}
	data, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, "overlay.json")
	return name, os.WriteFile(name, data, 0o644)
}
