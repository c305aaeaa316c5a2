package leadership

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto"
)

// healthy returns the facts of a leader that is the last of three replicas, and has no reason to give way.
func healthy() *Facts {
	f := &Facts{Ready: true, Placed: true, Rebalances: true, Position: 2, Voters: 3, RequestedNodes: []kafkaproto.NodeID{2}}
	for id := uint64(2); id <= 3; id++ {
		f.Replicas = append(f.Replicas, Replica{
			ID: id, Node: kafkaproto.NodeID(id), Voter: true, Match: 10, CaughtUp: true, InSync: true, Active: true, Up: true,
		})
	}
	return f
}

var causes = map[Reason]func(*Facts){
	Offline:      func(f *Facts) { f.Offline = true },
	Election:     func(f *Facts) { f.Request = Election },
	FailedLink:   func(f *Facts) { f.Request = FailedLink },
	Shutdown:     func(f *Facts) { f.Stopping = true },
	NoClients:    func(f *Facts) { f.Refusing = true },
	Starved:      func(f *Facts) { f.Starved = true },
	WriteBlocked: func(f *Facts) { f.Blocked = true },
	DiskFull:     func(f *Facts) { f.Full = true },
	DiskSlow:     func(f *Facts) { f.Slow, f.Trails = true, true },
	Reassignment: func(f *Facts) { f.Leaving = true },
	Preferred:    func(f *Facts) { f.Settled = true },
}

func TestMostUrgentReasonDecides(t *testing.T) {
	f := healthy()
	if d := Decide(f); d != (Decision{}) {
		t.Fatalf("a healthy leader: %+v", d)
	}

	for _, want := range slices.Backward([]Decision{
		{Yield, Offline, 2}, {Transfer, Election, 2}, {Transfer, FailedLink, 2}, {Resign, Starved, 0}, {Yield, WriteBlocked, 2},
		{Transfer, Shutdown, 2}, {Transfer, NoClients, 2},
		{Transfer, DiskFull, 2}, {Transfer, DiskSlow, 2}, {Transfer, Reassignment, 2}, {Transfer, Preferred, 2},
	}) {
		causes[want.Reason](f)
		if got := Decide(f); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// Each case takes one condition from a rule that would decide otherwise.
func TestRulesHoldBack(t *testing.T) {
	retryPending := func(f *Facts) { f.DiskRetryPending = true }
	notReady := func(f *Facts) { f.Ready = false }

	for _, c := range []struct {
		reason Reason
		when   string
		change func(*Facts)
	}{
		{Offline, "with a usable log", func(f *Facts) { f.Offline = false }},
		{Election, "without a request", func(f *Facts) { f.Request = "" }},
		{FailedLink, "without a request", func(f *Facts) { f.Request = "" }},
		{Starved, "before it has waited", func(f *Facts) { f.Starved, f.Starving = false, true }},
		{Starved, "if the others cannot elect", func(f *Facts) { f.Replicas[1].Up = false }},
		{WriteBlocked, "while writes succeed", func(f *Facts) { f.Blocked = false }},
		{WriteBlocked, "after a recent attempt", retryPending},
		{Shutdown, "on a running broker", func(f *Facts) { f.Stopping = false }},
		{NoClients, "on a broker that serves them", func(f *Facts) { f.Refusing = false }},
		{DiskFull, "with free space", func(f *Facts) { f.Full = false }},
		{DiskFull, "after a recent attempt", retryPending},
		{DiskFull, "as a new leader that will resign", starveNewLeader},
		{DiskSlow, "on a fast disk", func(f *Facts) { f.Slow = false }},
		{DiskSlow, "if the followers are no faster", func(f *Facts) { f.Trails = false }},
		{DiskSlow, "after a recent attempt", retryPending},
		{Reassignment, "before its first commit", notReady},
		{Reassignment, "if it stays a voter", func(f *Facts) { f.Leaving = false }},
		{Preferred, "before its first commit", notReady},
		{Preferred, "during a reassignment", func(f *Facts) { f.Placed = false }},
		{Preferred, "before its minimum time", func(f *Facts) { f.Settled = false }},
		{Preferred, "if it is preferred itself", func(f *Facts) { f.Position = 0 }},
		{Preferred, "if rebalancing is disabled", func(f *Facts) { f.Rebalances = false }},
	} {
		f := healthy()
		causes[c.reason](f)
		if d := Decide(f); d.Reason != c.reason {
			t.Errorf("%s does not apply: %+v", c.reason, d)
		}

		c.change(f)
		if d := Decide(f); d.Action != Stay {
			t.Errorf("%s: the leader gives way %s: %+v", c.reason, c.when, d)
		}
	}
}

// starveNewLeader gives a leader entries that cannot commit, and five voters: the others can elect although one abstains.
func starveNewLeader(f *Facts) {
	f.Ready = false
	f.Starving = true
	f.Voters = 5

	for id := uint64(4); id <= 5; id++ {
		r := f.Replicas[0]
		r.ID, r.Node = id, kafkaproto.NodeID(id)
		f.Replicas = append(f.Replicas, r)
	}
}

// Each case takes one condition from the exception to DiskFull.
func TestFullLeaderTransfersUnlessItWillResign(t *testing.T) {
	for name, change := range map[string]func(*Facts){
		"ready":          func(f *Facts) { f.Ready = true },
		"not starving":   func(f *Facts) { f.Starving = false },
		"no spare voter": func(f *Facts) { f.Replicas[3].Up = false },
	} {
		f := healthy()
		f.Full = true
		starveNewLeader(f)
		change(f)
		if d := Decide(f); d.Reason != DiskFull {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

// Most leaders are preferred, and would otherwise collect their replicas at every tick.
func TestPreferredLeaderNeedsNoReplicas(t *testing.T) {
	f := healthy()
	f.Settled = true
	f.Position = 0
	if f.NeedsReplicas() {
		t.Error("a preferred leader without a reason to give way needs its replicas")
	}
}

func TestObstacles(t *testing.T) {
	cannotStay := []Reason{Offline, Shutdown, Reassignment}
	mustLeave := slices.Concat(cannotStay, []Reason{NoClients})
	disk := []Reason{WriteBlocked, DiskFull}
	requests := []Reason{Election, FailedLink}
	automatic := []Reason{DiskSlow, Preferred}

	for name, c := range map[string]struct {
		add         func(*Replica)
		toleratedBy []Reason
	}{
		"leaving":   {add: func(r *Replica) { r.Leaving = true }},
		"learner":   {add: func(r *Replica) { r.Voter = false }},
		"offline":   {add: func(r *Replica) { r.Offline = true }},
		"down":      {add: func(r *Replica) { r.Up, r.Down = false, true }},
		"stopping":  {add: func(r *Replica) { r.Stopping = true }},
		"full":      {func(r *Replica) { r.Full = true }, mustLeave},
		"refusing":  {func(r *Replica) { r.Refusing = true }, cannotStay},
		"lagging":   {func(r *Replica) { r.CaughtUp = false }, slices.Concat(mustLeave, disk)},
		"silent":    {func(r *Replica) { r.Active = false }, slices.Concat(requests, automatic)},
		"rejoining": {func(r *Replica) { r.Rejoining = true }, slices.Concat(mustLeave, disk, requests)},
		"unknown":   {func(r *Replica) { r.Up = false }, slices.Concat(mustLeave, disk, requests)},
	} {
		for _, reason := range slices.Concat(mustLeave, disk, requests, automatic) {
			f := healthy()
			f.Replicas, f.Position = f.Replicas[:1], 1
			causes[reason](f)
			c.add(&f.Replicas[0])

			if got, want := Decide(f).Reason == reason, slices.Contains(c.toleratedBy, reason); got != want {
				t.Errorf("%s, with a %s replica: gives way is %t", reason, name, got)
			}
		}
	}
}

func TestBestSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		change func(f *Facts, preferred, other *Replica)
		want   uint64
	}{
		"equal":               {func(*Facts, *Replica, *Replica) {}, 2},
		"more entries":        {func(_ *Facts, _, other *Replica) { other.Match++ }, 3},
		"ranked":              {func(f *Facts, _, other *Replica) { f.Ranked, other.Match = true, 11 }, 2},
		"space before length": {func(_ *Facts, _, other *Replica) { other.Full, other.Match = true, 11 }, 2},
		"clients before all":  {func(_ *Facts, a, b *Replica) { a.Refusing, b.CaughtUp, b.Match = true, false, 9 }, 3},
		"both lag":            {func(_ *Facts, a, b *Replica) { a.CaughtUp, b.CaughtUp, a.Match = false, false, 9 }, 3},
	} {
		f := healthy()
		f.Stopping = true
		c.change(f, &f.Replicas[0], &f.Replicas[1])
		if got := Decide(f).Successor; got != c.want {
			t.Errorf("%s: the successor is %d, want %d", name, got, c.want)
		}
	}
}

func TestFirstRequestedBrokerThatCanLeadSucceeds(t *testing.T) {
	f := healthy()
	f.Request = FailedLink
	f.RequestedNodes = []kafkaproto.NodeID{9, 3, 2} // Broker 9 has no replica.

	for _, want := range []uint64{3, 2, 0} {
		if got := Decide(f).Successor; got != want {
			t.Fatalf("the successor is %d, want %d", got, want)
		}
		if want != 0 {
			f.Replicas[want-2].CaughtUp = false
		}
	}
}

func TestStarvedLeaderResignsOnlyIfTheMedianVoterRuns(t *testing.T) {
	for name, change := range map[string]func(*Facts){
		"unknown":      func(f *Facts) { f.Replicas[0].Up = false },
		"stopping":     func(f *Facts) { f.Replicas[0].Stopping = true },
		"offline":      func(f *Facts) { f.Replicas[0].Offline = true },
		"a lost voter": func(f *Facts) { f.Voters++ },
		"joint":        func(f *Facts) { f.Joint = true },
	} {
		f := healthy()
		f.Starved = true
		change(f)
		if d := Decide(f); d.Action != Stay {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestDecisionsKeepTheInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.Make[Facts]().Draw(t, "facts")
		f.Position = rapid.IntRange(0, len(f.Replicas)).Draw(t, "position")
		f.Request = rapid.SampledFrom([]Reason{"", Election, FailedLink}).Draw(t, "request")
		f.RequestedNodes = []kafkaproto.NodeID{2, 1}
		for i := range f.Replicas {
			f.Replicas[i].ID, f.Replicas[i].Node = uint64(i+1), kafkaproto.NodeID(i+1)
		}

		d := Decide(&f)
		if d.Action != Stay && !f.NeedsReplicas() {
			t.Fatalf("%+v depends on replicas that the engine would not collect", d)
		}
		if d.Successor == 0 {
			return
		}

		r := f.Replicas[d.Successor-1]
		if r.Leaving || !r.Voter || r.Offline || r.Down || r.Stopping {
			t.Fatalf("L2: %+v chooses %+v", d, r)
		}
		if !r.CaughtUp && slices.Contains([]Reason{Election, FailedLink, DiskSlow, Preferred}, d.Reason) {
			t.Fatalf("L3: %+v chooses %+v", d, r)
		}
		if r.Refusing && !slices.Contains([]Reason{Offline, Shutdown, Reassignment}, d.Reason) {
			t.Fatalf("L3: %+v chooses %+v", d, r)
		}
		if d.Reason == Preferred && int(d.Successor) > f.Position {
			t.Fatalf("L4: %+v moves back from position %d", d, f.Position)
		}
	})
}
