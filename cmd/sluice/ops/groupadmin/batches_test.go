package groupadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

func TestBatchesAreCharged(t *testing.T) {
	const pending = groupsPerRequest * pendingGroupBytes
	for _, c := range []struct {
		groups, ceiling int
		sent, charged   int
		err             error
	}{
		{groups: 0},
		{groups: 1, sent: 1, charged: pendingGroupBytes + groupBytes},
		{groups: 2500, sent: 2500, charged: pending + 2500*groupBytes},
		{groups: 2500, ceiling: pending, sent: groupsPerRequest, err: memory.ErrFull},
		{groups: 2500, ceiling: pending - 1, err: memory.ErrFull},
	} {
		var names, sent []string
		for i := range c.groups {
			names = append(names, fmt.Sprint(i))
		}
		hold := memory.HTTP.NewHold()
		hold.SetCeiling(c.ceiling)
		err := hold.Run(memory.WithHold(t.Context(), hold), func(ctx context.Context) error {
			return Admin{}.inBatches(ctx, names, func(_ Admin, batch []string) (int, error) {
				if sent = append(sent, batch...); len(batch) > groupsPerRequest {
					t.Errorf("a batch has %d groups", len(batch))
				}
				return len(batch) * groupBytes, nil
			})
		})
		if !errors.Is(err, c.err) || !slices.Equal(sent, names[:c.sent]) || hold.Bytes() != c.charged {
			t.Errorf("%+v: sent %d groups, charged %d bytes, error %v", c, len(sent), hold.Bytes(), err)
		}
		hold.Release()
	}
}
