package audit

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRotationByAnotherProgram(t *testing.T) {
	for name, rotate := range map[string]func(file string) error{
		"create": func(file string) error {
			return errors.Join(os.Rename(file, file+".old"), os.WriteFile(file, nil, 0o600))
		},
		"nocreate":     func(file string) error { return os.Rename(file, file+".old") },
		"copytruncate": func(file string) error { return os.Truncate(file, 0) },
		"delete":       os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "audit.log")
			l, now, _ := open(t, file)
			l.Changed(Actor{}, "before", "", nil)
			now.Advance(0)

			if err := rotate(file); err != nil {
				t.Fatal(err)
			}
			l.Changed(Actor{}, "after", "", nil)
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}

			text, err := os.ReadFile(file)
			if got := parse(t, text); err != nil || len(got) != 1 || got[0].Resource != "after" {
				t.Errorf("the file has %+v, %v", got, err)
			}
		})
	}
}
