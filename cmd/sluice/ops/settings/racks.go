package settings

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/config"
)

// UnknownRacks returns the warning for a value of sluice.leader.racks, or "". If the brokers cannot be listed, only
// health warns.
func UnknownRacks(ctx context.Context, c *ops.Client, list string) string {
	if list == "" {
		return ""
	}

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	resp, err := calls.DescribeCluster(ctx, c, calls.WithFenced)
	if err != nil {
		return ""
	}

	var unknown []string
	for rack := range strings.SplitSeq(list, ",") {
		rack = strings.TrimSpace(rack)
		inRack := func(b kmsg.DescribeClusterResponseBroker) bool { return b.Rack != nil && *b.Rack == rack }
		if rack != "" && !slices.ContainsFunc(resp.Brokers, inRack) {
			unknown = append(unknown, strconv.Quote(rack))
		}
	}
	if len(unknown) == 0 {
		return ""
	}

	slices.Sort(unknown)
	return fmt.Sprintf(`no broker is in rack %s, which %s lists; write RACK,... with racks from "sluice cluster status", `+
		"or set broker.rack", wording.SomeOf(slices.Compact(unknown)), config.LeaderRacksKey)
}
