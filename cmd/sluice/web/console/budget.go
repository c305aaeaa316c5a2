package console

import (
	"bytes"
	"context"
	"errors"
	"path"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// formLimit allows a large form only where it carries a record, a schema, or a position for every partition.
func (r *request) formLimit() int64 {
	switch path.Base(r.http.Pattern) {
	case "produce", "register", "tail", "purge", "trim", "seek", "delete-offsets", "redrive", "discard", "replicas":
		return maxLargeFormBytes
	}
	return maxFormBytes
}

func (r *request) isTail() bool { return path.Base(r.http.Pattern) == "tail" }

// withinBudget runs a handler and renders its page. A request that changes nothing starts again if it has to wait for
// memory.
func (r *request) withinBudget(h handler) error {
	outer := r.ctx
	defer func() { r.ctx = outer }()
	attempt := func(ctx context.Context) (err error) {
		r.ctx, r.response = decode.WithPageLimit(ctx), nil
		if r.client, err = r.console.o.Host.Connect(r.http, r.user); err != nil {
			return err
		}
		defer r.client.Close()
		if r.registry, err = r.console.o.Host.Registry(r.http, r.user); err != nil {
			return err
		}
		r.decoder = r.console.o.Decoder.Or(r.registry)
		p, err := h(r)
		if errors.Is(ctx.Err(), context.Canceled) { // The browser has gone, or the attempt is discarded.
			r.response = nil
		} else {
			r.renderPage(p, err)
		}
		return ctx.Err()
	}
	var err error
	if r.posted() && !r.isTail() {
		err = attempt(outer)
	} else {
		err = memory.HoldFrom(outer).Run(outer, attempt)
	}
	if errors.Is(err, memory.ErrFull) {
		r.response = nil
		r.w.Header().Del("Content-Disposition")
		r.w.Header().Set("Retry-After", "1")
		return ops.Errorf(ops.Unavailable, "%v", err)
	}
	return err
}

// pageBuffer charges a page to its request as it grows.
type pageBuffer struct {
	buf  bytes.Buffer
	hold *memory.Hold
}

func (b *pageBuffer) Write(p []byte) (int, error) {
	const free = 64 << 10
	if grown := 2*b.buf.Cap() + len(p); len(p) > b.buf.Available() && grown > free {
		if err := b.hold.Grow(grown); err != nil {
			return 0, err
		}
	}
	return b.buf.Write(p)
}
