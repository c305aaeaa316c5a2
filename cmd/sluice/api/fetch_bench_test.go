package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BenchmarkFetch measures a fetch of eight partitions, with the client's allocations for reading the frame.
func BenchmarkFetch(b *testing.B) {
	for name, size := range map[string]int{"copied": 100, "ranges": sendfileFrom} {
		b.Run(name, func(b *testing.B) {
			r := newRig(b, rigOptions{})
			topic, c := r.create("t", 8), r.dial()
			var asks []asking
			for n := range int32(8) {
				r.fill(topic, n, 1, size)
				asks = append(asks, asking{topic: topic, partition: n})
			}
			req := fetchOf(asks...)
			req.SetVersion(17)
			raw := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
			b.ReportAllocs()
			for b.Loop() {
				c.write(raw)
				if frame, err := c.frame(); err != nil || len(frame) < 8*size {
					b.Fatal(len(frame), err)
				}
			}
		})
	}
}
