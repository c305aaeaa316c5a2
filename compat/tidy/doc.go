// Package tidy holds the rules of the house as tests: who may import whom, what every package must
// say of itself, what a core may not call, and how long files and functions may be.
//
//	kafkaproto <- log <- replica <- controller <- txn <- cmd <- compat      imports go left only
//
// The rules:
//
//	imports_test.go  layers, who imports docs, packages that are not used here
//	docs_test.go     a package comment in doc.go, a comment on each exported name, cited pages exist
//	calls_test.go    clocks and sleeps only at the edges, no init
//	sizes_test.go    functions of at most 60 statements and files of at most 340, by ratchet
//	layout_test.go   the folders of cmd/sluice and their imports, shared mechanisms
//	api_test.go      handler files are the rows of the request table, each with its test
//	paths_test.go    storage reaches files through vfs.FS, never by path
//	words_test.go    paths of one machine, hosts of registries, marks of unfinished work
//	binary_test.go   the number of each feature's tests on the binary, by ratchet
//	generics_test.go no methods on generic types that every importer would compile again
//
// raft_imports_test.go confines the Raft library to its packages, and raft_pointers_test.go rejects a comparison of its pointer fields.
//
// What broke a soft rule before the rule was there stands in testdata/ratchet.txt with its size: it
// may shrink and not grow. `make generate` writes that list anew; a reviewer sees what was added.
//
// Goroutines: none.
package tidy
