package positions

import (
	"context"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/store"
	"github.com/sluicelog/sluice/replica/engine"
)

// maxMarkers is the largest lag that is searched for a record. A consumer's last commit often precedes a transaction marker.
const maxMarkers = 100

// methodLosses returns the loss that each reader will have soon, or nil.
var methodLosses = host.Method[[]reader, []*loss]{
	ID: 0x651, Request: host.JSON[[]reader](), Response: host.JSON[[]*loss](), Timeout: 5 * time.Second,
}

// reader is a group's offset. Read and Written are in offsets per second.
type reader struct {
	Partition partition         `json:"p"`
	Offset    kafkaproto.Offset `json:"offset"`
	Read      float64           `json:"read"`
	Written   float64           `json:"written"`
}

// loss is the time until retention deletes the first record that a reader has not read.
type loss struct {
	InMs   int64 `json:"in_ms"`
	BySize bool  `json:"by_size,omitempty"`
}

// forecast is the result of store.Log.Forecast.
type forecast func(offset kafkaproto.Offset, read, written float64) (in time.Duration, bySize, expected bool)

func (s *Service) serveLosses(ctx context.Context, _ kafkaproto.NodeID, readers []reader) ([]*loss, error) {
	all := make([]*loss, len(readers))
	forecasts := make(map[partition]forecast)
	for i, r := range readers {
		p := s.led(r.Partition)
		if p == nil || ctx.Err() != nil {
			continue
		}

		f, known := forecasts[r.Partition]
		if !known {
			f = p.Log().Forecast()
			forecasts[r.Partition] = f
		}
		offset := max(r.Offset, p.LogStart())
		if in, bySize, expected := f(offset, r.Read, r.Written); expected && mayHaveRecords(p, offset) {
			all[i] = &loss{InMs: in.Milliseconds(), BySize: bySize}
		}
	}
	return all, nil
}

// mayHaveRecords is false if only transaction markers and aborted records follow an offset.
func mayHaveRecords(p *engine.Partition, offset kafkaproto.Offset) bool {
	end := p.HighWatermark()
	if end-offset > maxMarkers {
		return true
	}

	for offset < end {
		r, err := p.Read(offset, 1, engine.ReadUncommitted, true)
		if err != nil || r.Range.Len == 0 {
			return err != nil
		}

		header := make(batch.Batch, batch.HeaderSize)
		_, err = r.Range.ReadAt(header, 0)
		r.Range.Release()
		if err != nil || !isInvisible(p, header) {
			return true
		}
		offset = header.NextOffset()
	}
	return false
}

func isInvisible(p *engine.Partition, header batch.Batch) bool {
	if header.IsControl() || header.Count() == 0 {
		return true
	}
	if !header.IsTransactional() {
		return false
	}

	aborted, err := p.Log().Aborted(header.BaseOffset(), header.BaseOffset()+1)
	return err == nil && slices.ContainsFunc(aborted, func(a store.AbortedTxn) bool { return a.ProducerID == header.ProducerID() })
}
