package cli

import (
	"context"
	"io"
	"testing"
	"time"
)

func TestWaitAcceptsAnotherOrderOnlyWithLeaderRacks(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := startCluster(t, 3, "sluice.balancer.enable=false")
		f.ok("", "topic", "create", "plain", "-p", "1", "-r", "3")
		f.ok("", "topic", "create", "ranked", "-p", "1", "-r", "3", "-c", "sluice.leader.racks=a")
		f.ok("", "partition", "move", "plain/0", "ranked/0", "--to", "1,2", "--wait")

		e := &env{ctx: t.Context(), environ: f.env, surroundings: testSurroundings, stderr: io.Discard}
		e.timeout, e.bootstrap = time.Minute, []string{f.names[0][1]}
		err := e.admin(func(ctx context.Context, c *client) error {
			for topic, accepted := range map[string]bool{"plain": false, "ranked": true} {
				_, elsewhere, err := c.underway(ctx, []moveRow{{Topic: topic, From: []int32{3, 1}, To: []int32{2, 1}}})
				if err != nil {
					return err
				}
				if (elsewhere == "") != accepted {
					t.Errorf("%s: the wait reports %q", topic, elsewhere)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
