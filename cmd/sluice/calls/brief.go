package calls

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Brief makes a Metadata request leave out the partitions about which the broker knows no more than any other. The response
// has the digest of all.
const Brief Tag[Empty, Digest] = 0x5265

// Digest is equal for two Metadata responses with the same partitions, leaders, replicas and ISRs, in any order. It is not 0.
type Digest uint64

// DigestOf also tells whether the response names a controller.
func DigestOf(resp *kmsg.MetadataResponse) Digest {
	sum, h := uint64(min(resp.ControllerID, 0))<<1, fnv.New64a()
	var buf []byte
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			buf = append(buf[:0], t.TopicID[:]...)
			for _, n := range slices.Concat([]int32{p.Partition, p.Leader, int32(len(p.ISR))}, slices.Sorted(slices.Values(p.ISR)), p.Replicas) {
				buf = binary.BigEndian.AppendUint32(buf, uint32(n))
			}
			h.Reset()
			_, _ = h.Write(buf) // A hash returns no error.
			sum += h.Sum64()
		}
	}
	return Digest(sum | 1)
}
