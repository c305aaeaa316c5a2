package finished

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

const modelOffsets = 40

func drawRanges(t *rapid.T, label string) (Ranges, [modelOffsets]bool) {
	var all []Range
	var model [modelOffsets]bool
	for _, bounds := range rapid.SliceOfN(rapid.SliceOfN(rapid.Int64Range(0, modelOffsets), 2, 2), 0, 4).Draw(t, label) {
		r := Range{bounds[0], min(bounds[1], bounds[0]+6)}
		for offset := r.From; offset < r.To; offset++ {
			model[offset] = true
		}
		all = append(all, r)
	}
	return RangesOf(all...), model
}

func TestSetOperations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, inA := drawRanges(t, "a")
		b, inB := drawRanges(t, "b")
		rest, both := a.Without(b), a.Within(b)
		for offset := range int64(modelOffsets) {
			if rest.Has(offset) != (inA[offset] && !inB[offset]) || both.Has(offset) != (inA[offset] && inB[offset]) {
				t.Fatalf("offset %d: %v without %v is %v, and within it %v", offset, a, b, rest, both)
			}
		}
		if !slices.Equal(rest, RangesOf(rest...)) || rest.Count()+both.Count() != a.Count() {
			t.Fatalf("%v and %v do not divide %v", rest, both, a)
		}
	})
}

func TestCutKeepsExactlyTheOffsetsBelowTheEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		set, has := drawRanges(t, "finished")
		offset, end := rapid.Int64Range(0, modelOffsets).Draw(t, "offset"), rapid.Int64Range(0, modelOffsets).Draw(t, "end")
		gotOffset, metadata := Cut(offset, set.Encode(), end)
		got, err := Decode(metadata)
		for n := range int64(modelOffsets) {
			if err != nil || gotOffset != min(offset, end) || got.Has(n) != (has[n] && n < end) {
				t.Fatalf("%d and %v, cut at %d: got %d and %v, %v", offset, set, end, gotOffset, got, err)
			}
		}
	})
	for metadata, want := range map[string]string{"a member id": "a member id", rangesPrefix + "!": ""} {
		if _, got := Cut(9, metadata, 3); got != want {
			t.Errorf("%q became %q, want %q", metadata, got, want)
		}
	}
}

func TestStoredRangesStayReadable(t *testing.T) {
	got, err := Decode(rangesPrefix + "AQQA+/8DAQYK")
	if err != nil || !slices.Equal(got, Ranges{{3, 4}, {10, 20}}) {
		t.Errorf("got %v, %v", got, err)
	}
}

// periodic returns n ranges, whose distances and lengths repeat with the given periods.
func periodic(n, distances, lengths int64) (rs Ranges) {
	for i := range n {
		from := rs.End() + 1 + i%distances
		rs = append(rs, Range{from, from + 1 + i%lengths})
	}
	return rs
}

// The sample has matches and Huffman codes, as release 0.13 with Go 1.26 wrote them.
func TestCompressedRangesStayReadable(t *testing.T) {
	got, err := Decode(rangesPrefix + "7MpbCcAADMVQctOHf8djzMAEFPITOJBo0Rn3GyrtsMG3spmsJ0/+l08AAAD//w")
	if err != nil || !slices.Equal(got, periodic(300, 7, 3)) {
		t.Errorf("got %v, %v", got, err)
	}
}

// A broker accepts 4,096 bytes of metadata by default.
func TestEveryOtherOfTwoMillionOffsetsFits(t *testing.T) {
	if n := len(periodic(1_000_000, 1, 1).Encode()); n > 4096 {
		t.Errorf("the metadata has %d bytes", n)
	}
}

func FuzzDecodeRanges(f *testing.F) {
	f.Add(Ranges{{3, 4}, {10, 1 << 62}}.Encode())
	f.Add(rangesPrefix + "!")
	f.Add("a member id")
	f.Fuzz(func(t *testing.T, metadata string) {
		got, _ := Decode(metadata)
		again, err := Decode(got.Encode())
		if err != nil || !slices.Equal(got, again) || !slices.Equal(got, RangesOf(got...)) {
			t.Fatalf("%v became %v, %v", got, again, err)
		}
	})
}
