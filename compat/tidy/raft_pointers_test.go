package tidy

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// TestRaftPointersAreNotCompared rejects a.Term == b.Term on the Raft library's types. Their scalar fields are pointers, so
// that compiles and compares addresses. A comparison with nil is allowed.
func TestRaftPointersAreNotCompared(t *testing.T) {
	for _, folder := range raftFolders {
		var fset *token.FileSet
		var files []*ast.File
		for _, s := range sources(t) {
			if s.folder != folder {
				continue
			}
			built, err := build.Default.MatchFile(path.Join(root, folder), path.Base(s.name))
			if err != nil {
				t.Fatal(err)
			}
			if built && !strings.HasSuffix(s.file.Name.Name, "_test") {
				fset = s.fset
				files = append(files, s.file)
			}
		}
		if len(files) == 0 {
			t.Fatalf("%s has no Go files", folder)
		}

		for _, at := range comparedPointers(t, fset, files) {
			t.Errorf("%s compares addresses: use Raft's getters, or the values of log/raftdata", at)
		}
	}
}

func TestRaftPointersFindsMistakes(t *testing.T) {
	const planted = `package p

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

func _(a, b *pb.Message, x, y raft.BasicStatus) {
	_ = a.Term == b.Term // wrong
	_ = a.Type != pb.MsgApp.Enum() // wrong
	_ = a.Reject == b.Reject // wrong
	_ = x.Commit == a.Commit // wrong
	_ = x.HardState == y.HardState // wrong
	_ = x == y // wrong
	from := a.From
	_ = from == (b.To) // wrong
	switch a.Type { // wrong
	case b.Type:
	}

	_ = a.GetTerm() == b.GetTerm()
	_ = a.Snapshot != nil
	_ = nil == a.Term
	_ = x.Lead == y.Lead
	_ = x.SoftState == y.SoftState
}
`
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "planted.go", planted, 0)
	if err != nil {
		t.Fatal(err)
	}

	var got, want []int
	for _, at := range comparedPointers(t, fset, []*ast.File{file}) {
		got = append(got, at.Line)
	}
	for i, line := range strings.Split(planted, "\n") {
		if strings.HasSuffix(line, "// wrong") {
			want = append(want, i+1)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("found mistakes in lines %v, want %v", got, want)
	}
}

// comparedPointers type-checks a package, and returns the comparisons and switches that look at Raft's pointers.
func comparedPointers(t *testing.T, fset *token.FileSet, files []*ast.File) (found []token.Position) {
	t.Helper()
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	config := types.Config{Importer: compiledImports(t, fset, files)}
	if _, err := config.Check("checked", fset, files, info); err != nil {
		t.Fatal(err)
	}

	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			wrong := false
			switch n := n.(type) {
			case *ast.BinaryExpr:
				x, y := info.Types[n.X], info.Types[n.Y]
				compares := n.Op == token.EQL || n.Op == token.NEQ
				wrong = compares && !x.IsNil() && !y.IsNil() && (comparesByAddress(x.Type) || comparesByAddress(y.Type))
			case *ast.SwitchStmt:
				wrong = n.Tag != nil && comparesByAddress(info.TypeOf(n.Tag))
			}
			if wrong {
				found = append(found, fset.Position(n.Pos()))
			}
			return true
		})
	}
	return found
}

// comparesByAddress reports whether a type is one of Raft's pointer fields, or a struct with one.
// It takes every *uint64 and *bool for Raft's, because a variable does not show which field it was copied from.
func comparesByAddress(typ types.Type) bool {
	switch typ := typ.Underlying().(type) {
	case *types.Pointer:
		target := types.Unalias(typ.Elem()).String()
		return target == "uint64" || target == "bool" || strings.HasPrefix(target, raftModule+"/raftpb.")
	case *types.Struct:
		for field := range typ.Fields() {
			if comparesByAddress(field.Type()) {
				return true
			}
		}
	}
	return false
}

// compiledImports returns an importer that reads the imports of the files from the build cache.
func compiledImports(t *testing.T, fset *token.FileSet, files []*ast.File) types.Importer {
	t.Helper()
	imports := map[string]bool{}
	for _, file := range files {
		for _, spec := range file.Imports {
			imports[strings.Trim(spec.Path.Value, `"`)] = true
		}
	}

	args := slices.AppendSeq([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, maps.Keys(imports))
	list := exec.CommandContext(t.Context(), "go", args...)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}

	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		imported, file, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		exports[imported] = file
	}
	return importer.ForCompiler(fset, "gc", func(imported string) (io.ReadCloser, error) { return os.Open(exports[imported]) })
}
