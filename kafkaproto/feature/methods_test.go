package feature

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestGoldenMethods pins the peer methods of each level.
func TestGoldenMethods(t *testing.T) {
	want := map[Level]string{Base: " 1 100 101 102 103 104 120 200 201 202 203 300 301 302", Level3: " 400 410", Level5: " 520 540 550",
		Level6: " 121 204 610 630 631", Level7: " 205 720", Level8: " 411 412", Level10: " 632", Level14: " 640 641 650 651"}
	got := map[Level]string{}
	for _, method := range slices.Sorted(maps.Keys(methodLevels)) {
		got[methodLevels[method]] += fmt.Sprintf(" %x", method)
	}
	if !maps.Equal(got, want) {
		t.Errorf("methods by level: %v, want %v; a new method needs a new level (docs/contributing/format-changes.md)", got, want)
	}
}

// TestEveryMethodIsDeclared compares the table with the method constants in the repository's source.
func TestEveryMethodIsDeclared(t *testing.T) {
	// The last group matches the constants that follow an iota.
	constant := regexp.MustCompile(`\b(?:[mM]ethod|[sS]tream)\w* +uint16 += (\w+)(?: \+ iota.*((?:\n\t\w.*)*))?`)
	typed := regexp.MustCompile(`host\.Method\[.*\]\{\s*ID: +(0x\w+)()`)
	root, found := os.DirFS("../.."), map[uint16]bool{}
	for _, folder := range []string{"replica", "controller", "txn", "cmd"} {
		err := fs.WalkDir(root, folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(root, path)
			for _, match := range append(constant.FindAllStringSubmatch(string(source), -1), typed.FindAllStringSubmatch(string(source), -1)...) {
				first, err := strconv.ParseUint(match[1], 0, 16)
				for i := 0; err == nil && i <= strings.Count(match[2], "\n"); i++ {
					found[uint16(first)+uint16(i)] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, want := slices.Sorted(maps.Keys(found)), slices.Sorted(maps.Keys(methodLevels)); !slices.Equal(got, want) {
		t.Errorf("the source has the methods %x, but methodLevels declares %x", got, want)
	}
}
