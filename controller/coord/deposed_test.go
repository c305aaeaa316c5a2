package coord_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestDeposedShardDoesNotClaimToLoad(t *testing.T) {
	r := newRig(t, nil)
	lost := r.do("set", "a", "1")
	r.log(0).Lose(kerr.NotLeaderForPartition)
	r.want(lost, notCoordinator)
	r.want(r.do("get", "a"), loadInProgress) // It still leads, and loads again after a pause.

	r.open = kerr.NotCoordinator
	r.want(r.do("get", "a"), notCoordinator)
}
