package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/acl"
)

// latencyTable shows the recent produce latency of the brokers that are up and respond promptly.
func latencyTable(r *request, status *cluster.StatusReport) *table {
	t := newTable("Produce latency, last 30 seconds",
		"Broker", "Requests", "p99, at most", "Mean", "Waiting for sync", "For replicas", "For a quota", "For admission", "Other",
		"One disk sync", "Longest round trip")
	t.Empty = empty{"Latency is not available", "It needs the Describe permission on the cluster."}
	if !r.mayDescribe(acl.Cluster()) {
		return t
	}

	var up []int32
	for _, b := range status.Brokers {
		if b.State == cluster.Up {
			up = append(up, b.ID)
		}
	}
	ctx, cancel := ops.Optional(r.ctx)
	defer cancel()
	all, missing := cluster.Latencies(ctx, r.client, up)
	if len(missing) > 0 {
		t.Footer = sentence(missing[0].Error())
		t.Empty = empty{"Latency is not available", t.Footer}
	}
	for _, advice := range cluster.BatchAdvice(all) {
		t.Footer = strings.TrimSpace(t.Footer + " " + sentence(advice))
	}

	for _, l := range all {
		disk := latencyCell(l.DiskSyncMs, l.DiskSyncs)
		if l.DiskSlow {
			disk.Badges = append(disk.Badges, badge{"slow", warn})
		}
		admission := latencyCell(l.AdmissionMs, l.Requests)
		if l.Slowed != nil { // The list of problems names the clients.
			admission.Badges = append(admission.Badges, badge{strings.ReplaceAll(l.Slowed.Cause, "_", "-"), warn})
		}
		t.add(brokerCell(l.Broker), number(count(l.Requests)), latencyCell(math.Ceil(l.P99Ms), l.Requests), latencyCell(l.MeanMs, l.Requests),
			latencyCell(l.SyncMs, l.Requests), latencyCell(l.ReplicasMs, l.Requests), latencyCell(l.QuotaMs, l.Requests),
			admission, latencyCell(l.OtherMs, l.Requests), disk, roundTripCell(l.RoundTrips))
	}
	return t
}

func roundTripCell(all []activity.RoundTrip) cell {
	if len(all) == 0 {
		return number(absent)
	}
	longest := slices.MaxFunc(all, func(a, b activity.RoundTrip) int { return cmp.Compare(a.Ms, b.Ms) })
	return number(fmt.Sprintf("%s to broker %d", longest.Text(), longest.Node))
}

func latencyCell(ms float64, samples int64) cell {
	switch {
	case samples == 0:
		return number(absent)
	case ms < 0:
		return number("over 30s")
	}
	return number(wording.ExactMillis(int64(math.Round(ms))))
}
