package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
)

func (e *env) applyValuesCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "apply RELEASE STATEFULSET DIRECTORY",
		Short:   "Apply the resources that a release's values declare, unless that would delete records",
		Example: "  sluice kubernetes apply sluice sluice /etc/sluice/values",
		Args:    cobra.ExactArgs(3),
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := e.readValues(args[2])
			if err != nil {
				return err
			}

			release, err := kube.OfHook(args[0], e.getenv)
			if err != nil {
				return err
			}
			if _, err := e.reachPods(release, args[1:2]); err != nil {
				return err
			}
			return e.applyValues(f)
		},
	}
}

// readValues also reads the passwords. The Job's Secrets are optional, because a pod that lacks one would stay pending.
func (e *env) readValues(dir string) (*manifest.File, error) {
	f, err := manifest.Load(dir)
	if err != nil {
		return nil, fmt.Errorf("nothing was changed; line N is entry N of that list in the values: %w", err)
	}
	for _, w := range f.Warnings {
		writeTo(e.stderr, "warning: %s\n", w.Error())
	}

	if _, err := f.Passwords(e.environ); err != nil {
		return nil, fmt.Errorf("nothing was changed; each user needs a Secret with its password, which this Job reads as SECRET/KEY: %w", err)
	}
	return f, nil
}

// applyValues waits in a step of its own, because a large file may need longer than the timeout of askBrokers.
func (e *env) applyValues(f *manifest.File) error {
	err := e.askBrokers("the cluster has the declared resources", func(ctx context.Context, c *client) error {
		_, err := c.service().Admin.BrokerMetadata(ctx)
		return err
	})
	if err != nil {
		return refusalAsConflict(err)
	}

	o := applyOptions{form: formTable, refuseLosses: refuseLossOfValues}
	return e.adminFor(0, func(ctx context.Context, c *client) error { return e.apply(ctx, c, f, o) })
}

func refuseLossOfValues(losses []string) error {
	return failf(exitConflict, "nothing was changed: the values would delete %s; correct them, "+
		`or confirm that setting with "sluice topic alter" and upgrade again`, strings.Join(losses, ", and "))
}
