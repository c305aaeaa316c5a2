package cli

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

// groupRow is one group of a list.
type groupRow struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocol_type"`
	Coordinator  int32  `json:"coordinator"`
	Lag          *int64 `json:"lag"` // null if unknown
}

func (e *env) groupListCommand() *cobra.Command {
	var form string
	var states, types []string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List groups with their type and lag",
		Example: `  sluice group list
  sluice group list --state empty
  sluice group list --type share
  sluice group list -o json`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			for _, t := range types {
				if !wantedState([]string{"classic", "consumer", "share", "streams"}, t) {
					return usagef("invalid --type %q: must be classic, consumer, share or streams", t)
				}
			}
			return e.admin(func(ctx context.Context, c *client) error {
				found, err := c.groups().List(ctx)
				if err != nil {
					return err
				}
				var rows []groupRow
				for _, g := range found {
					if wantedState(states, g.State) && wantedState(types, g.GroupType) {
						rows = append(rows, groupRow{g.Group, g.State, g.GroupType, g.ProtocolType, g.Coordinator, nil})
					}
				}
				if form != formName {
					if err := addLag(ctx, c, rows); err != nil {
						e.say("the lag is unknown: %v", err)
					}
				}
				return show(e, form, groupListing(), rows)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in these states: stable, empty, ...")
	cmd.Flags().StringSliceVar(&types, "type", nil, "only groups of these types: classic, consumer, share, streams")
	return cmd
}

// addLag sets the total lag of each group whose partitions are all available.
func addLag(ctx context.Context, c *client, rows []groupRow) error {
	var names []string
	for _, r := range rows {
		names = append(names, r.Name)
	}
	groups, err := c.groups().Describe(ctx, names...)
	if err != nil {
		return err
	}
	lags, err := c.groups().Lag(ctx, groups)
	if err != nil {
		return err
	}
	for i, r := range rows {
		total, known := int64(0), true
		for _, p := range lags[r.Name] {
			total, known = total+p.Lag, known && p.End >= 0
		}
		if known {
			rows[i].Lag = &total
		}
	}
	return nil
}

func wantedState(states []string, state string) bool {
	for _, s := range states {
		if strings.EqualFold(s, state) {
			return true
		}
	}
	return len(states) == 0
}

func groupListing() listing[groupRow] {
	return listing[groupRow]{
		name: func(g groupRow) string { return g.Name },
		columns: []column[groupRow]{
			{head: "NAME", cell: func(g groupRow) string { return g.Name }},
			{head: "STATE", cell: func(g groupRow) string { return g.State }},
			{head: "PROTOCOL", cell: func(g groupRow) string { return g.ProtocolType }},
			{head: "TYPE", cell: func(g groupRow) string { return g.Type }},
			{head: "COORDINATOR", cell: func(g groupRow) string { return strconv.Itoa(int(g.Coordinator)) }, wide: true},
			{head: "LAG", cell: func(g groupRow) string {
				if g.Lag == nil {
					return "-"
				}
				return strconv.FormatInt(*g.Lag, 10)
			}},
		},
	}
}
