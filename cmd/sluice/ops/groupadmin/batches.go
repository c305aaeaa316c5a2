package groupadmin

import (
	"context"
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

// groupsPerRequest bounds the memory of a request. It also keeps the request within a small broker's decode limit.
const groupsPerRequest = 1000

// The memory that an operation takes in a broker, which charges it to the HTTP request. The size of a response does not
// show it: franz-go tracks the coordinator of each group, and creates a request for each when the context ends.
const (
	pendingGroupBytes = 4 << 10 // while the group's request is in progress
	groupBytes        = 512     // in each listing, description or map of positions
	memberBytes       = 256
	partitionBytes    = 128
)

// inBatches repeats an attempt for each batch of groups. The attempt returns the size of the results that it has kept.
func (a Admin) inBatches(ctx context.Context, groups []string, attempt func(Admin, []string) (int, error)) error {
	hold := memory.HoldFrom(ctx)
	if err := hold.Grow(min(len(groups), groupsPerRequest) * pendingGroupBytes); err != nil {
		return err
	}
	for batch := range slices.Chunk(groups, groupsPerRequest) {
		var kept int
		err := a.retrying(ctx, func(a Admin) (err error) {
			if kept, err = attempt(a, batch); err == nil {
				err = a.partial.retriable(batch)
			}
			return err
		})
		if err == nil {
			err = hold.Grow(kept)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (g Group) bytes() int {
	n := groupBytes + len(g.Name)
	for _, m := range g.Members {
		n += memberBytes + len(m.ID) + len(m.ClientID) + partitionBytes*(len(m.Subscribed)+len(m.Assigned))
	}
	return n
}

func (ps Positions) bytes() int {
	n := groupBytes
	for _, at := range ps {
		n += partitionBytes + len(at.Metadata)
	}
	return n
}
