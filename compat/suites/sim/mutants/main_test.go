package main

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// TestPlaces checks that every bug still applies to the source.
func TestPlaces(t *testing.T) {
	names := map[string]bool{}
	for _, m := range mutants {
		if names[m.name] {
			t.Errorf("%s is listed twice", m.name)
		}
		names[m.name] = true
	}
	files, err := plant(mutants)
	if err != nil {
		t.Fatal(err)
	}
	for path, source := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution); err != nil {
			t.Error(err)
		}
	}
}

// TestAssignments checks that every bug is assigned a test that exists.
func TestAssignments(t *testing.T) {
	for _, m := range mutants {
		files, err := filepath.Glob(filepath.Join(cluster.Root(), m.by.pkg, "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		test, _, _ := strings.Cut(m.by.test, "/")
		if !slices.ContainsFunc(files, func(name string) bool {
			source, err := os.ReadFile(name)
			return err == nil && strings.Contains(string(source), "func "+test+"(")
		}) {
			t.Errorf("%s: package %q has no test %q", m.name, m.by.pkg, m.by.test)
		}
	}
}

func TestFailure(t *testing.T) {
	for out, want := range map[string]string{
		"=== RUN   TestWorlds/0":                                        "", // the process was killed
		"=== RUN   TestWorlds/0\npanic: test timed out after 30m":       "",
		"   run.go:1: seed 17 (all), heals: x is not led\n--- FAIL: T":  "heals",
		"--- FAIL: T\npanic: seed 4 (fair): entry 3 is gone\ngoroutine": "panic: seed 4 (fair): entry 3 is gone",
		"  x.go:1: 2 violations:\n   stuck: in a-0\n--- FAIL: T":        "stuck: in a-0",
		"    x_test.go:3: got 1\n--- FAIL: TestX (0.00s)\nFAIL":         "fails",
	} {
		if got := failure(out); got != want {
			t.Errorf("failure(%q) = %q, want %q", out, got, want)
		}
	}
}
