package topics

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// awaitLeaders is await for new partitions. It warns if a running broker has an offline replica, as when it fails to
// create the log. A slow election is no reason to warn.
func awaitLeaders(ctx context.Context, c *ops.Client, names []string, visible func(kmsg.MetadataResponseTopic) bool) {
	var offline []string
	for _, resp := range await(ctx, c, names, visible) {
		offline = append(offline, withFailedReplica(resp)...)
	}
	slices.Sort(offline)
	offline = slices.Compact(offline)

	if len(offline) > 0 && c.Style.Warn != nil {
		c.Style.Warn(fmt.Sprintf(`replicas of %s are offline (%s); run "sluice cluster health" for the remedy`,
			wording.Count(int64(len(offline)), "partition"), wording.SomeOf(offline)))
	}
}

func withFailedReplica(resp kmsg.MetadataResponse) (partitions []string) {
	running := func(id int32) bool {
		return slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })
	}

	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if t.Topic != nil && slices.ContainsFunc(p.OfflineReplicas, running) {
				partitions = append(partitions, fmt.Sprint(*t.Topic, "/", p.Partition))
			}
		}
	}
	return partitions
}
