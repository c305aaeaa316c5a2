package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// stallAfter ends an attempt that has received less than stallBytes in that time.
	stallAfter = 5 * time.Second
	stallBytes = 64 << 10
	// attempts are made before readers get the error. The pause between two is up to retryPause times their number.
	attempts   = 3
	retryPause = 100 * time.Millisecond
)

var errStalled = fmt.Errorf("the store has stalled for %v", stallAfter)

// download is one request for consecutive pieces of an object.
type download struct {
	key    string
	pieces []piece // that have no result yet
	// listedIn is the manifest that led to the download, and base and next are the offsets of the object.
	listedIn   bucket.Name
	base, next kafkaproto.Offset
	failures   int
}

// piece is the bytes of one entry. The size of a manifest is -1.
type piece struct {
	key
	offset, size int64
	cost         int64
	decode       func([]byte) (*content, error)
	entry        *entry
}

// attempt makes one request. Each piece is published as soon as it has arrived.
func (l *loader) attempt(d *download) {
	ctx, cancel := context.WithCancelCause(l.ctx)
	defer cancel(nil)
	stall := l.Clock.AfterFunc(stallAfter, func() { cancel(errStalled) })
	defer stall.Stop()
	first, last := d.pieces[0], d.pieces[len(d.pieces)-1]
	l.stats.requests.Add(1)
	err := get(ctx, l.Store, d.key, first.offset, last.offset+last.size-first.offset, func(r io.Reader) error {
		r = &watched{Reader: r, stall: stall}
		for len(d.pieces) > 0 {
			p := d.pieces[0]
			data, err := readSection(r, p.size)
			if err != nil {
				return err
			}
			l.stats.bytes.Add(int64(len(data)))
			c, err := p.decode(data)
			if err != nil {
				return err
			}
			d.pieces, d.failures = d.pieces[1:], 0
			l.finish(d, p.entry, c, nil)
		}
		return nil
	})
	if err != nil {
		l.stats.errors.Add(1)
		if errors.Is(context.Cause(ctx), errStalled) && !IsBad(err) {
			err = fmt.Errorf("get %s: %w", d.key, errStalled)
		}
	}
	l.ended(d, err)
}

// ended repeats a failed attempt, or fails its pieces.
func (l *loader) ended(d *download, err error) {
	if d.failures++; err != nil && (d.failures >= attempts || errors.Is(err, bucket.ErrNotFound) || l.ctx.Err() != nil) {
		n := len(d.pieces)
		if kafkaproto.IsCorrupt(err) { // the later pieces may be intact
			n = 1
		}
		for _, p := range d.pieces[:n] {
			l.finish(d, p.entry, nil, err)
		}
		d.pieces, d.failures = d.pieces[n:], 0
	}
	l.mu.Lock()
	defer l.unlock()
	if len(d.pieces) == 0 {
		l.active--
		l.admit()
		return
	}
	// The number of errors so far spreads the retries of concurrent downloads.
	pause := retryPause * time.Duration(d.failures) * time.Duration(8+l.stats.errors.Load()*5%9) / 16
	l.Clock.AfterFunc(pause, func() { l.retry(d) })
}

func (l *loader) retry(d *download) {
	l.mu.Lock()
	defer l.unlock()
	if l.ctx.Err() == nil {
		l.spawn(d)
	} else {
		l.after = append(l.after, func() { l.ended(d, errClosed) })
	}
}

// watched postpones a timer while a response makes progress.
type watched struct {
	io.Reader
	stall clock.Timer
	bytes int
}

func (w *watched) Read(to []byte) (int, error) {
	n, err := w.Reader.Read(to)
	if w.bytes += n; w.bytes >= stallBytes {
		w.bytes = 0
		w.stall.Reset(stallAfter)
	}
	return n, err
}
