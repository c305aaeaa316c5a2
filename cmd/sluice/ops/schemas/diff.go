package schemas

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// Pretty returns the text of a schema with one element per line.
func (s Schema) Pretty() string {
	var indented bytes.Buffer
	if s.Format() != Protobuf && json.Indent(&indented, []byte(s.Text), "", "  ") == nil {
		return strings.TrimSpace(indented.String()) + "\n"
	}
	return strings.TrimRight(s.Text, "\n") + "\n"
}

// lines returns everything that identifies a schema, as text to compare.
func (s Schema) lines() string {
	var b strings.Builder
	for _, ref := range s.References {
		fmt.Fprintf(&b, "# reference %s: %s version %d\n", ref.Name, ref.Subject, ref.Version)
	}
	if text := compact(s.Metadata); text != "" {
		fmt.Fprintf(&b, "# metadata %s\n", text)
	}
	if text := compact(s.RuleSet); text != "" {
		fmt.Fprintf(&b, "# rules %s\n", text)
	}
	return b.String() + s.Pretty()
}

// compact returns JSON on one line, or "" for null.
func compact(raw json.RawMessage) string {
	var b bytes.Buffer
	if json.Compact(&b, raw) != nil || b.String() == "null" {
		return ""
	}
	return b.String()
}

// Diff returns the differences of two schemas in the unified format, or "" if there are none.
func Diff(fromLabel, toLabel string, from, to Schema) string {
	return udiff.Unified(fromLabel, toLabel, from.lines(), to.lines())
}
