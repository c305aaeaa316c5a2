package loss

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/offsets"
	"github.com/sluicelog/sluice/cmd/sluice/ops/topics"
)

// maxListed is the number of losses that Of names.
const maxListed = 20

// stored describes the risks that stored records are exposed to. A partition whose contents are unknown counts as exposed.
func stored(ctx context.Context, c *ops.Client, byTopic map[string][]risk, group string, skipsJobs bool) (report Report, err error) {
	details, err := topics.Describe(ctx, c, slices.Sorted(maps.Keys(byTopic)), topics.Include{Storage: true})
	if err != nil {
		return report, err
	}
	details = slices.DeleteFunc(details, func(d topics.Detail) bool { return d.Records != nil && *d.Records == 0 })
	expired, err := expiring(ctx, c, details, byTopic)
	if err != nil {
		return report, err
	}
	for _, d := range details {
		before := len(report.Lost)
		for _, r := range byTopic[d.Name] {
			switch phrase := r.describe(d.Name, group); {
			case r.cause == size && exceeds(d, r.limit):
				remedy := c.Style.Command("to free the space now, delete all records with sluice topic trim " + d.Name + " --to end")
				report.Lost = append(report.Lost, phrase+" ("+WholeSegments+remedy+")")
			case r.cause == age && expired[d.Name] != 0:
				report.Lost = append(report.Lost, phrase+describeExpiry(r.limit, expired[d.Name]))
			case r.cause != size && r.cause != age:
				report.Lost = append(report.Lost, phrase)
			}
		}
		if len(report.Lost) > before && d.Tiered() {
			report.Tiered = append(report.Tiered, d.Name)
		}
		if skipsJobs && report.Refusal == nil {
			report.Refusal = d.CheckSkipping(group)
		}
	}
	if more := len(report.Lost) - maxListed; more > 0 {
		report.Lost = append(report.Lost[:maxListed], fmt.Sprintf("records in %d more cases", more))
	}
	return report, nil
}

// exceeds reports whether a partition may be larger than a limit, including its records in object storage.
func exceeds(d topics.Detail, limit int64) bool {
	tiered := slices.ContainsFunc(d.Config, func(s topics.Setting) bool { return s.Name == "remote.storage.enable" && s.Value == "true" })
	return slices.ContainsFunc(d.PartitionList, func(p topics.Partition) bool {
		if p.SizeBytes == nil || tiered && p.Remote == nil {
			return true
		}
		return *p.SizeBytes > limit || tiered && p.Remote.RemoteBytes+p.Remote.PendingBytes > limit
	})
}

// uncounted stands for the expired records of a topic with an unavailable partition.
const uncounted = -1

// describeExpiry gives a retention with its unit, and the number of records that it deletes at once.
func describeExpiry(retentionMs, records int64) string {
	amount := "an unknown number"
	if records != uncounted {
		amount = wording.UpTo(records, "record")
	}
	return fmt.Sprintf(" (%s; %s now)", wording.ExactMillis(retentionMs), amount)
}

// expiring counts the offsets of each topic that are older than its new retention.ms.
func expiring(ctx context.Context, c *ops.Client, details []topics.Detail, byTopic map[string][]risk) (map[string]int64, error) {
	expired, byLimit := make(map[string]int64), make(map[int64][]string)
	for _, d := range details {
		for _, r := range byTopic[d.Name] {
			if r.cause == age && d.Records == nil {
				expired[d.Name] = uncounted
			} else if r.cause == age {
				byLimit[r.limit] = append(byLimit[r.limit], d.Name)
			}
		}
	}
	for limit, names := range byLimit {
		oldest := offsets.Position{Whence: offsets.AtTime, N: max(time.Now().UnixMilli()-limit, 0)}
		spans, err := offsets.Resolve(ctx, c, offsets.Query{Topics: names, Range: offsets.Range{From: oldest}})
		if err != nil {
			return nil, err
		}
		for p, s := range spans {
			expired[p.Topic] += max(s.From-s.Start, 0)
		}
	}
	return expired, nil
}
