package offsets

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"
	"unicode/utf8"
)

// FuzzParseTable checks that an accepted table survives being written and parsed again.
func FuzzParseTable(f *testing.F) {
	f.Add("\ufefforders,0,5\r\n# note\norders/1/7\n\npay 0 9223372036854775807")
	f.Fuzz(func(t *testing.T, text string) {
		table, err := ParseTable(strings.NewReader(text))
		if err != nil || !utf8.ValidString(text) {
			return
		}
		var written []byte
		for p, offset := range table {
			written = fmt.Appendf(written, "%s %d %d\n", p.Topic, p.Number, offset)
		}
		if again, err := ParseTable(bytes.NewReader(written)); err != nil || !maps.Equal(table, again) {
			t.Fatalf("%v became %v, %v", table, again, err)
		}
	})
}
