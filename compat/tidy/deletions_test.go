package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

// deleters are the names of calls that can delete records, whatever their receiver.
var deleters = []string{
	"Remove", "RemoveAll", "Truncate", "Ftruncate", "Unlink", "Unlinkat", "RemoveFiles",
	"DeleteLogs", "DeleteRecords", "MoveLogStart", "ProposeLogStart",
}

// inMemory are the last elements of receivers whose Remove or Truncate touches no file.
var inMemory = []string{"heap", "recent", "list", "state", "now", "delay", "d"}

// steps are the functions that carry out a deletion for their caller. They may make raw calls, and a call of one from its
// own package is a raw call.
var steps = map[string][]string{
	"controller/quorum":                            {"DeleteRecords"},
	"cmd/sluice/broker/features/objects/tiering":   {"delete", "Delete"},
	"log/internal/wal":                             {"Remove", "prepare", "abandon"},
	"log/store":                                    {"removeFirst", "cutFilesLocked", "dropFrom", "swap", "placeSnapshot", "discardSegment", "removeRenamed", "unlink"},
	"replica/engine":                               {"Delete", "DeleteRecords", "deleteRecords", "MoveLogStart"},
	"cmd/sluice/broker/features/objects/ownership": {"Delete"},
}

// outsideGate lists the folders, files and functions that may make raw calls, with the reason.
var outsideGate = map[string]string{
	"log/gate":          "is the gate",
	"log/vfs":           "implements the raw calls",
	"log/bucket":        "implements the raw calls",
	"log/segment":       "implements the raw calls, and undoes failed appends",
	"log/internal/tail": "implements the raw calls, and frees preallocated space",

	"log/journal":                                        "Raft state",
	"log/remote/filter_files.go":                         "a cache",
	"log/store/ballast.go":                               "zeros",
	"log/store/salvage.go:removeDerived":                 "indexes and markers",
	"log/convert/convert.go":                             "the journal and metadata of an interrupted import",
	"log/internal/wal/checkpoint.go:ensureFile":          "a new file",
	"controller/quorum/snapshot.go:trimSnapshots":        "images that a newer one replaces",
	"cmd/sluice/broker/access/audit":                     "a half-written line",
	"cmd/sluice/cli/internal/unclean/bucket.go:download": "an earlier download of the same objects",
	"cmd/sluice/ops":                                     "a client",
	"cmd/sluice/cli":                                     "a client, and the scratch directories of `dev` and `local`",

	"cmd/sluice/broker/features/objects/objectstore/put.go:probeCRC": "the object that it has just written",
	"cmd/sluice/broker/features/objects/transit":                     "messages between brokers",
}

// TestDeletionsPassTheGate allows a call that can delete records only inside a function that is given to gate.Gate.Pass.
func TestDeletionsPassTheGate(t *testing.T) {
	used := map[string]bool{}
	for _, s := range sources(t) {
		if s.test || layer(s.folder) == layer("compat") {
			continue
		}
		for _, call := range rawDeletions(s) {
			if entry := excuse(s.name + ":" + call.function); entry != "" {
				used[entry] = true
				continue
			}
			t.Errorf("%s:%d: %s can delete records: call it inside Gate.Pass, or use gate.RemoveDerived (see log/gate)",
				s.name, call.line, call.text)
		}
	}
	for entry := range outsideGate {
		if !used[entry] {
			t.Errorf("%s makes no raw call: remove it from outsideGate", entry)
		}
	}
}

func TestPlantedDeletionsAreFound(t *testing.T) {
	for body, want := range map[string]int{
		`os.RemoveAll(dir)`:                     1,
		`s.fs.Remove(name)`:                     1,
		`f.Truncate(0)`:                         1,
		`remove := fsys.Remove; remove(name)`:   1,
		`bucket.Delete(ctx, key)`:               1,
		`seg.Delete(); seg.Remove()`:            2,
		`b.Engine.Delete(ids...)`:               1,
		`p.MoveLogStart(7)`:                     1,
		`l.removeFirst(1, 7)`:                   1,
		`segment.RemoveFiles(fsys, dir, 0, "")`: 1,
		`g.Pass(what, gate.Copy("", os.Remove(name)), func() error { return nil })`: 1,
		`g.Pass(what, why, func() error { return os.Remove(name) })`:                0,
		`segment.RemoveFiles(fsys, dir, 0, segment.Cleaned)`:                        0,
		`heap.Remove(h, 0); slices.Delete(list, 0, 1); delete(m, key)`:              0,
	} {
		s := &source{name: "log/store/planted.go", folder: "log/store", fset: token.NewFileSet()}
		var err error
		if s.file, err = parser.ParseFile(s.fset, s.name, "package store\nfunc planted() {"+body+"}", 0); err != nil {
			t.Fatal(err)
		}
		if got := rawDeletions(s); len(got) != want || excuse(s.name+":planted") != "" {
			t.Errorf("%s: found %v, want %d", body, got, want)
		}
	}
}

// excuse returns the entry of outsideGate that covers "file:function", or "".
func excuse(place string) string {
	file, _, _ := strings.Cut(place, ":")
	for _, entry := range []string{place, file} {
		if outsideGate[entry] != "" {
			return entry
		}
	}
	for folder := path.Dir(file); folder != "."; folder = path.Dir(folder) {
		if outsideGate[folder] != "" {
			return folder
		}
	}
	return ""
}

type rawCall struct {
	function, text string
	line           int
}

func rawDeletions(s *source) (found []rawCall) {
	for _, d := range s.file.Decls {
		function := ""
		if f, ok := d.(*ast.FuncDecl); ok {
			function = f.Name.Name
		}
		if slices.Contains(steps[s.folder], function) {
			continue
		}
		gated := map[ast.Node]bool{}
		ast.Inspect(d, func(n ast.Node) bool {
			call, isCall := n.(*ast.CallExpr)
			switch {
			case gated[n]:
				return false
			case isCall && lastName(call.Fun) == "Pass" && len(call.Args) == 3:
				gated[call.Args[2]] = true
			case isCall && lastName(call.Fun) == "removeReplicas": // passes its last argument
				gated[call.Args[len(call.Args)-1]] = true
			case isCall && removesUnfinishedSegment(call):
				return false
			case isCall && callDeletes(s, call), namesDeleter(n):
				found = append(found, rawCall{function, types.ExprString(n.(ast.Expr)), s.line(n.Pos())})
				return false
			}
			return true
		})
	}
	return found
}

// namesDeleter also finds a method that is not called on the spot.
func namesDeleter(n ast.Node) bool {
	sel, ok := n.(*ast.SelectorExpr)
	if !ok || !slices.Contains(deleters, sel.Sel.Name) {
		return false
	}
	receiver := lastName(sel.X)
	isField := sel.Sel.Name == "Remove" && slices.Contains([]string{"intent", "op"}, receiver)
	return !isField && receiver != "kmsg" && !slices.Contains(inMemory, receiver)
}

// callDeletes recognizes steps, and the methods named Delete of a segment, the engine and a bucket.
func callDeletes(s *source, call *ast.CallExpr) bool {
	name := lastName(call.Fun)
	sel, isMethod := call.Fun.(*ast.SelectorExpr)
	if name != "Delete" || !isMethod {
		return slices.Contains(steps[s.folder], name) && (isMethod || name != "delete")
	}
	switch receiver := strings.ToLower(lastName(sel.X)); len(call.Args) {
	case 0:
		return layer(s.folder) <= layer("replica")
	case 1:
		return receiver == "engine" || receiver == "e"
	case 2:
		return strings.HasSuffix(strings.ToLower(types.ExprString(call.Args[0])), "ctx") || strings.HasPrefix(types.ExprString(call.Args[0]), "context.")
	}
	return false
}

// removesUnfinishedSegment recognizes the removal of the cleaner's output or of a staged snapshot.
func removesUnfinishedSegment(call *ast.CallExpr) bool {
	return lastName(call.Fun) == "RemoveFiles" && len(call.Args) == 4 &&
		slices.Contains([]string{"segment.Cleaned", "segment.Swap"}, types.ExprString(call.Args[3]))
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
