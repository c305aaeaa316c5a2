package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// RebuildProgress sums up the lost or corrupt replicas that one broker copies from their leaders.
type RebuildProgress struct {
	Broker   int32 `json:"broker"`
	Replicas int   `json:"replicas"`
	// BytesLeft and TotalBytes are -1 if the size of a replica is unknown.
	BytesLeft  int64 `json:"bytes_left"`
	TotalBytes int64 `json:"total_bytes"`
	// Rates has the bytes copied to these replicas, and those written to their partitions.
	Rates *calls.CopyRates `json:"bytes_per_second,omitempty"`
	// Throttle is the lowest one among the leaders.
	Throttle *calls.Throttle `json:"throttle,omitempty"`
}

// String describes the progress in one line.
func (r RebuildProgress) String() string {
	text := fmt.Sprintf("rebuild of %s on broker %d", count(r.Replicas, "replica"), r.Broker)
	if r.TotalBytes > 0 {
		text += fmt.Sprintf(", %s of %s left", wording.Bytes(r.BytesLeft), wording.Bytes(r.TotalBytes))
	}
	return text + paceText(r.Rates, r.Throttle)
}

func (r *RebuildProgress) add(replica MoveProgress) {
	r.Replicas++
	r.Throttle = lower(r.Throttle, replica.Throttle)

	if r.TotalBytes < 0 || replica.TotalBytes < 0 {
		r.BytesLeft = -1
		r.TotalBytes = -1
	} else {
		r.BytesLeft += replica.BytesLeft
		r.TotalBytes += replica.TotalBytes
	}

	if replica.Rates == nil {
		return
	}
	if r.Rates == nil {
		r.Rates = new(calls.CopyRates)
	}
	r.Rates.Copied += replica.Rates.Copied
	r.Rates.Written += replica.Rates.Written
}

// rebuilds reports whether a running broker copies a partition to replace its own replica, or is about to.
func (b *Broker) rebuilds(p *Partition) bool {
	return b.State == Up && !p.Leaderless() && b.replaced(p) && !slices.Contains(p.state.CaughtUp, b.ID)
}

// rebuilding returns the brokers that rebuild a replica.
func (v *View) rebuilding() []int32 {
	return v.brokerIDs(func(b *Broker) bool { return len(v.Where(b.rebuilds)) > 0 })
}

// Rebuilds returns the progress of each broker that rebuilds replicas.
func (v *View) Rebuilds(ctx context.Context, c *ops.Client) (all []RebuildProgress) {
	rebuilding := v.rebuilding()
	if len(rebuilding) == 0 {
		return nil
	}

	reports := askForCopies(ctx, c, v.brokerIDs(func(b *Broker) bool { return b.State == Up }))
	for _, id := range rebuilding {
		progress := RebuildProgress{Broker: id}
		for _, p := range v.Where(v.Broker(id).rebuilds) {
			replica := MoveProgress{Topic: p.Topic, Partition: p.Number, From: without(p.Replicas, []int32{id}), To: p.Replicas}
			reports.measure(&replica)
			progress.add(replica)
		}
		all = append(all, progress)
	}
	return all
}
