package redrive

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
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
		rest, both := a.without(b), a.within(b)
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

// stored returns what the next run reads after p was committed.
func stored(p Progress) (Progress, error) {
	all := []Progress{{End: p.End}}
	err := addCommitted(all, &kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{{
		Topics: []kmsg.OffsetFetchResponseGroupTopic{{
			Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: p.offset(), Metadata: &p.metadata}},
		}},
	}}})
	return all[0], err
}

func TestProgressSurvivesEveryCommit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, finished := Progress{End: modelOffsets}, [modelOffsets]bool{}
		for range 3 {
			offsets, chosen := drawRanges(t, "finish")
			next, err := stored(p.finish(offsets))
			if p = next; err != nil {
				t.Fatal(err)
			}
			for offset := range int64(modelOffsets) {
				if finished[offset] = finished[offset] || chosen[offset]; p.Pending().Has(offset) == finished[offset] {
					t.Fatalf("offset %d: finished is %t, and pending are %v", offset, finished[offset], p.Pending())
				}
			}
		}
	})
}

func TestScatteredProgressFitsAndShrinks(t *testing.T) {
	const letters, defaultLimit = 20_000, 4096
	random, chosen := rand.New(rand.NewPCG(1, 2)), []Range{}
	for offset := range int64(letters) {
		if random.IntN(2) == 0 {
			chosen = append(chosen, Range{offset, offset + 1})
		}
	}
	p := Progress{End: letters}.finish(RangesOf(chosen...))
	for size := defaultLimit; len(p.Pending()) > 0; size = len(p.metadata) {
		if p = p.finish(p.Pending()[:min(len(p.Pending()), 400)]); len(p.metadata) > size {
			t.Fatalf("the metadata grew from %d to %d bytes", size, len(p.metadata))
		}
	}
	if p.metadata != "" || p.offset() != letters {
		t.Errorf("at the end: offset %d, metadata %q", p.offset(), p.metadata)
	}
}

func TestStoredRangesStayReadable(t *testing.T) {
	got, err := decodeRanges(rangesPrefix + "AQQA+/8DAQYK")
	if err != nil || !slices.Equal(got, Ranges{{3, 4}, {10, 20}}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func FuzzDecodeRanges(f *testing.F) {
	f.Add(Ranges{{3, 4}, {10, 1 << 62}}.encode())
	f.Add(rangesPrefix + "!")
	f.Add("a member id")
	f.Fuzz(func(t *testing.T, metadata string) {
		got, _ := decodeRanges(metadata)
		again, err := decodeRanges(got.encode())
		if err != nil || !slices.Equal(got, again) || !slices.Equal(got, RangesOf(got...)) {
			t.Fatalf("%v became %v, %v", got, again, err)
		}
	})
}
