package mirrors

import (
	"math"
	"strings"
	"testing"
)

func TestSourceIDs(t *testing.T) {
	list := AddSourceID(AddSourceID("", "forced", []int64{10, 0}), "planned", nil)
	for _, c := range []struct {
		id        string
		partition int32
		offset    int64
		want      bool
	}{
		{"planned", 7, 99, true}, {"forced", 0, 9, true}, {"forced", 0, 10, false}, {"forced", 1, 0, false},
		{"forced", 2, 0, false}, {"forced", -1, 0, false}, {"plan", 0, 0, false},
	} {
		if HasSourceRecord(list, c.id, c.partition, c.offset) != c.want {
			t.Errorf("%s: want %+v", list, c)
		}
	}
	if full := AddSourceID(strings.Repeat("x", math.MaxInt16-8)+",old", "newer", nil); full != "old,newer" {
		t.Errorf("a full list became %.40q", full)
	}
}

func TestForcedPromotionLimitsOlderSourceIDs(t *testing.T) {
	if got, want := AddSourceID("a,b:3:9", "c", []int64{5, 6, 7}), "a:5:6:7,b:3:6,c:5:6:7"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
