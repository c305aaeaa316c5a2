package tidy

import (
	"fmt"
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestFewTestsOnBinary keeps new tests of a feature in a bubble, and at least one on the binary. make cluster has no binary,
// so a test that needs one must have the suffix.
func TestFewTestsOnBinary(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	list := regexp.MustCompile(`(?m)^CLUSTER := \$\(addprefix \./compat/suites/,(.*)\)$`).FindSubmatch(makefile)
	if list == nil {
		t.Fatalf("the Makefile has no list CLUSTER: %v", err)
	}
	counts := map[string]int{}
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Test") && strings.HasSuffix(f.Name.Name, "OnBinary") {
				counts[s.folder]++
			}
		}
	}
	for name := range strings.FieldsSeq(string(list[1])) {
		switch folder := "compat/suites/" + name; {
		case counts[folder] == 0 && name != "internaltopics": // It is no feature.
			t.Errorf("%s has no test on the binary", folder)
		case counts[folder] > 1:
			held.over(t, "binary", folder, counts[folder], fmt.Sprintf("%d tests on the binary; use bubble.Test unless the kernel is needed", counts[folder]))
		}
	}
}

// TestBubbleSuffixOnlyInConsole finds a test that no target would run: make e2e skips the suffix in all its packages, and make
// cluster selects it in one.
func TestBubbleSuffixOnlyInConsole(t *testing.T) {
	for _, s := range sources(t) {
		if s.folder == "compat/suites/console" {
			continue
		}
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Test") && strings.Contains(f.Name.Name, "InBubble") {
				t.Errorf("%s: rename %s, because InBubble is reserved for compat/suites/console", s.name, f.Name.Name)
			}
		}
	}
}

// TestQuickPackagesNeedNoTag finds a test that no target would run, because make test sets no build tag.
func TestQuickPackagesNeedNoTag(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	list := regexp.MustCompile(`(?m)^QUICK := \$\(addsuffix /\.\.\.,(.*)\)$`).FindSubmatch(makefile)
	if list == nil {
		t.Fatalf("the Makefile has no list QUICK: %v", err)
	}

	for folder := range strings.FieldsSeq(string(list[1])) {
		for _, s := range sources(t) {
			if !s.test || !strings.HasPrefix("./"+s.name, folder+"/") || s.folder == "log/iolock" {
				continue
			}

			text, err := os.ReadFile(filepath.Join(root, s.name))
			if err != nil {
				t.Fatal(err)
			}
			if first, _, _ := strings.Cut(string(text), "\n"); strings.Contains(first, " synctests") {
				t.Errorf("%s needs a build tag: add its package to REST in the Makefile, and exempt it here", s.name)
			}
		}
	}
}
