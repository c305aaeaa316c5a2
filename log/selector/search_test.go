package selector

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto/batch"
)

// Texts are made of prefixes of the piece, so that partial matches overlap.
func TestLikeWithLongPieces(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		piece := []rune(rapid.StringMatching(`(a|aaa|aab){20,40}|[aä_]{60,64}`).Draw(t, "piece"))
		text := ""
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, len(piece)), 1, 6).Draw(t, "cuts") {
			text += strings.ReplaceAll(string(piece[:len(piece)-n]), "_", rapid.SampledFrom([]string{"a", "ä", "\xff"}).Draw(t, "any"))
		}
		want := regexp.MustCompile(strings.ReplaceAll(string(piece), "_", ".") + ".*a").MatchString(text)
		if got := compile(t, "value LIKE '%"+string(piece)+"%a%'").Matcher(0, nil).Match(&batch.Record{Value: []byte(text)}); got != want {
			t.Fatalf("%q in %q: got %v", string(piece), text, got)
		}
	})
}

// A matcher that has seen other records, with many headers, agrees with a new one on a record with few.
func TestExtractedFields(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := compile(t, expressions(t, 3))
		m := f.Matcher(0, nil)
		for range 4 {
			r := drawn(t)
			r.Headers = append(r.Headers, drawn(t).Headers...)[:rapid.IntRange(0, 4).Draw(t, "headers")]
			want := f.Matcher(0, nil).Match(&r)
			r.Headers = append(r.Headers, make([]batch.RecordHeader, fewHeaders+1)...)
			if got := m.Match(&r); got != want {
				t.Fatalf("%s on %+v: got %v", f, r, got)
			}
		}
	})
}

// BenchmarkLikeWorstCase matches patterns that almost fit everywhere. Throughput should not depend on their length.
func BenchmarkLikeWorstCase(b *testing.B) {
	const unit = "abcdefghijklmnopq"
	r := batch.Record{Value: bytes.Repeat([]byte(unit), 1<<16)}
	for _, piece := range []string{"___", strings.Repeat("_", 63), strings.Repeat(unit, 3), strings.Repeat(unit, 230)} {
		b.Run(fmt.Sprintf("%c%d", piece[0], len(piece)), func(b *testing.B) {
			m := compile(b, "value LIKE '%"+piece+"z%'").Matcher(0, nil)
			b.SetBytes(int64(len(r.Value)))
			for b.Loop() {
				m.Match(&r)
			}
		})
	}
}
