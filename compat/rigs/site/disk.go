package site

import (
	"errors"
	"os"
	"path/filepath"
)

// Path returns a name in a broker's data directory, or the directory itself.
func (s *Site) Path(broker int, name ...string) string {
	return filepath.Join(s.Brokers[broker-1].DataDir(), filepath.Join(name...))
}

// Files returns the names in a broker's data directory that match a pattern, sorted.
func (s *Site) Files(broker int, pattern string) []string {
	s.T.Helper()
	names, err := filepath.Glob(s.Path(broker, pattern))
	s.Must(err)
	return names
}

// BackUp copies a directory and returns the function that restores it.
func (s *Site) BackUp(dir string) (restore func()) {
	s.T.Helper()
	backup := s.T.TempDir()
	s.Must(os.CopyFS(backup, os.DirFS(dir)))
	return func() {
		s.Must(os.RemoveAll(dir))
		s.Must(os.CopyFS(dir, os.DirFS(backup)))
	}
}

// Corrupt inverts a byte in each file that matches, in place, so a broker may be running. A negative position counts from the end.
func (s *Site) Corrupt(pattern string, position int) {
	s.T.Helper()
	names, err := filepath.Glob(pattern)
	if len(names) == 0 {
		s.T.Fatalf("nothing matches %s: %v", pattern, err)
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		s.Must(err)
		if len(data) > 0 {
			at := (len(data) + position) % len(data)
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			s.Must(err)
			_, err = f.WriteAt([]byte{^data[at]}, int64(at))
			s.Must(errors.Join(err, f.Close()))
		}
	}
}
