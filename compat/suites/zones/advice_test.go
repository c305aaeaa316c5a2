//go:build synctests

package zones

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// warns runs a command that must succeed, and print the warning or, for "", none.
func (s leaderSite) warns(warning, line string, input ...string) {
	s.T.Helper()
	r := s.Try(line, input...)
	warned := strings.Contains(r.Stderr, "warning:")
	if r.Status != 0 || warned != (warning != "") || !strings.Contains(r.Stderr, warning) {
		s.T.Errorf("%s: want the warning %q, got %+v", line, warning, r)
	}
}

func TestKafkaPlanWithLeaderRacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"}, "sluice.leader.racks=a")
		s.Sluice("topic create orders -p 2 -r 3")

		plan := kadm.AlterPartitionAssignmentsReq{"orders": {0: {2, 3, 1}, 1: {3, 2, 1}}}
		resp, err := kadm.NewClient(s.client).AlterPartitionAssignments(t.Context(), plan)
		s.Must(err)
		s.Must(resp.Error())

		s.Await(`orders +0 +1 +1,2,3 .*\norders +1 +1 +1,3,2 `, "topic replicas orders")
		s.Await(`leaders +0 to 2 +0 to 2`, "cluster rebalance --dry-run")
	})
}

func TestCommandsWarnAboutLeaderRacks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"})
		s.warns(`no broker is in rack "[a", "b]"`, "topic create orders -p 1 -r 1 -c sluice.leader.racks=[a,b]")
		s.warns(`rack "racks:b", which`, "topic alter orders -c sluice.leader.racks=racks:b,a")
		s.warns("", "topic alter orders --subtract sluice.leader.racks=racks:b")
		s.warns(`rack "x"`, "config set broker sluice.leader.racks=x --dry-run")
		s.warns(`rack "x"`, "queue create jobs -c sluice.leader.racks=x --dry-run")
		s.warns(`rack "x"`, "apply -f - --dry-run", "topics: [{name: new, config: {sluice.leader.racks: x}}]")

		s.warns("", "topic create single -p 1 -r 1 -c sluice.leader.racks=b")
		s.warns("", "partition move single/0 --dry-run --to 2,1")
		for to, why := range map[string]string{"1": `cannot leave rack "b"`, "1,2": "prefers the rack of broker 2"} {
			s.warns(why, "partition move single/0 --dry-run --to "+to)
			s.Expect(5, why, "partition move single/0 --to "+to)
		}
		s.Expect(1, "broker 9 is not registered", "partition move single/0 --dry-run --to 9,2,2")

		s.Stop(3)
		s.warns("", "topic alter single -c sluice.leader.racks=b,c")
	})
}

func TestHealthNamesAFullLeaderRack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := leaderStart(t, []string{"a", "b", "c"}, "sluice.balancer.enable=false")
		s.Sluice("topic create single -p 1 -r 1 -c sluice.leader.racks=a")
		for i, used := range []int64{0, 85 << 30, 0} {
			bubble.SetDisk(s.Brokers[i], 100<<30, used)
		}

		s.Sluice("topic alter single -c sluice.leader.racks=b")
		s.Await(`rack "b" is low on disk space: add a broker or disk space there, then run`, "cluster health")
		s.Expect(0, "no reassignments", "cluster rebalance --dry-run")

		bubble.SetDisk(s.Brokers[1], 100<<30, 0)
		s.Await(`single/0; run "sluice cluster rebalance --wait"`, "cluster health")
		s.Sluice("cluster rebalance --wait")
		s.await("single", map[int32]int{2: 1})
	})
}
