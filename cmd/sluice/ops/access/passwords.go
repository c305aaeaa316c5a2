package access

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/passwords"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/meta"
)

// comparedAtOnce keeps a query with the longest names within the call's limit.
const comparedAtOnce = 100

// ErrCannotCompare is the error of a cluster that cannot compare passwords.
var ErrCannotCompare = ops.Errorf(ops.Conflict, "the broker cannot compare passwords: it runs Apache Kafka or a release before 0.14")

// ComparePasswords reports, for each of the users that exist, whether all its credentials have the given password.
// It causes no login, and needs Alter on the cluster.
func ComparePasswords(ctx context.Context, c *ops.Client, byUser map[string]string) (same map[string]bool, err error) {
	same = make(map[string]bool)
	for names := range slices.Chunk(slices.Sorted(maps.Keys(byUser)), comparedAtOnce) {
		queries := make([]passwords.Query, len(names))
		for i, name := range names {
			queries[i].User = name
		}
		stored, err := askPasswords(ctx, c, queries)
		if err != nil {
			return nil, err
		}

		for i, name := range names {
			if queries[i].Proofs, err = proofsOf(byUser[name], stored[name]); err != nil {
				return nil, err
			}
		}
		if stored, err = askPasswords(ctx, c, queries); err != nil {
			return nil, err
		}

		for name, all := range stored {
			if len(all) > 0 {
				same[name] = !slices.ContainsFunc(all, func(c passwords.Credential) bool { return !c.Matches })
			}
		}
	}
	return same, nil
}

func askPasswords(ctx context.Context, c *ops.Client, queries []passwords.Query) (map[string][]passwords.Credential, error) {
	stored, err := ops.Ask(ctx, c, calls.Passwords, queries)
	if errors.Is(err, calls.ErrAbsent) {
		return nil, ErrCannotCompare
	}
	return stored, ops.Explain("compare passwords", err, ops.Missing(err, "Alter", "cluster"))
}

func proofsOf(password string, stored []passwords.Credential) (map[meta.ScramMechanism][]byte, error) {
	proofs := make(map[meta.ScramMechanism][]byte)
	for _, s := range stored {
		if _, known := scramkey.Variants[s.Mechanism]; !known || s.Iterations > meta.MaxScramIterations {
			continue // It then counts as different.
		}
		c, err := scramkey.WithPassword(meta.ScramCredential{Mechanism: s.Mechanism, Iterations: s.Iterations, Salt: s.Salt}, password)
		if err != nil {
			return nil, err
		}
		proofs[s.Mechanism] = passwords.Proof(c)
	}
	return proofs, nil
}
