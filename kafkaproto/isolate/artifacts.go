package isolate

import (
	"cmp"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	// LogFile is the name of a broker's output in its directory.
	LogFile = "broker.log"
	// shownBytes of each log are printed.
	shownBytes = 16 << 10
	// keptBytes bounds the other files that are kept of one directory.
	keptBytes = 128 << 20
)

// Keep prints the end of each broker's log below dir, and copies the logs and data to a new directory in
// $SLUICE_ARTIFACTS, or else in the temporary directory.
func Keep(t testing.TB, dir string) {
	t.Helper()
	root := artifactsDir()
	_ = os.MkdirAll(root, 0o755) // MkdirTemp reports a failure.
	to, err := os.MkdirTemp(root, strings.ReplaceAll(t.Name(), "/", "_")+"-")
	if err != nil {
		t.Logf("failed to keep %s: %v", dir, err)
		return
	}
	room := int64(keptBytes)
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil // A test may have broken any file.
		}
		if info, err := e.Info(); e.Name() != LogFile {
			if err != nil || info.Size() > room {
				return nil
			}
			room -= info.Size()
		}
		data, _ := os.ReadFile(filepath.Join(dir, name))
		copied := filepath.Join(to, name)
		if e.Name() == LogFile {
			t.Logf("the end of %s:\n%s", copied, data[max(len(data)-shownBytes, 0):])
		}
		return cmp.Or(os.MkdirAll(filepath.Dir(copied), 0o755), os.WriteFile(copied, data, 0o644))
	})
	if err != nil {
		t.Logf("failed to keep %s: %v", dir, err)
	}
}

// Log returns a writer for the log of a broker in the test's process. The log is kept if the test fails.
func Log(t testing.TB) io.Writer {
	t.Helper()
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, LogFile))
	if err != nil {
		t.Errorf("failed to create a broker's log: %v", err)
		return io.Discard
	}
	t.Cleanup(func() {
		if _ = f.Close(); t.Failed() {
			Keep(t, dir)
		}
	})
	return f
}

func artifactsDir() string {
	return cmp.Or(os.Getenv("SLUICE_ARTIFACTS"), filepath.Join(os.TempDir(), "sluice-failures"))
}
