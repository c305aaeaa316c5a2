package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

const (
	contextSuffix      = ".properties"
	currentContextFile = "current"
)

var contextName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`) })

// contextStore is a directory with one client properties file per context. It is empty if the user has no home.
type contextStore string

func (e *env) contexts() contextStore {
	if dir := e.getenv("XDG_CONFIG_HOME"); dir != "" {
		return contextStore(filepath.Join(dir, "sluice", "contexts"))
	}
	if home := e.getenv("HOME"); home != "" {
		return contextStore(filepath.Join(home, ".config", "sluice", "contexts"))
	}
	return ""
}

func (s contextStore) path(name string) (string, error) {
	if s == "" {
		return "", usagef("contexts need HOME or XDG_CONFIG_HOME to be set")
	}
	if !contextName().MatchString(name) {
		return "", usagef("invalid context name %q: use up to 100 letters, digits, '.', '_' and '-', starting with a letter or digit", name)
	}
	return filepath.Join(string(s), name+contextSuffix), nil
}

func (s contextStore) names() ([]string, error) {
	entries, err := os.ReadDir(string(s))
	var names []string
	for _, entry := range entries {
		if name, ok := strings.CutSuffix(entry.Name(), contextSuffix); ok && contextName().MatchString(name) {
			names = append(names, name)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// current returns the name of the selected context, or "".
func (s contextStore) current() (string, error) {
	file := filepath.Join(string(s), currentContextFile)
	if _, err := os.Stat(file); s == "" || err != nil { // A service may have a HOME that it cannot enter.
		return "", nil
	}
	name, err := textfile.ReadFile(file)
	return strings.TrimSpace(name), err
}

func (s contextStore) setCurrent(name string) error {
	if s == "" {
		return nil
	}
	return s.replace(filepath.Join(string(s), currentContextFile), name+"\n")
}

func (s contextStore) read(name string) (map[string]string, error) {
	file, err := s.path(name)
	if err != nil {
		return nil, err
	}
	values, err := readClientFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failf(exitNotFound, "context %q does not exist; see \"sluice context list\"", name)
	}
	return values, err
}

func (s contextStore) write(name string, values map[string]string) error {
	file, err := s.path(name)
	if err != nil {
		return err
	}
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`)
	text := javaSyntaxHeader + "\n"
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := escape.Replace(values[key])
		if strings.HasPrefix(value, " ") {
			value = `\` + value
		}
		text += key + "=" + value + "\n"
	}
	return s.replace(file, text)
}

// replace writes a file atomically. Only its owner can read it, because it may hold a password.
func (s contextStore) replace(file, text string) error {
	if err := os.MkdirAll(string(s), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(string(s), ".new-")
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", file, errors.Join(err, os.Remove(f.Name())))
	}
	return nil
}
