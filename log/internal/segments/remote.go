package segments

import (
	"errors"
	"fmt"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/keyindex"
	"github.com/sluicelog/sluice/log/lookup"
	"github.com/sluicelog/sluice/log/segment"
)

// remote confines the failures of a Source that is not on this disk.
type remote struct{ Source }

// confine keeps only the text of a failure, because callers act on what they find in an error's chain.
func confine(err error) error {
	if err == nil || segment.AsPending(err) != nil {
		return err
	}
	return fmt.Errorf("%w: %s", segment.ErrUnavailable, err.Error())
}

// confineScan is confine for a scan, which passes the visitor's own error on.
func confineScan[T any](scan func(func(T, int64) error) error, visit func(T, int64) error) error {
	var own error
	err := scan(func(v T, pos int64) error {
		own = visit(v, pos)
		return own
	})
	if own != nil && errors.Is(err, own) {
		return own
	}
	return confine(err)
}

func (r *remote) Read(off, limit kafkaproto.Offset, maxBytes int, minOne bool) (segment.Range, error) {
	rg, err := r.Source.Read(off, limit, maxBytes, minOne)
	return rg, confine(err)
}

func (r *remote) FindTime(ts int64, from kafkaproto.Offset) (batch.Header, int64, bool, error) {
	h, pos, found, err := r.Source.FindTime(ts, from)
	return h, pos, found, confine(err)
}

func (r *remote) ScanHeaders(visit func(batch.Header, int64) error) error {
	return confineScan(r.Source.ScanHeaders, visit)
}

func (r *remote) Aborted() ([]segment.AbortedTxn, error) {
	list, err := r.Source.Aborted()
	return list, confine(err)
}

func (r *remote) Records() lookup.Segment { return remoteRecords{r.Source.Records()} }

type remoteRecords struct{ lookup.Segment }

func (r remoteRecords) Seek(off kafkaproto.Offset) (int64, error) {
	pos, err := r.Segment.Seek(off)
	return pos, confine(err)
}

func (r remoteRecords) Before(pos, n int64) (int64, error) {
	at, err := r.Segment.Before(pos, n)
	return at, confine(err)
}

func (r remoteRecords) Batch(pos int64, buf []byte) (batch.Batch, error) {
	b, err := r.Segment.Batch(pos, buf)
	return b, confine(err)
}

func (r remoteRecords) Scan(from, to int64, visit func(batch.Batch, int64) error) error {
	return confineScan(func(each func(batch.Batch, int64) error) error { return r.Segment.Scan(from, to, each) }, visit)
}

func (r remoteRecords) Index(f keyindex.Field) lookup.Index {
	if index := r.Segment.Index(f); index != nil {
		return remoteIndex{index}
	}
	return nil
}

type remoteIndex struct{ lookup.Index }

func (r remoteIndex) Find(dst []uint32, hash, limit uint32, most int) ([]uint32, error) {
	found, err := r.Index.Find(dst, hash, limit, most)
	return found, confine(err)
}
