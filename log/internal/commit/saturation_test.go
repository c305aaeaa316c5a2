package commit

import (
	"testing"
	"time"
)

// saturatedShare runs equal rounds for a minute and returns the share that ended saturated.
func saturatedShare(s *saturation, every time.Duration, bytes int64) float64 {
	start, rounds, saturated := s.start, time.Minute/every, 0
	for i := range rounds {
		if s.observe(start+(i+1)*every, bytes) {
			saturated++
		}
	}
	return float64(saturated) / float64(rounds)
}

func TestSaturation(t *testing.T) {
	for _, c := range []struct {
		name        string
		every       time.Duration
		bytes       int64
		least, most float64
	}{
		{"a fast disk that keeps up", time.Millisecond, 200 << 10, 0, 0},
		{"occasional large batches", time.Second, 8 << 20, 0, 0},
		{"a disk that is limited by IOPS", 200 * time.Millisecond, 4 << 20, 0, 0},
		{"a backlog, with a periodic retry", 50 * time.Millisecond, 8 << 20, 0.94, 0.96},
	} {
		if got := saturatedShare(&saturation{}, c.every, c.bytes); got < c.least || got > c.most {
			t.Errorf("%s: %.3f of the rounds were saturated, want %v to %v", c.name, got, c.least, c.most)
		}
	}
}

func TestSaturationEndsWithTheLoad(t *testing.T) {
	var s saturation
	if !s.observe(saturationWindow, 64<<20) {
		t.Fatal("a backlog does not count as saturated")
	}
	if s.observe(2*saturationWindow, 200) {
		t.Error("still saturated after a window with one small append")
	}
}
