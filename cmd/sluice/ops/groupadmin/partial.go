package groupadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
)

// maxPatience bounds the time for which a list waits for its last groups. It limits only repetitions, so a distant
// broker still gets a whole attempt.
const maxPatience = 5 * time.Second

// partial collects the failures of single groups, so that a list still has the others.
type partial struct {
	failed     map[string]error
	retryUntil time.Time
}

// forList returns an Admin that leaves out the groups that fail. It retries them for a third of the remaining time.
func (a Admin) forList(ctx context.Context) Admin {
	a.partial = &partial{failed: make(map[string]error), retryUntil: patienceEnd(ctx)}
	return a
}

// patienceEnd returns when a list stops waiting for its missing parts.
func patienceEnd(ctx context.Context) time.Time {
	patience := maxPatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/3)
	}
	return time.Now().Add(patience)
}

// fail records the error of groups and returns nil. If p is nil, it returns the error.
func (p *partial) fail(err error, groups ...string) error {
	if p == nil || err == nil {
		return err
	}
	for _, name := range groups {
		p.failed[name] = err
	}
	return nil
}

// retriable returns a failure for which the attempt is worth repeating, and then forgets those of the batch.
func (p *partial) retriable(batch []string) error {
	if p == nil || time.Now().After(p.retryUntil) {
		return nil
	}
	i := slices.IndexFunc(batch, func(name string) bool { return retry.Retriable(p.failed[name]) })
	if i < 0 {
		return nil
	}
	err := p.failed[batch[i]]
	for _, name := range batch {
		delete(p.failed, name)
	}
	return err
}

// err describes the first failure, and counts the others.
func (p *partial) err() error {
	if len(p.failed) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(p.failed)))
	err := ExplainDenial(p.failed[first], "Describe", first)
	if len(p.failed) > 1 {
		err = fmt.Errorf("%w; %d groups failed in all", err, len(p.failed))
	}
	return err
}

// reachable leaves out the groups that are denied or have no coordinator, for which franz-go would fail or delay the others.
func (a Admin) reachable(ctx context.Context, names []string) []string {
	if a.partial == nil {
		return names
	}
	found := a.adm.FindGroupCoordinators(ctx, names...)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		err := found[name].Err
		if err != nil {
			a.partial.failed[name] = fmt.Errorf("group %q: %w", name, err)
		}
		return err != nil
	})
}

// DescribeVisible is Describe without the groups that the client may not describe.
func (a Admin) DescribeVisible(ctx context.Context, names ...string) ([]Group, error) {
	a = a.forList(ctx)
	groups, err := a.Describe(ctx, names...)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(a.partial.failed, func(_ string, err error) bool {
		return errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed)
	})
	return groups, a.partial.err()
}
