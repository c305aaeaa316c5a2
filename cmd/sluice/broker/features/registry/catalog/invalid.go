package catalog

import (
	"context"
	"errors"
	"iter"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// Invalid yields the visible definitions that could not be parsed when they were imported, except those that Recheck
// has parsed since. It does not block.
func (c *Catalog) Invalid(s *meta.Schemas) iter.Seq[*meta.Schema] {
	return func(yield func(*meta.Schema) bool) {
		for d := range s.Invalid() {
			if valid, _ := c.rechecked.Load(key{d.Context, d.ID}); valid != true && !s.Hidden(d) && !yield(d) {
				return
			}
		}
	}
}

// Recheck parses each invalid definition once, because the release that imported it may have accepted less.
func (c *Catalog) Recheck(ctx context.Context, s *meta.Schemas) {
	for d := range s.Invalid() {
		if _, done := c.rechecked.Load(key{d.Context, d.ID}); done || s.Hidden(d) || ctx.Err() != nil {
			continue
		}
		if _, err := c.Compile(s, d); !errors.Is(err, memory.ErrFull) {
			c.rechecked.Store(key{d.Context, d.ID}, err == nil)
		}
	}
}
