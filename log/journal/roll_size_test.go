package journal

import "testing"

func TestFileSizeFollowsTheState(t *testing.T) {
	for checkpoint, want := range map[int64]int64{
		100:      2 << 20,
		1 << 20:  32 << 20,
		3 << 20:  64 << 20,
		50 << 20: 100 << 20,
	} {
		if got := (Options{}).withDefaults().rollAt(checkpoint); got != want {
			t.Errorf("a file with a checkpoint of %d bytes ends at %d, want %d", checkpoint, got, want)
		}
	}
}
