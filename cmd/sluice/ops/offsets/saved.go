package offsets

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// memberIDPattern matches the member id of a classic group, and the one that franz-go chooses in a consumer group.
var memberIDPattern = regexp.MustCompile(`-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$|^[\w-]{21}[AQgw]==$`)

// HoldsState reports whether a consumer may need the metadata of an offset. franz-go commits its member id, and never reads it.
func HoldsState(metadata string) bool {
	return metadata != "" && !memberIDPattern.MatchString(metadata)
}

// ParseSaved reads offsets that were saved as JSON by sluice group offsets, or without metadata as a table.
func ParseSaved(text string) (groupadmin.Positions, error) {
	table, err := ParseTable(text)
	if start := strings.TrimLeft(text, " \t\r\n"); err != nil && strings.IndexAny(start, "[{") == 0 { // A table's title can begin so too.
		return parseSavedJSON(text)
	}
	if err != nil {
		return nil, err
	}

	saved := make(groupadmin.Positions)
	for p, offset := range table {
		saved[p] = groupadmin.Position{Offset: offset}
	}
	return saved, nil
}

// savedOffset is an entry that shows which fields a file lacks.
type savedOffset struct {
	Topic          string `json:"topic"`
	Partition      *int32 `json:"partition"`
	Offset         *int64 `json:"offset"`
	Metadata       string `json:"metadata"`
	MetadataBase64 []byte `json:"metadata_base64"`
}

func parseSavedJSON(text string) (groupadmin.Positions, error) {
	entries, err := jsonEntries(text)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, ops.Errorf(ops.Invalid, "no offsets are listed")
	}

	saved := make(groupadmin.Positions)
	for i, entry := range entries {
		p, at, err := parseEntry(entry)
		if err != nil {
			return nil, ops.Errorf(ops.Invalid, "entry %d: %v", i+1, err)
		}
		if _, repeated := saved[p]; repeated {
			return nil, ops.Errorf(ops.Invalid, "entry %d: %s/%d is listed twice", i+1, p.Topic, p.Number)
		}
		saved[p] = at
	}
	return saved, nil
}

// jsonEntries returns the values of a text, with each array replaced by its elements.
func jsonEntries(text string) (entries []json.RawMessage, _ error) {
	if !utf8.ValidString(text) { // The decoder would replace bytes of the metadata.
		return nil, ops.Errorf(ops.Invalid, "the JSON is not UTF-8: save it as UTF-8")
	}

	for decoder := json.NewDecoder(strings.NewReader(text)); ; {
		var value json.RawMessage
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			return entries, nil
		}
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			line := 1 + strings.Count(text[:min(int(syntax.Offset), len(text))], "\n")
			return nil, ops.Errorf(ops.Invalid, "line %d: invalid JSON: %v", line, err)
		}
		if err != nil {
			return nil, ops.Errorf(ops.Invalid, "the JSON is incomplete: %v", err)
		}

		var elements []json.RawMessage
		if json.Unmarshal(value, &elements) != nil {
			elements = []json.RawMessage{value}
		}
		entries = append(entries, elements...)
	}
}

func parseEntry(entry json.RawMessage) (p ops.Partition, at groupadmin.Position, _ error) {
	var o savedOffset
	err := json.Unmarshal(entry, &o)
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok { // It is inside an UnmarshalTypeError.
		return p, at, fmt.Errorf(`"metadata_base64": %w`, corrupt)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return p, at, fmt.Errorf("%q cannot be a JSON %.40s", wrong.Field, wrong.Value)
	}
	if err != nil || o.Topic == "" || o.Partition == nil || o.Offset == nil {
		return p, at, errors.New(`expected an object with "topic", "partition" and "offset"`)
	}
	if *o.Partition < 0 || *o.Offset < 0 {
		return p, at, fmt.Errorf("partition %d and offset %d must not be negative", *o.Partition, *o.Offset)
	}

	at = groupadmin.Position{Offset: *o.Offset, Metadata: o.Metadata}
	if o.MetadataBase64 != nil {
		at.Metadata = string(o.MetadataBase64)
	}
	return ops.Partition{Topic: o.Topic, Number: *o.Partition}, at, nil
}
