package prefixes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/sluicelog/sluice/controller/limit"
)

// Trial collects the dry runs of one operation, so that the limits judge them together. It is safe for concurrent use.
type Trial struct {
	mu      sync.Mutex
	planned map[string]limit.Planned
}

type trialKey struct{}

// WithTrial returns a context whose dry runs leave the limits to a trial. If ctx has one already, the trial is nil.
func WithTrial(ctx context.Context) (context.Context, *Trial) {
	if ctx.Value(trialKey{}) != nil {
		return ctx, nil
	}
	t := &Trial{planned: make(map[string]limit.Planned)}
	return context.WithValue(ctx, trialKey{}, t), t
}

// Note adds a dry run to the context's trial, and reports whether there is one.
func Note(ctx context.Context, p limit.Planned) bool {
	t, found := ctx.Value(trialKey{}).(*Trial)
	if !found {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	earlier := t.planned[p.Name]
	settings := make(map[string]string)
	maps.Copy(settings, earlier.Config)
	maps.Copy(settings, p.Config)
	t.planned[p.Name] = limit.Planned{
		Name: p.Name, Partitions: cmp.Or(p.Partitions, earlier.Partitions), Replicas: cmp.Or(p.Replicas, earlier.Replicas), Config: settings,
	}
	return true
}

// Planned returns the noted topics in the order of their names.
func (t *Trial) Planned() []limit.Planned {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.SortedFunc(maps.Values(t.planned), func(a, b limit.Planned) int { return cmp.Compare(a.Name, b.Name) })
}
