package offsets

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestParseTableFromSpreadsheets(t *testing.T) {
	want := Table{{Topic: "orders", Number: 0}: 5, {Topic: "orders", Number: 1}: 7}
	for _, text := range []string{
		"orders/0/5\r\norders/1/7\r\n", "orders;0;5\rorders;1;7\r", "sep=;\nTopic;Partition;Offset\norders;0;5\n;;\norders;1;7",
		"Offsets of billing;;\nExported 2026-01-01\n\nTopic;Partition;Offset\norders;0;5\norders;1;7",
		"\ufefforders,0,5\r\n\ufefforders,1,7\r\n",
		"#TYPE Row\r\n\"Offset\",\"Topic\",\"Partition\"\r\n\"5\",\"orders\",\"0\"\r\n\"7\",\"orders\",\"1\"\r\n",
	} {
		if got, err := ParseTable(text); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"orders;0;1,234", "orders;0;1.234", "orders,0,1E+06", "orders,O,5\norders,1,7"} {
		if got, err := ParseTable(text); err == nil || !strings.Contains(err.Error(), "line 1") {
			t.Errorf("%q: got %v, %v; want an error that names line 1", text, got, err)
		}
	}
}

// FuzzParseTable checks that an accepted table survives being written and parsed again.
func FuzzParseTable(f *testing.F) {
	f.Add("orders,0,5\r\n# note\norders/1/7\n\npay 0 9223372036854775807")
	f.Fuzz(func(t *testing.T, text string) {
		table, err := ParseTable(text)
		if err != nil || !utf8.ValidString(text) {
			return
		}
		var written []byte
		for p, offset := range table {
			written = fmt.Appendf(written, "%s %d %d\n", p.Topic, p.Number, offset)
		}
		if again, err := ParseTable(string(written)); err != nil || !maps.Equal(table, again) {
			t.Fatalf("%v became %v, %v", table, again, err)
		}
	})
}
