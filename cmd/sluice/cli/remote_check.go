package cli

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features/objects/objectstore"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
)

func (e *env) remoteCheckCommand() *cobra.Command {
	var form string
	var overrides []string
	cmd := &cobra.Command{
		Use:   "check [server.properties]",
		Short: "Test the configured object store and its credentials, without a broker",
		Long: `Test the configured object store and its credentials, without a broker.

It writes about 1,000 objects (10 MiB) in a new folder under check/ in the prefix, and removes them. A cluster may be
using the prefix. Run it as the broker's user, with the broker's environment. --timeout bounds each request.
Exits with 1 if a step fails. Versioning and rules that expire objects are only noted.`,
		Example: `  sluice remote check server.properties
  sluice remote check server.properties -o json
  sluice remote check --override sluice.remote.url=file:///mnt/shared/sluice`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			store, closeIdle, err := e.openStore(args, overrides)
			if err != nil {
				return err
			}
			defer closeIdle()
			if store == nil {
				return usagef("%s is not set; name the broker's configuration file", config.RemoteURLKey)
			}
			results := objectstore.Check(e.ctx, store, cmp.Or(e.timeout, time.Minute))
			if err := show(e, form, checkListing(), results); err != nil {
				return err
			}
			if slices.ContainsFunc(results, func(r objectstore.Result) bool { return r.Error != "" }) {
				return failf(exitFailed, "the object store has failed the check")
			}
			return nil
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().StringArrayVar(&overrides, "override", nil, "override a setting, as key=value; may be repeated")
	return cmd
}

func checkListing() listing[objectstore.Result] {
	return listing[objectstore.Result]{
		untruncated: true,
		name:        func(r objectstore.Result) string { return r.Step },
		columns: []column[objectstore.Result]{
			{head: "STEP", cell: func(r objectstore.Result) string { return r.Step }},
			{head: "MS", cell: func(r objectstore.Result) string { return strconv.FormatInt(r.LatencyMs, 10) }},
			{head: "RESULT", cell: checkOutcome},
		},
	}
}

func checkOutcome(r objectstore.Result) string {
	if r.Note != "" {
		return "ok, but " + r.Note
	}
	return cmp.Or(r.Error, "ok")
}

// openStore opens the object store that the settings or the environment name. It returns nil if they name none.
func (e *env) openStore(files, overrides []string) (store bucket.Store, closeIdle func(), err error) {
	layers, err := e.layers(files, overrides)
	if err != nil {
		return nil, nil, err
	}
	loaded, err := e.brokerConfig(layers, "")
	if err == nil {
		store, closeIdle, err = objectstore.Open(loaded.Static, e.surroundings.Network)
	}
	if err != nil {
		return nil, nil, usagef("%w", err)
	}
	return store, closeIdle, nil
}
