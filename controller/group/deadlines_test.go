package group

import (
	"slices"
	"testing"

	"github.com/sluicelog/sluice/controller/group/internal/shard"
)

func TestSilentMembersAndSubscriptions(t *testing.T) {
	for _, protocol := range []shard.Type{shard.Classic, shard.Consumer, shard.Share, shard.Streams} {
		t.Run(string(protocol), func(t *testing.T) {
			r := newRebalanceRig(t, protocol)
			r.machine.env.Rebalances.Notify = nil
			r.join()
			r.join()
			for range 60 {
				if r.expect(1); len(r.machine.deadlines("g").Silent) > 0 {
					t.Fatalf("healthy members are silent: %+v", r.machine.deadlines("g"))
				}
			}
			if got := r.machine.stats()[0].Subscribed; slices.Equal(got, []string{"t"}) == (protocol == shard.Share) {
				t.Errorf("the subscribed topics are %q", got)
			}
			stopped, named := r.members[1].id, 0
			r.members = r.members[:1]
			for r.machine.find("g").HasMember(stopped) {
				r.expect(1)
				for _, m := range r.machine.deadlines("g").Silent {
					if named++; m.ID != stopped || m.SilentMs < m.TimeoutMs/2 || m.SilentMs > m.TimeoutMs {
						t.Fatalf("%s has stopped, but the silent member is %+v", stopped, m)
					}
				}
			}
			if named == 0 {
				t.Error("the member was removed before it was named")
			}
		})
	}
}

func TestSilenceDependsOnTheHeartbeatInterval(t *testing.T) {
	for interval, want := range map[int]int{3: 31, 40: 81, 100: 151} {
		r := newRebalanceRig(t, shard.Classic)
		r.machine.env.Rebalances.Notify = nil
		r.join()
		member := r.members[0]
		for member.session = 300_000; !member.synced; {
			r.expect(1)
		}
		wait := func(limit int) (seconds int) {
			for ; seconds < limit && len(r.machine.deadlines("g").Silent) == 0; seconds++ {
				r.advance(1000)
			}
			return seconds
		}
		for range 3 {
			if got := wait(interval); got < interval {
				t.Fatalf("a member with a heartbeat every %d s is silent after %d s", interval, got)
			}
			member.poll(r.shardRig)
		}
		if got := wait(300); got != want {
			t.Errorf("a member with a heartbeat every %d s is silent after %d s, want %d s", interval, got, want)
		}
	}
}

func TestUnknownIntervalIsThatOfTheOtherClassicMembers(t *testing.T) {
	for interval, want := range map[int64]int64{3000: 30_000, 100_000: 150_000} {
		r := newRebalanceRig(t, shard.Classic)
		r.machine.env.Rebalances.Notify = nil
		r.join()
		r.join()
		for _, m := range r.members {
			m.session = 300_000
		}
		for !r.members[0].synced || !r.members[1].synced {
			r.expect(1)
		}
		for range 2 {
			r.members[0].poll(r.shardRig)
			r.advance(interval)
		}

		for _, s := range r.machine.find("g").Sessions() {
			if got := patienceMs(s); got != want {
				t.Errorf("with a heartbeat every %d ms, %s is silent after %d ms, want %d", interval, s.Member, got, want)
			}
		}
	}
}

func TestRebalanceDoesNotLengthenTheInterval(t *testing.T) {
	r := newRebalanceRig(t, shard.Classic)
	r.machine.env.Rebalances.Notify = nil
	settle := func() {
		for slices.ContainsFunc(r.members, func(m *testMember) bool { return !m.synced }) {
			r.expect(1)
		}
	}
	r.join()
	r.join()
	settle()
	r.members[0].poll(r.shardRig)
	r.advance(1000)

	r.join()
	for _, i := range []int{2, 2, 0, 0} { // Each joins with its second request.
		r.members[i].poll(r.shardRig)
	}
	r.advance(20_000)
	settle()
	r.members[0].poll(r.shardRig)

	for _, s := range r.machine.find("g").Sessions() {
		if s.Member == r.members[0].id && s.IntervalMs >= 20_000 {
			t.Errorf("the member has an interval of %d ms", s.IntervalMs)
		}
	}
}

func TestSilenceWithoutAnInterval(t *testing.T) {
	dead := shard.Session{Member: "dead", TimeoutMs: 1_800_000}
	awaited := dead
	awaited.AwaitedUntil = 300_000
	modern := shard.Session{Member: "modern", HeardAt: 59_000, TimeoutMs: 45_000, IntervalMs: 5000}

	for name, c := range map[string]struct {
		sessions []shard.Session
		waitMs   int64 // 0 if no member is silent
	}{
		"alone":                    {[]shard.Session{dead}, 0},
		"in a consumer group":      {[]shard.Session{dead, modern}, 0},
		"a rebalance waits for it": {[]shard.Session{awaited}, 240_000},
	} {
		var got int64
		for _, m := range silentMembers(c.sessions, 60_000) {
			got += m.WaitMs
		}
		if got != c.waitMs {
			t.Errorf("%s: the group waits %d ms for silent members, want %d", name, got, c.waitMs)
		}
	}
}

func TestMemberIsNotSilentBetweenItsHeartbeats(t *testing.T) {
	for intervalMs, want := range map[int64]int64{3000: 22_500, 30_000: 33_750, 44_000: 44_250, 100_000: 22_500} {
		if got := patienceMs(shard.Session{TimeoutMs: 45_000, IntervalMs: intervalMs}); got != want {
			t.Errorf("with a heartbeat every %d ms, a member is silent after %d ms, want %d", intervalMs, got, want)
		}
	}
}
