package volume

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"
)

func TestDeviceKeepsBothLimits(t *testing.T) {
	for name, c := range map[string]struct {
		requests, size int
		iops           float64
		want           time.Duration
	}{
		"an idle device adds only its latency": {1, 4096, 3000, 0},
		"large requests meet the bandwidth":    {125, 1 << 20, 3000, time.Second - deviceBurst},
		"small requests meet the IOPS":         {3000, 4096, 3000, time.Second - deviceBurst},
		"a large request is several":           {25, 1 << 20, 100, time.Second - deviceBurst},
	} {
		limits := throttle{Options: Options{MiBps: 125, IOPS: c.iops, Latency: time.Millisecond}}
		now := time.Now()
		var done time.Time
		for range c.requests {
			done = limits.book(now, c.size)
		}
		if got := done.Sub(now).Round(100 * time.Microsecond); got != c.want+time.Millisecond {
			t.Errorf("%s: took %s, want %s and the latency", name, got, c.want)
		}
	}
}

func TestDeviceMemoryBehavesLikeADisk(t *testing.T) {
	const blocks = 8
	random := rand.New(rand.NewPCG(1, 2))
	m := sparseMemory{pool: make([]byte, (blocks+1)*deviceBlock), slots: make([]uint32, blocks)}
	want, got := make([]byte, blocks*deviceBlock), make([]byte, blocks*deviceBlock)
	for step := range 500 {
		from := random.Int64N(int64(len(want)))
		to := from + random.Int64N(int64(len(want))-from)
		if step%3 == 0 {
			m.discard(from, to)
			clear(want[from:to])
		} else {
			copy(want[from:], bytes.Repeat([]byte{byte(step)}, int(to-from)))
			m.write(want[from:to], from)
		}
		if m.read(got, 0); !bytes.Equal(got, want) {
			t.Fatalf("the contents differ after step %d", step)
		}
	}
}
