package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/ops/settings"
)

type settingRow = settings.Setting

func (e *env) configGetCommand() *cobra.Command {
	var form string
	var all bool
	cmd := &cobra.Command{
		Use:   "get (topic NAME | group NAME | broker [ID]) [KEY...]",
		Short: "Show the non-default settings of a topic, group or broker",
		Long:  "Without a broker ID, it shows the settings that have the same value on all running brokers.",
		Example: `  sluice config get group workers
  sluice config get topic orders retention.ms segment.bytes
  sluice config get broker --all -o wide
  sluice config get broker 1 log.retention.ms -o json`,
		Args:              e.minArgs(1, "topic NAME, group NAME or broker [ID]"),
		ValidArgsFunction: e.completeResource,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			r, err := parseResource(args)
			if err != nil {
				return err
			}
			return e.admin(func(ctx context.Context, c *client) error {
				found, err := settings.Describe(ctx, c.service(), r.target())
				if err != nil {
					return err
				}
				settings.MarkUneven(ctx, c.service(), r.target(), found)
				rows, err := settingRows(found, r, all)
				if err != nil {
					return err
				}
				if len(rows) == 0 {
					e.say("all settings have their default values; use --all to show them")
				}
				return e.showWithOverrides(form, rows)
			})
		},
	}
	outputFlag(cmd, &form, formTable)
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include settings with default values")
	return cmd
}

// settingRows picks the keys asked for, else those that are not defaults, else all.
func settingRows(found []settingRow, r resource, all bool) ([]settingRow, error) {
	rows := slices.DeleteFunc(found, func(s settingRow) bool {
		return len(r.rest) > 0 && !slices.Contains(r.rest, s.Name) || len(r.rest) == 0 && !all && s.Source == "default" && s.OnBrokers == nil
	})
	for _, key := range r.rest {
		if !slices.ContainsFunc(rows, func(row settingRow) bool { return row.Name == key }) {
			if err := r.target().CheckKey(key); err != nil {
				return nil, err
			}
			if r.target() == settings.Broker(-1) {
				return nil, failf(exitNotFound, "the brokers report no common value of %q; give a broker ID", key)
			}
			return nil, failf(exitNotFound, "the broker does not report a setting named %q", key)
		}
	}
	return rows, nil
}

// settingText adds the duration or size that a value stands for, but only on a terminal: scripts read the bare number.
func (e *env) settingText(name, value string) string {
	if readable := settings.WithUnit(name, value); readable != "" && isTerminal(e.stdout) {
		return value + " (" + readable + ")"
	}
	return value
}

func (e *env) settingListing() listing[settingRow] {
	return listing[settingRow]{
		name: func(r settingRow) string { return r.Name },
		columns: []column[settingRow]{
			{head: "NAME", cell: func(r settingRow) string { return r.Name }},
			{head: "VALUE", cell: func(r settingRow) string { return e.settingText(r.Name, valueText(r.Value, r.Sensitive)) }},
			{head: "SOURCE", cell: func(r settingRow) string { return r.Source }},
			{head: "DEFAULT", cell: func(r settingRow) string { return e.settingText(r.Name, valueText(r.Default, false)) }, wide: true},
		},
	}
}

// showWithOverrides marks the rows that override a value or are overridden. Only a terminal gets a column for that, because
// scripts read the last one.
func (e *env) showWithOverrides(form string, rows []settingRow) error {
	l := e.settingListing()
	marked := slices.DeleteFunc(slices.Clone(rows), func(r settingRow) bool { return overrideNote(r) == "" })
	if len(marked) > 0 && isTerminal(e.stdout) {
		l.columns = append(l.columns, column[settingRow]{head: "NOTE", cell: overrideNote})
		return show(e, form, l, rows)
	}

	if err := show(e, form, l, rows); err != nil {
		return err
	}
	for _, r := range marked {
		e.say("note: %s: %s", r.Name, overrideNote(r))
	}
	return nil
}

func overrideNote(r settingRow) string {
	var notes []string
	if len(r.OverriddenOn) > 0 {
		notes = append(notes, fmt.Sprintf("overridden by %s on brokers %v", r.OverriddenBy, r.OverriddenOn))
	} else if r.OverriddenBy != "" {
		notes = append(notes, "overridden by "+r.OverriddenBy)
	}
	if uneven := r.Uneven(); uneven != "" {
		notes = append(notes, uneven)
	}
	for _, layer := range r.Hidden() {
		notes = append(notes, fmt.Sprintf("overrides %s (%s)", valueText(layer.Value, false), settings.SourceName(layer.Source)))
	}
	return strings.Join(notes, "; ")
}

// valueText shows a value in a table, where "" and none must not look alike.
func valueText(v *string, sensitive bool) string {
	switch {
	case sensitive:
		return "(hidden)"
	case v == nil:
		return "-"
	case *v == "":
		return `""`
	}
	return *v
}
