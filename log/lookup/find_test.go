package lookup

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// listIndex has the hashes of the batch at each position.
type listIndex [][]uint32

func (x listIndex) Reach() (int64, kafkaproto.Offset) {
	return int64(len(x)), kafkaproto.Offset(len(x))
}

func (x listIndex) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	for pos, hashes := range slices.Backward(x) {
		if most > 0 && uint32(pos) < limit && slices.Contains(hashes, hash) {
			dst, most = append(dst, uint32(pos)), most-1
		}
	}
	return dst, nil
}

func TestPagesOfSeveralHashesMissNoBatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		index := listIndex(rapid.SliceOf(rapid.SliceOfN(rapid.Uint32Range(0, 3), 0, 2)).Draw(t, "index"))
		var got, want []uint32
		for pos, hashes := range slices.Backward(index) {
			if slices.Contains(hashes, 1) || slices.Contains(hashes, 2) {
				want = append(want, uint32(pos))
			}
		}
		const most = 3
		s := search{hashes: []uint32{1, 2}}
		for limit := uint32(math.MaxUint32); ; limit = got[len(got)-1] {
			found, err := s.positions(index, nil, limit, most)
			if got = append(got, found...); err != nil || len(found) < most {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
