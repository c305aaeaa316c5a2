package decode

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// fileID returns the ID in a name such as 7.avsc or 7-order.avsc, or zero.
func fileID(name string) int {
	id, _ := strconv.Atoi(name[:max(strings.IndexAny(name, ".-"), 0)]) // Zero if the prefix is not a number.
	return id
}

func loadFile(ctx context.Context, dir fs.FS, id int) (codec, error) {
	entries, err := fs.ReadDir(dir, ".")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if fileID(e.Name()) != id {
			continue
		}
		switch path.Ext(e.Name()) {
		case ".json":
			return jsonCodec{}, nil
		case ".proto":
			return compileProtobuf(ctx, e.Name(), func(name string) (string, error) { return readSchema(dir, name) })
		case ".avsc":
			return loadAvroFile(dir, e.Name(), entries)
		}
	}
	return nil, errNoFile
}

// loadAvroFile uses the Avro files without an ID as references.
func loadAvroFile(dir fs.FS, name string, entries []fs.DirEntry) (codec, error) {
	var references []string
	for _, e := range entries {
		if fileID(e.Name()) != 0 || path.Ext(e.Name()) != ".avsc" {
			continue
		}
		text, err := readSchema(dir, e.Name())
		if err != nil {
			return nil, err
		}
		if references = append(references, text); len(references) > maxReferences {
			return nil, fmt.Errorf("the schema directory has more than %d Avro files without an ID", maxReferences)
		}
	}
	text, err := readSchema(dir, name)
	if err != nil {
		return nil, err
	}
	return compileAvro(text, references)
}

func readSchema(dir fs.FS, name string) (string, error) {
	if info, err := fs.Stat(dir, name); err == nil && info.Size() > maxSchemaBytes {
		return "", fmt.Errorf("%s exceeds 1 MiB", name)
	}
	text, err := fs.ReadFile(dir, name)
	return string(text), err
}
