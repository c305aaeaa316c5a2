package tidy

import (
	"go/build"
	"io"
	"path"
	"strings"
	"testing"
)

// TestNoTestIsHiddenByItsName rejects a name such as sliding_windows_test.go, which Go takes for a build constraint.
func TestNoTestIsHiddenByItsName(t *testing.T) {
	linux := build.Context{
		GOOS:     "linux",
		GOARCH:   "amd64",
		OpenFile: func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("package p")), nil },
	}

	for _, s := range sources(t) {
		matches, err := linux.MatchFile(s.folder, path.Base(s.name))
		if err != nil {
			t.Fatal(err)
		}

		if s.test && !matches {
			t.Errorf("%s never runs on linux/amd64, because its name ends in another platform's", s.name)
		}
	}
}
