package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
)

const groupFlags = connectionFlags + ` list describe delete reset-offsets group=* all-groups offsets timeout=
	topic=* all-topics to-earliest to-latest to-offset= shift-by= dry-run execute`

func consumerGroups(c *call) error {
	action, err := c.oneOf("list", "describe", "delete", "reset-offsets")
	if err != nil {
		return err
	}

	var each func(ctx context.Context, cl *ops.Client, group string) error
	others := "group all-groups"
	switch action {
	case "list":
		others = ""
		each = func(_ context.Context, _ *ops.Client, group string) error {
			c.Printf("%s\n", group)
			return nil
		}
	case "describe":
		others += " offsets"
		each = c.describeGroup
	case "delete":
		each = c.deleteGroup
	default:
		others += " topic all-topics to-earliest to-latest to-offset shift-by dry-run execute"
		each, err = c.resetter()
	}
	if err == nil && action != "list" {
		_, err = c.oneOf("group", "all-groups")
	}
	if err = cmp.Or(c.only(action, others), err); err != nil {
		return err
	}

	return c.admin(func(ctx context.Context, cl *ops.Client) error {
		names, err := c.groupNames(ctx, cl)
		for _, name := range names {
			err = errors.Join(err, each(ctx, cl, name))
		}
		return err
	})
}

// groupNames returns the values of --group, or else all consumer groups.
func (c *call) groupNames(ctx context.Context, cl *ops.Client) (names []string, err error) {
	if c.has("group") {
		return c.all("group"), nil
	}

	all, err := groups.List(ctx, cl)
	for _, g := range all {
		if (g.ProtocolType == "" || g.ProtocolType == "consumer") && !g.Auxiliary() {
			names = append(names, g.Name)
		}
	}
	return names, err
}

// missingGroup prints Kafka's message. Its exit code is 0 then, so a script can clean up before the first run.
func (c *call) missingGroup(name string) {
	c.Printf("\nError: group %s does not exist (GroupIdNotFoundException).\n", name)
}

func (c *call) describeGroup(ctx context.Context, cl *ops.Client, name string) error {
	g, err := groups.Lookup(ctx, cl, name, false)
	if err != nil {
		return err
	}
	if g.Type == groupadmin.Missing {
		c.missingGroup(name)
		return nil
	}
	lags, err := cl.Groups().Lag(ctx, []groupadmin.Group{g})
	if err != nil {
		return err
	}
	if len(g.Members) == 0 {
		c.Sayf("\nConsumer group '%s' has no active members.", name)
	}

	known := func(n int64) string {
		if n < 0 {
			return "-"
		}
		return strconv.FormatInt(n, 10)
	}
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}}
	for _, p := range lags[name] {
		owner := groupadmin.Member{ID: "-", Host: "-", ClientID: "-"}
		if len(p.Members) > 0 {
			owner = p.Members[0]
		} else if p.Position < 0 {
			continue
		}
		if p.Position < 0 || p.End < 0 {
			p.Lag = -1
		}
		rows = append(rows, []string{name, p.Topic, fmt.Sprint(p.Number), known(p.Position), known(p.End), known(p.Lag), owner.ID, owner.Host, owner.ClientID})
	}
	c.printTable(rows)
	return nil
}

// printTable pads the columns as Kafka does. It prints nothing if there is only the header.
func (c *call) printTable(rows [][]string) {
	if len(rows) == 1 {
		return
	}

	widths := slices.Repeat([]int{15}, len(rows[0]))
	widths[2] = 10 // PARTITION
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}

	c.Printf("\n")
	for _, row := range rows {
		for i, cell := range row[:len(row)-1] {
			c.Printf("%s%s ", cell, strings.Repeat(" ", widths[i]-len(cell)))
		}
		c.Printf("%s\n", row[len(row)-1])
	}
}

func (c *call) deleteGroup(ctx context.Context, cl *ops.Client, name string) error {
	_, err := groups.PlanDelete(ctx, cl, []string{name})
	if err != nil && ops.CodeOf(err) == kerr.GroupIDNotFound {
		c.missingGroup(name)
		return nil
	}

	if err == nil {
		err = groups.Delete(ctx, cl, name)
	}
	if err == nil {
		c.Printf("Deletion of requested consumer groups ('%s') was successful.\n", name)
	}
	return err
}

// resetter returns the function that resets the offsets of a group.
func (c *call) resetter() (func(context.Context, *ops.Client, string) error, error) {
	seek, err := c.seek()
	if c.has("execute") && c.has("dry-run") {
		err = usagef("--execute and --dry-run cannot be combined")
	}

	return func(ctx context.Context, cl *ops.Client, name string) error {
		seek.Group = name
		plan, err := groups.PlanSeek(ctx, cl, seek)
		if c.has("all-topics") && errors.Is(err, groups.ErrNoOffsets) { // As in Kafka, so that a job can run before the consumers.
			c.Sayf("warning: %v", err)
			c.Printf("\nGROUP           TOPIC           PARTITION  NEW-OFFSET\n")
			return nil
		}
		if err == nil && c.has("execute") {
			err = plan.Apply(ctx, cl)
		}
		if err != nil {
			return err
		}

		rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}}
		for _, m := range plan.Moves {
			rows = append(rows, []string{name, m.Topic, fmt.Sprint(m.Partition), fmt.Sprint(m.To)})
		}
		c.printTable(rows)
		if !c.has("execute") && !c.has("dry-run") {
			c.Sayf("warning: nothing was changed; add --execute")
		}
		return nil
	}, err
}

func (c *call) seek() (seek groups.Seek, err error) {
	if _, err := c.oneOf("topic", "all-topics"); err != nil {
		return seek, err
	}
	if seek.Topics, err = groups.ParseSelection(c.all("topic")); err != nil {
		return seek, err
	}

	target, err := c.oneOf("to-earliest", "to-latest", "to-offset", "shift-by")
	switch target {
	case "to-earliest":
		seek.To = &offsets.Position{Whence: offsets.FromStart}
	case "to-latest":
		seek.To = &offsets.Position{Whence: offsets.FromEnd}
	case "to-offset":
		seek.To = &offsets.Position{Whence: offsets.Exactly}
		seek.To.N, err = c.number(target, 64, 0)
	case "shift-by":
		seek.By = new(int64)
		*seek.By, err = c.number(target, 64, 0)
	}
	return seek, err
}
