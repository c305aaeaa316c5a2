package registry

import (
	"context"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/rules"
	"github.com/sluicelog/sluice/controller/meta"
)

const (
	// largeText is the size from which requests take turns, because parsing needs many times the memory of its text.
	largeText = 16 << 10
	// maxBodyValues limits the JSON values of a body, each of which can take 200 bytes when it is decoded.
	maxBodyValues = 100_000
)

var errOverworked = rules.Errorf(rules.TimedOut, "The schemas were not parsed and compared within %v: repeat the request, delete old "+
	"versions, or use a compatibility level that is not transitive.", requestTimeout)

// work admits the parsing of one attempt. A small request can cause much of it, through references and earlier versions.
type work struct {
	ctx     context.Context
	slots   chan struct{}
	schemas *meta.Schemas
	holding bool
	err     error
}

// admit counts a definition with its references, as far as needed to know that it is large.
func (w *work) admit(d *meta.Schema) error {
	const referenceBytes = 64 // ends a cycle of imported references
	size := 0
	for queue := []*meta.Schema{d}; len(queue) > 0 && size < largeText; queue = queue[1:] {
		size += len(queue[0].Text)
		for _, r := range queue[0].References {
			if target := w.schemas.Referenced(queue[0], r); target != nil {
				size, queue = size+referenceBytes, append(queue, target)
			}
		}
	}
	return w.admitBytes(size)
}

func (w *work) admitBytes(size int) error {
	if size >= largeText && !w.holding && w.ctx.Err() == nil {
		w.holding = acquire(w.ctx, w.slots) == nil
	}
	if w.ctx.Err() != nil {
		w.err = errOverworked
	}
	return w.err
}

func (w *work) end() {
	if w.holding {
		<-w.slots
	}
}

// countValues estimates the values of a JSON text by the commas outside its strings.
func countValues(text []byte) (n int) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			n++
		}
	}
	return n + 1
}
