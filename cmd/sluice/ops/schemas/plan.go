package schemas

import (
	"context"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/input"
)

// CheckName rejects a subject that looks like another, unless it exists. Its schemas would skip the other's check of
// compatibility.
func (r *Registry) CheckName(ctx context.Context, subject string) error {
	if subject == "" {
		return ops.Errorf(ops.Invalid, "the subject is empty")
	}
	odd := input.NewName("subject", subject)
	if odd == nil {
		return nil
	}

	numbers, err := optional(r.Numbers(ctx, subject, true))
	if err != nil || len(numbers) > 0 {
		return err
	}
	return odd
}

// Incompatible returns the error for the reasons that Check has given, or nil if there are none.
func Incompatible(subject string, reasons []string) error {
	if len(reasons) == 0 {
		return nil
	}
	return ops.Errorf(ops.Conflict, "the schema is incompatible with subject %q: %s", subject, strings.Join(reasons, "; "))
}

// PlanDelete returns the versions that Delete would remove, or the reason why it would fail.
func (r *Registry) PlanDelete(ctx context.Context, subject string, number int, permanent bool) ([]Version, error) {
	versions, err := r.Versions(ctx, subject, permanent)
	if err != nil {
		return nil, err
	}
	if number == Latest {
		latest, err := r.Version(ctx, subject, Latest)
		if err != nil {
			return nil, err
		}
		number = latest.Number
	}

	versions = slices.DeleteFunc(versions, func(v Version) bool { return number != 0 && v.Number != number })
	if len(versions) == 0 {
		return nil, ops.Errorf(ops.NotFound, "subject %q has no version %d", subject, number)
	}
	if err := versions[0].checkOwn(); err != nil {
		return nil, err
	}
	return versions, r.checkUnreferenced(ctx, versions)
}
