package activity

import (
	"math/rand/v2"
	"testing"
)

func TestBatchWatch(t *testing.T) {
	for name, c := range map[string]struct {
		least, most, recordSize int
		window                  int
		heldBack                bool
	}{
		"Java's default":         {least: 16200, most: 16200, recordSize: 1000, window: 5, heldBack: true},
		"records of mixed sizes": {least: 12000, most: 16384, recordSize: 3000, window: 5, heldBack: true},
		"compressed":             {least: 14500, most: 16000, recordSize: 50, window: 5, heldBack: true},
		"a window with space":    {least: 16200, most: 16200, recordSize: 1000, window: 3},
		"a wider window":         {least: 19000, most: 20000, recordSize: 200, window: 30},
		"responses counted late": {least: 16200, most: 16200, recordSize: 1000, window: 6, heldBack: true},
		"closed by linger.ms":    {least: 20000, most: 60000, recordSize: 200, window: 5},
		"single small records":   {least: 300, most: 300, recordSize: 300, window: 5},
		"large batches":          {least: 262000, most: 262000, recordSize: 1000, window: 5},
	} {
		rng := rand.New(rand.NewPCG(1, 2))
		var w BatchWatch
		var named int64
		for i := range 4 * watchedBatches {
			size := c.least + rng.IntN(c.most-c.least+1)
			named += w.Note(size, size/c.recordSize, 1+i%c.window)
		}

		if (named > 0) != c.heldBack {
			t.Errorf("%s: %d bytes are held back", name, named)
		}
	}
}
