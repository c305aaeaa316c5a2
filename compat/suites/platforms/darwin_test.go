package platforms

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// TestDarwinTypeChecks finds Linux-only code in every module, tests included, without the cost of a cross-compilation.
func TestDarwinTypeChecks(t *testing.T) {
	list := exec.CommandContext(t.Context(), "git", "-C", cluster.Root(), "ls-files", "go.mod", "*/go.mod")
	modules, err := list.Output()
	site.Must(t, err)

	if len(modules) == 0 {
		t.Fatal("the repository has no go.mod")
	}

	checker := newChecker(t)
	for name := range strings.FieldsSeq(string(modules)) {
		for _, err := range checker.module(filepath.Join(cluster.Root(), filepath.Dir(name))) {
			t.Error(err)
		}
	}
}

func TestDarwinCheckFindsLinuxOnlyCode(t *testing.T) {
	const body = "\nimport \"syscall\"\nfunc _() { _ = syscall.SysProcAttr{}.Pdeathsig }\n"
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":           "module planted\ngo 1.27\n",
		"code.go":          "package planted" + body,
		"internal_test.go": "package planted" + body,
		"external_test.go": "package planted_test" + body,
		"code_linux.go":    "package planted" + body,
	} {
		site.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}

	if found := newChecker(t).module(dir); len(found) != 3 {
		t.Errorf("got %v, want an error in each of the three files that macOS compiles", found)
	}
}

// listedPackage is a package as "go list -test" prints it. One that is compiled again for a test has an import path
// of the form "path [tested.test]".
type listedPackage struct {
	ImportPath, Dir, ForTest string
	GoFiles, TestGoFiles     []string
	ImportMap                map[string]string
	Module                   struct{ Main bool }
}

func (p listedPackage) path() string {
	path, _, _ := strings.Cut(p.ImportPath, " ")
	return path
}

// needsBodies selects one variant of each of the module's packages, so that every function is checked once.
func (p listedPackage) needsBodies() bool {
	if p.ForTest == "" {
		return p.Module.Main && len(p.TestGoFiles) == 0
	}
	return strings.TrimSuffix(p.path(), "_test") == p.ForTest
}

type importer func(path string) *types.Package

func (i importer) Import(path string) (*types.Package, error) { return i(path), nil }

// checker type-checks source for darwin/arm64. It parses each file once.
type checker struct {
	t         *testing.T
	positions *token.FileSet
	parsed    map[string]*ast.File
}

func newChecker(t *testing.T) *checker {
	return &checker{t: t, positions: token.NewFileSet(), parsed: map[string]*ast.File{}}
}

// module returns the type errors of the module in a directory.
func (c *checker) module(dir string) (found []error) {
	listing := goFor(c.t, "darwin", dir, "list", "-deps", "-test", "-tags=synctests,kafka,upgrade",
		"-json=ImportPath,Dir,ForTest,GoFiles,TestGoFiles,ImportMap,Module", "./...")

	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for decoder := json.NewDecoder(bytes.NewReader(listing)); decoder.More(); {
		var p listedPackage
		site.Must(c.t, decoder.Decode(&p))

		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") {
			continue
		}

		config := types.Config{
			IgnoreFuncBodies: !p.needsBodies(),
			Importer:         importer(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
			Error:            func(err error) { found = append(found, err) },
		}
		checked[p.ImportPath], _ = config.Check(p.path(), c.positions, c.files(p), nil)
	}
	return found
}

func (c *checker) files(p listedPackage) (files []*ast.File) {
	for _, name := range p.GoFiles {
		name = filepath.Join(p.Dir, name)
		if c.parsed[name] == nil {
			file, err := parser.ParseFile(c.positions, name, nil, parser.SkipObjectResolution)
			site.Must(c.t, err)
			c.parsed[name] = file
		}
		files = append(files, c.parsed[name])
	}
	return files
}

// goFor runs the go command for an operating system on arm64, and returns its output.
func goFor(t *testing.T, system, dir string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Dir = dir
	command.Env = append(os.Environ(), "GOOS="+system, "GOARCH=arm64", "CGO_ENABLED=0")
	command.Stderr = &stderr

	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s in %s: %v\n%s", command, dir, err, &stderr)
	}
	return out
}
