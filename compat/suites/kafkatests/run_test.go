package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

var testCatalog = []method{{class: testClass, Method: "a"}, {class: testClass, Method: "b"}}

func TestRunContinuesOnlyWithTheSameInputs(t *testing.T) {
	o := options{out: t.TempDir(), binary: filepath.Join(t.TempDir(), "sluice")}

	// step opens a run, checks what is left of it, and finishes one method.
	step := func(binary, harness string, want []method) {
		t.Helper()
		if err := os.WriteFile(o.binary, []byte(binary), 0o755); err != nil {
			t.Fatal(err)
		}
		open := func() (*run, error) { return openRun(o, &installation{hash: harness}, plan{Methods: testCatalog}) }

		r, err := open()
		if err != nil {
			t.Fatal(err)
		}
		defer r.close()
		if !slices.Equal(r.left, want) {
			t.Fatalf("%s on %s: %v are left, want %v", harness, binary, r.left, want)
		}
		if _, err := open(); err == nil {
			t.Fatal("the run was opened twice")
		}
		if err := r.record(result{test: r.left[0].name(), outcome: finished}); err != nil {
			t.Fatal(err)
		}
	}

	step("binary", "harness", testCatalog)
	step("another binary", "harness", testCatalog)
	step("binary", "another harness", testCatalog)
	step("binary", "harness", testCatalog[1:])
	step("binary", "harness", testCatalog) // It had finished.
}

func TestEveryPatternMustMatch(t *testing.T) {
	got, err := selectMethods(testCatalog, options{patterns: []string{"T#b$"}})
	if err != nil || !slices.Equal(got, testCatalog[1:]) {
		t.Errorf("got %v and %v", got, err)
	}

	for _, o := range []options{
		{patterns: []string{"T#a", "T#c"}},
		{patterns: []string{"("}},
		{target: target{Replicated: true}},
	} {
		if got, err := selectMethods(testCatalog, o); err == nil {
			t.Errorf("%+v selects %v", o, got)
		}
	}
}

func TestLists(t *testing.T) {
	if _, err := parseClasses(classList); err != nil {
		t.Error(err)
	}
	expected, err := parseExpected(expectedList)
	if err != nil {
		t.Fatal(err)
	}
	if expected.checkNames(testCatalog) == nil {
		t.Error("entries for unknown tests are accepted")
	}

	for _, text := range []string{"  T#a", "different:\n  T#a", "flaky: Why.\n  T#a", "timing: Why.\n  T#a\n  T#a"} {
		if _, err := parseExpected(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
