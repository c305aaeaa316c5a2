package segments

import (
	"fmt"
	"math"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// gap stands for retained offsets that no source covers. Every read fails, and its timestamp matches every search, so
// no reader can pass it.
type gap struct{ base, next kafkaproto.Offset }

// covering returns the remote sources that are needed from start to before end, with a gap wherever there is none.
func covering(remotes []*remote, start, end kafkaproto.Offset) (out []*remote) {
	for _, r := range remotes {
		info := r.Info()
		if start >= end || info.Base >= end {
			break
		}
		if info.Next <= start {
			continue
		}
		if info.Base > start {
			out = append(out, &remote{&gap{start, info.Base}})
		}
		out, start = append(out, r), info.Next
	}
	if start < end {
		out = append(out, &remote{&gap{start, end}})
	}
	return out
}

func (g *gap) err() error {
	return fmt.Errorf("offsets %d to %d are in object storage, and this broker has no access to them", g.base, g.next-1)
}

func (g *gap) Info() Info {
	return Info{Base: g.base, Next: g.next, MaxTimestamp: math.MaxInt64, MaxTimestampAt: g.next - 1, WrittenMs: -1}
}

func (g *gap) Read(_, _ kafkaproto.Offset, _ int, _ bool) (segment.Range, error) {
	return segment.Range{}, g.err()
}

func (g *gap) FindTime(int64, kafkaproto.Offset) (batch.Header, int64, bool, error) {
	return batch.Header{}, 0, false, g.err()
}

func (g *gap) ScanHeaders(func(batch.Header, int64) error) error { return g.err() }
func (g *gap) Aborted() ([]segment.AbortedTxn, error)            { return nil, g.err() }
func (g *gap) Records() lookup.Segment                           { return g }

func (g *gap) Name() string                                            { return fmt.Sprintf("offsets %d to %d", g.base, g.next-1) }
func (g *gap) Base() kafkaproto.Offset                                 { return g.base }
func (g *gap) Next() kafkaproto.Offset                                 { return g.next }
func (g *gap) Size() int64                                             { return batch.HeaderSize } // an empty segment would be skipped
func (g *gap) NewestTimestamp() int64                                  { return math.MaxInt64 }
func (g *gap) Seek(kafkaproto.Offset) (int64, error)                   { return 0, g.err() }
func (g *gap) Before(_, _ int64) (int64, error)                        { return 0, g.err() }
func (g *gap) Batch(int64, []byte) (batch.Batch, error)                { return nil, g.err() }
func (g *gap) Scan(_, _ int64, _ func(batch.Batch, int64) error) error { return g.err() }
func (g *gap) Index(keyindex.Field) lookup.Index                       { return nil }
