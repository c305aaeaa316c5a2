package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestRestoringReplicaGains writes far more than the throttle passes. Only an ordinary reassignment may fall behind.
func TestRestoringReplicaGains(t *testing.T) {
	const backlog, size = 40, 10_000
	for name, c := range map[string]struct {
		change func(*fabric, *Spec)
		gains  bool
	}{
		"returning":    {func(*fabric, *Spec) {}, true}, // a learner that is not being added, as after a two-replica failover
		"rebuilt":      {func(_ *fabric, s *Spec) { s.Adding, s.Healing = on(4), on(4) }, true},
		"reassignment": {func(_ *fabric, s *Spec) { s.Adding = on(4) }, false},
		"replacing a dead broker": {func(f *fabric, s *Spec) {
			s.Adding, s.Removing = on(4), on(3)
			f.isolate(3, true)
			for _, b := range f.brokers {
				b.engine.BrokerDown(3)
			}
		}, true},
	} {
		for _, rate := range []int64{0, 100} {
			for _, snapshot := range []bool{false, true} {
				t.Run(fmt.Sprint(name, ", rate ", rate, ", snapshot ", snapshot), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						f := newFabric(t, 4)
						defer f.close()
						spec := Spec{Replicas: on(1, 2, 3), First: []uint64{10, 20, 30}}
						spec.Config.SegmentBytes, spec.Config.RetentionBytes, spec.Config.RetentionAge = 100_000, -1, -1
						f.open(spec)
						p, value := f.leader(), strings.Repeat("x", size)
						for range backlog {
							mustCommit(t, p, value)
						}
						if snapshot {
							if _, err := p.DeleteRecords(backlog / 2); err != nil {
								t.Fatal(err)
							}
							time.Sleep(time.Minute)
						}
						for _, b := range f.brokers {
							b.engine.SetCatchUpRate(rate)
							b.engine.SetFetchRate(rate)
						}
						spec.Replicas = on(1, 2, 3, 4)
						c.change(f, &spec)
						f.open(spec)
						for range 2 * backlog {
							mustCommit(t, p, value)
							time.Sleep(tickEvery)
						}
						if votes := slices.Contains(p.Members().Voters, 40); votes != c.gains {
							t.Errorf("the replica votes: %t; it has %d of %d records", votes, f.at(4).LogEnd(), p.LogEnd())
						}
						if streams := f.brokers[3].streams.Load(); (streams > 0) != snapshot {
							t.Errorf("%d snapshots", streams)
						}
					})
				})
			}
		}
	}
}

// TestRestoringPrecedesReassignments checks that both share one rate, and that reassignments cannot use it up.
func TestRestoringPrecedesReassignments(t *testing.T) {
	var limit throttle
	limit.set(1000)
	var reassigned, restored int
	for now := time.Unix(1, 0); now.Unix() < 101; now = now.Add(tickEvery) {
		for limit.pass(now, 100) {
			reassigned += 100
		}
		for limit.passFirst(now, 100) {
			restored += 100
		}
	}
	if reassigned > 1000 || restored < 99_000 || restored > 102_000 {
		t.Errorf("in 100 s at 1000 bytes per second, reassignments got %d bytes and restoring replicas %d", reassigned, restored)
	}
}

// TestRebuiltReplicaDoesNotWaitForAReassignment rebuilds the replica on broker 3 while the copy to broker 4 cannot advance.
func TestRebuiltReplicaDoesNotWaitForAReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFabric(t, 5)
		defer f.close()
		first := []uint64{10, 20, 30}
		f.open(Spec{Replicas: on(1, 2, 3), First: first})
		p := f.leader()
		mustCommit(t, p, "before")

		// Broker 5 stands for broker 3 with a new disk.
		f.isolate(3, true)
		f.isolate(4, true)
		f.open(Spec{Replicas: on(1, 4, 5, 2), Adding: on(4, 5), Healing: on(5), Removing: on(2), First: first})
		time.Sleep(30 * time.Second)
		if voters := slices.Sorted(slices.Values(p.Members().Voters)); !slices.Equal(voters, []uint64{10, 20, 50}) {
			t.Fatalf("the voters are %v", voters)
		}

		f.isolate(2, true)
		mustCommit(t, p, "with the rebuilt replica")

		f.isolate(2, false)
		f.isolate(4, false)
		wantPlaced(t, f, 1, on(1, 4, 5))
	})
}
