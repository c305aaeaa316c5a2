package tidy

import (
	"slices"
	"strings"
	"testing"
)

const (
	raftModule    = "go.etcd.io/raft/v3"
	raftConverter = module + "/log/raftproto"
)

// raftFolders are the packages that may see the Raft library's types. TestRaftPointersAreNotCompared checks each of them.
var raftFolders = []string{"log/raftproto", "log/store", "replica/group"}

// raftStorage lists the files of package store that may import the library, apart from tests.
var raftStorage = []string{
	"log/store/raft_restart.go", // implements raft.Storage
	"log/store/raft_storage.go", // returns Raft's errors
	"log/store/behind.go",       // tests for one of them
	"log/store/snapshot.go",     // returns one of them
}

// mayImportRaft reports false for an import that would let Raft's types out of their packages.
func mayImportRaft(s *source, imported string) bool {
	if imported != raftConverter && !strings.HasPrefix(imported+"/", raftModule+"/") {
		return true
	}
	if s.folder == "log/store" && !s.test {
		return slices.Contains(raftStorage, s.name)
	}
	return slices.Contains(raftFolders, s.folder)
}

// TestRaftImports confines the Raft library to package group and the log's Raft storage.
func TestRaftImports(t *testing.T) {
	for _, s := range sources(t) {
		for _, spec := range s.file.Imports {
			if imported := strings.Trim(spec.Path.Value, `"`); !mayImportRaft(s, imported) {
				t.Errorf("%s:%d imports %s: use the values of log/raftdata", s.name, s.line(spec.Pos()), imported)
			}
		}
	}
}

func TestRaftImportsFindsMistakes(t *testing.T) {
	engine := &source{name: "replica/engine/ship_test.go", folder: "replica/engine", test: true}
	store := &source{name: "log/store/append.go", folder: "log/store"}
	for _, s := range []*source{engine, store} {
		for _, imported := range []string{raftModule, raftModule + "/raftpb", raftConverter} {
			if mayImportRaft(s, imported) {
				t.Errorf("%s may import %s", s.name, imported)
			}
		}
	}
}
