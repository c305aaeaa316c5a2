package manifest

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
)

// Load parses the file at a path, or the YAML files of a directory.
func Load(path string) (*File, error) {
	var l Loader
	l.Path(path)
	return l.File()
}

// Loader joins several inputs as if they were the documents of one file. They share its limits, and a resource may be declared
// only once. The zero value is ready.
type Loader struct {
	file     File
	reader   reader
	sections int
	bytes    int
	opened   []os.FileInfo
}

// Path adds a file, or the YAML files of a directory in the order of their names.
func (l *Loader) Path(path string) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		l.directory(path)
	} else {
		l.open(path, false)
	}
}

// Stream adds all YAML documents of a stream.
func (l *Loader) Stream(name string, in io.Reader) { l.read(name, in, false) }

// File returns what the inputs declare, or the errors of all of them.
func (l *Loader) File() (*File, error) {
	f := &l.file
	if len(l.reader.errs) > 0 {
		return nil, errors.Join(l.reader.errs...)
	}
	if l.sections == 0 { // The warnings say why.
		return nil, ops.Errorf(ops.Invalid, "%w", errors.Join(f.Warnings[:min(len(f.Warnings), maxErrors)]...))
	}

	f.doubt()
	return f, f.checkNames()
}

func (l *Loader) fail(err error) {
	if !l.reader.stopped() {
		l.reader.errs = append(l.reader.errs, err)
	}
}

// isHidden also covers editors' lock files, and the ..data directory through which Kubernetes updates a mounted ConfigMap.
func isHidden(entry os.DirEntry) bool { return strings.HasPrefix(entry.Name(), ".") }

// isYAML excludes editors' backups, and the schemas that a manifest refers to.
func isYAML(entry os.DirEntry) bool {
	extension := strings.ToLower(filepath.Ext(entry.Name()))
	return !isHidden(entry) && (extension == ".yaml" || extension == ".yml")
}

func (l *Loader) directory(dir string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		l.fail(ops.Errorf(ops.NotFound, "%w", err))
		return
	}

	found := false
	for _, entry := range slices.DeleteFunc(entries, isHidden) {
		at := place{file: filepath.Join(dir, entry.Name())}
		info, err := os.Stat(at.file) // The files of a ConfigMap are links.
		switch {
		case err == nil && info.IsDir():
			inner, _ := os.ReadDir(at.file) // It is only inspected for the warning.
			if slices.ContainsFunc(inner, isYAML) {
				l.file.warnf(at, "the files of a subdirectory are not applied")
			}
		case !isYAML(entry):
		case err == nil && !info.Mode().IsRegular(): // Opening a pipe could block forever.
			found = true
			l.fail(at.invalid("not a regular file"))
		default:
			found = true
			l.open(at.file, true)
		}
	}

	if !found {
		l.fail(place{file: dir}.invalid("the directory has no .yaml or .yml file; subdirectories are not read"))
	}
}

// open reads a file, unless it was read under any name before.
func (l *Loader) open(path string, mayBeEmpty bool) {
	in, err := os.Open(path)
	if err != nil {
		l.fail(ops.Errorf(ops.NotFound, "%w", err))
		return
	}
	defer in.Close()

	if info, err := in.Stat(); err == nil {
		if slices.ContainsFunc(l.opened, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			return
		}
		l.opened = append(l.opened, info)
	}
	l.read(path, in, mayBeEmpty)
}

// read accepts an empty file only in a directory. Elsewhere it is probably the output of a command that failed.
func (l *Loader) read(name string, in io.Reader, mayBeEmpty bool) {
	if l.reader.stopped() || l.bytes > textfile.MaxBytes {
		return
	}

	whole := place{file: name}
	text, err := textfile.Read(in, textfile.MaxBytes)
	if err != nil {
		l.fail(whole.invalid("%v", err))
		return
	}
	before := l.bytes
	l.bytes += len(text)
	if before > 0 && l.bytes > textfile.MaxBytes {
		l.fail(whole.invalid("the files together exceed %s", wording.ExactBytes(textfile.MaxBytes)))
		return
	}

	data, errs, warnings := []byte(text), len(l.reader.errs), len(l.file.Warnings)
	sections := l.reader.documents(&l.file, name, data)
	l.sections += sections
	if len(l.reader.errs) > errs {
		if other := otherFormat(whole, data); other != nil {
			l.reader.errs = append(l.reader.errs[:errs], other)
		}
		return
	}

	switch {
	case sections > 0:
	case otherFormat(whole, data) != nil:
		l.fail(otherFormat(whole, data))
	case len(l.file.Warnings) > warnings: // It has only resources that are not applied.
	case mayBeEmpty:
		l.file.warnf(whole, "the file is empty")
	default:
		l.fail(whole.invalid("the file is empty; expected some of %s", strings.Join(Sections, ", ")))
	}
}
