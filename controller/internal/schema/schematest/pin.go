package schematest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Pin compares the lines that describe a format with testdata/levelN/name, for every level. The file of a
// level holds the lines that no lower level has. Pin creates a missing file and fails; it never rewrites one.
func Pin(t *testing.T, name string, describe func(feature.Level) []string) {
	t.Helper()
	var lower []string
	for level := feature.Base; level <= feature.Newest(); level++ {
		got := without(describe(level), lower)
		slices.Sort(got)
		lower = append(lower, got...)
		file := filepath.Join("testdata", fmt.Sprint("level", level), name)
		content, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			if len(got) > 0 {
				create(t, file, got)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		want := strings.Split(strings.TrimSpace(string(content)), "\n")
		if added, removed := without(got, want), without(want, got); len(added)+len(removed) > 0 {
			t.Errorf("%s: level %d has changed. A released level is frozen: add a level (docs/contributing/format-changes.md). If the "+
				"level is unreleased, delete the file and run the test again.\nadded: %q\nremoved: %q", file, level, added, removed)
		}
	}
}

func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}

func create(t *testing.T, file string, lines []string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	t.Errorf("created %s: commit it only if that level is unreleased, otherwise add a level (docs/contributing/format-changes.md)", file)
}
