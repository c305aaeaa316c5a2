package settings

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/finished"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
)

// DeprecatedGroups returns the warning for a value of retention.acked.groups, or "". It skips the names in exempt, redrive's
// groups and share groups. If the groups cannot be listed, only the broker's log warns. Describing them instead would create
// __consumer_offsets, even in a dry run.
func DeprecatedGroups(ctx context.Context, c *ops.Client, list string, exempt ...string) string {
	if list == "" {
		return ""
	}
	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	shares, err := c.Admin.ListGroupsByType(ctx, []string{string(groupadmin.Share)})
	exempt = append(shares.Groups(), exempt...)
	var names []string
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" && !finished.IsProgress(name, "") && !slices.Contains(exempt, name) {
			names, exempt = append(names, strconv.Quote(name)), append(exempt, name)
		}
	}
	if err != nil || len(names) == 0 {
		return ""
	}
	return wording.AckedDeprecation + ", for any consumer group among " + wording.SomeOf(names) + "."
}
