package reader

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// Records returns the partition as package lookup searches it, for a high watermark and a last stable offset.
func (r Reader) Records(hw, stable kafkaproto.Offset) lookup.Log { return records{r, hw, stable} }

type records struct {
	reader     Reader
	hw, stable kafkaproto.Offset
}

func (r records) Bounds() (start, hw, stable kafkaproto.Offset) {
	start = r.reader.start()
	return start, r.hw, min(r.hw, max(r.stable, start))
}

func (records) MaxExpanded() int { return batch.ReadLimit() }

func (r records) Segments() []lookup.Segment {
	_, local := r.Tiers()
	return local
}

// Tiers adds the records below the local segments to Segments.
func (r records) Tiers() ([]lookup.Group, []lookup.Segment) {
	v := r.reader.List.View()
	out := make([]lookup.Segment, v.Len())
	for i := range out {
		out[i] = v.At(i).Records()
	}
	return v.RemoteRecords(), out
}

func (r records) Aborted(b batch.Batch) (bool, error) {
	list, err := r.reader.Aborted(b.BaseOffset(), b.NextOffset())
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return false, lookup.ErrMoved
	}
	return slices.ContainsFunc(list, func(a segment.AbortedTxn) bool { return a.ProducerID == b.ProducerID() }), err
}
