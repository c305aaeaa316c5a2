package decode

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/parser/fastscan"

	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/log/schema/format"
)

// fileID returns the ID in a name such as 7.avsc or 7-order.avsc, or zero.
func fileID(name string) int {
	id, _ := strconv.Atoi(name[:max(strings.IndexAny(name, ".-"), 0)]) // Zero if the prefix is not a number.
	return id
}

func loadFile(dir fs.FS, id int) (d schemas.Definition, err error) {
	entries, err := fs.ReadDir(dir, ".")
	if err != nil {
		return d, err
	}
	for _, e := range entries {
		if id == 0 || fileID(e.Name()) != id {
			continue
		}
		switch path.Ext(e.Name()) {
		case ".json":
			return anyJSON, nil
		case ".proto":
			return loadProtobufFile(dir, e.Name())
		case ".avsc":
			return loadAvroFile(dir, e.Name(), entries)
		}
	}
	return d, errNoFile
}

// loadAvroFile uses the Avro files without an ID as references, if the schema needs any.
func loadAvroFile(dir fs.FS, name string, entries []fs.DirEntry) (d schemas.Definition, err error) {
	d.Type = format.Avro
	if d.Text, err = readSchema(dir, name); err != nil {
		return d, err
	}
	if _, err := d.Parse(); err == nil {
		return d, nil
	}
	for _, e := range entries {
		if fileID(e.Name()) != 0 || path.Ext(e.Name()) != ".avsc" {
			continue
		}
		text, err := readSchema(dir, e.Name())
		if err == nil {
			err = d.Add(e.Name(), text)
		}
		if err != nil {
			return d, err
		}
	}
	return d, nil
}

// loadProtobufFile follows the imports. It leaves syntax errors and missing files to the compiler, which has built-in ones.
func loadProtobufFile(dir fs.FS, name string) (d schemas.Definition, err error) {
	d.Type = format.Protobuf
	if d.Text, err = readSchema(dir, name); err != nil {
		return d, err
	}
	seen := map[string]bool{}
	for queue := []string{d.Text}; len(queue) > 0; queue = queue[1:] {
		scanned, _ := fastscan.Scan(name, strings.NewReader(queue[0]))
		for _, imported := range scanned.Imports {
			if seen[imported.Path] {
				continue
			}
			seen[imported.Path] = true
			text, err := readSchema(dir, imported.Path)
			if err == nil {
				queue, err = append(queue, text), d.Add(imported.Path, text)
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return d, err
			}
		}
	}
	return d, nil
}

func readSchema(dir fs.FS, name string) (string, error) {
	if info, err := fs.Stat(dir, name); err == nil && info.Size() > format.MaxSchemaBytes {
		return "", fmt.Errorf("%s exceeds 1 MiB", name)
	}
	text, err := fs.ReadFile(dir, name)
	return textfile.Decode(text), err
}
