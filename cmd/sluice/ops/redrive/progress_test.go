package redrive

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
)

const modelOffsets = 40

func drawRanges(t *rapid.T, label string) (finished.Ranges, [modelOffsets]bool) {
	var all []finished.Range
	var model [modelOffsets]bool
	for _, bounds := range rapid.SliceOfN(rapid.SliceOfN(rapid.Int64Range(0, modelOffsets), 2, 2), 0, 4).Draw(t, label) {
		r := finished.Range{From: bounds[0], To: min(bounds[1], bounds[0]+6)}
		for offset := r.From; offset < r.To; offset++ {
			model[offset] = true
		}
		all = append(all, r)
	}
	return finished.RangesOf(all...), model
}

// stored returns what the next run reads after p was committed.
func stored(p Progress) (Progress, error) {
	all, err := committedIn(&kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{{
		Topics: []kmsg.OffsetFetchResponseGroupTopic{{
			Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: p.offset(), Metadata: &p.metadata}},
		}},
	}}}, 1)
	return Progress{End: p.End}.with(all[0], p.End), err
}

func TestProgressSurvivesEveryCommit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p, done := Progress{End: modelOffsets}, [modelOffsets]bool{}
		for range 3 {
			offsets, chosen := drawRanges(t, "finish")
			next, err := stored(p.finish(offsets))
			if p = next; err != nil {
				t.Fatal(err)
			}
			for offset := range int64(modelOffsets) {
				if done[offset] = done[offset] || chosen[offset]; p.Pending().Has(offset) == done[offset] {
					t.Fatalf("offset %d: finished is %t, and pending are %v", offset, done[offset], p.Pending())
				}
			}
		}
	})
}

func TestScatteredProgressFitsAndShrinks(t *testing.T) {
	const letters, defaultLimit = 20_000, 4096
	random, chosen := rand.New(rand.NewPCG(1, 2)), []finished.Range{}
	for offset := range int64(letters) {
		if random.IntN(2) == 0 {
			chosen = append(chosen, finished.Range{From: offset, To: offset + 1})
		}
	}
	p := Progress{End: letters}.finish(finished.RangesOf(chosen...))
	for size := defaultLimit; len(p.Pending()) > 0; size = len(p.metadata) {
		if p = p.finish(p.Pending()[:min(len(p.Pending()), 400)]); len(p.metadata) > size {
			t.Fatalf("the metadata grew from %d to %d bytes", size, len(p.metadata))
		}
	}
	if p.metadata != "" || p.offset() != letters {
		t.Errorf("at the end: offset %d, metadata %q", p.offset(), p.metadata)
	}
}
