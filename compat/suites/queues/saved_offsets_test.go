package queues

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

func TestSavedOffsetsComeBackWithTheirMetadata(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOperator(t, 3)
		o.Sluice("topic create t -p 8")
		o.Sluice("produce t -p 0", "a", "b", "c")
		admin := kadm.NewClient(o.Connect())

		committed := kadm.Offsets{}
		for partition, metadata := range []string{
			"finished:3-99", " two  words ", "one\r\nt 1 0\n", `"it's" \ <a>,;/`, "\xff\x00\xfe\x80", "\x00\x1b[2J\u202e\ufeff\ufffd é😀", "",
			strings.Repeat("\x01", 4096),
		} {
			committed.Add(kadm.Offset{Topic: "t", Partition: int32(partition), LeaderEpoch: -1, Metadata: metadata})
		}
		committed.Add(kadm.Offset{Topic: "t", At: 2, LeaderEpoch: -1, Metadata: "finished:3-99"})
		o.Eventually(func() error { return admin.CommitAllOffsets(o.Context(), "g", committed) })

		for _, form := range []string{"json", "jsonl"} {
			saved := o.Try("group offsets g -o " + form)
			o.Expect(0, "warning: the reset erases the offset metadata of t/0, t/1, t/2, t/3, t/4 and 2 more", "group seek g --to end")
			seek := o.Try("group seek g --to-file -", saved.Stdout)
			if said := saved.Stderr + seek.Stderr; strings.Contains(said, "warning") {
				t.Errorf("-o %s: %s", form, said)
			}

			fetched, err := admin.FetchOffsets(o.Context(), "g")
			o.Must(err)
			for partition, want := range committed["t"] {
				if got := fetched["t"][partition]; got.At != want.At || got.Metadata != want.Metadata {
					t.Errorf("-o %s: partition %d has %d %.80q, want %d %.80q", form, partition, got.At, got.Metadata, want.At, want.Metadata)
				}
			}
		}

		whole := o.Sluice("group offsets g -o json")
		bare := o.Try("group offsets g -o name")
		seek := o.Try("group seek g --to-file -", bare.Stdout)
		if !strings.Contains(bare.Stderr, "omits the metadata") || !strings.Contains(seek.Stderr, "erases the offset metadata") {
			t.Errorf("the metadata is lost without a warning: %s%s", bare.Stderr, seek.Stderr)
		}
		o.prints("group offsets g -o name", strings.Fields(bare.Stdout)...)

		o.Sluice("topic trim t -p 0 --to 3 --yes")
		if said := o.Try("group seek g --to-file -", whole).Stderr; !strings.Contains(said, "metadata of t/0 is not copied") {
			t.Errorf("after a trim: %s", said)
		}
	})
}
