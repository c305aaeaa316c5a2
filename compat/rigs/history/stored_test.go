//go:build synctests

package history

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestStoredCommitsKeepTheirOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := site.Start(t, 1, "offsets.topic.num.partitions=4")
		s.Sluice("topic create t -p 1")
		admin := kadm.NewClient(s.Connect())
		want := []int64{1, 3, 1}
		for _, offset := range want {
			var position kadm.Offsets
			position.AddOffset("t", 0, offset, -1)
			s.Must(admin.CommitAllOffsets(t.Context(), Group, position))
		}

		l := &Load{o: Options{Seeds: s.Seeds()}}
		stored, err := l.readStored()
		s.Must(err)
		if got := stored.offsets[Place{Topic: "t"}]; stored.partial || !slices.Equal(got, want) {
			t.Errorf("got %+v, want %v", stored, want)
		}
	})
}
