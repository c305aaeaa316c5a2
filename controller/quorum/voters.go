package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// Who votes on the metadata is chosen by the active controller (place.go): 1, 3 or 5 of the brokers. What an
// administrator asks for by Kafka's APIs is a wish that stands in the metadata (meta.Node.Vote), and that
// the choice goes by: a voter that is added takes the place of one of which nothing was wished, and the place
// of one that is removed goes to another broker. A wish that would not be fulfilled is refused.

// Voter is a broker and its data directory, as they are named by who adds or removes a voter.
type Voter struct {
	Node      kafkaproto.NodeID `json:"node"`
	Directory string            `json:"directory,omitempty"` // its uuid, 22 characters
}

// String names the voter as Kafka does.
func (v Voter) String() string {
	return fmt.Sprintf("ReplicaKey(id=%d, directoryId=%s)", v.Node, v.Directory)
}

// voters are those that vote now, as far as this broker knows.
func (c *Controller) voters() []Voter {
	if c.rep == nil {
		return []Voter{{Node: c.identity.NodeID, Directory: c.identity.Directory}}
	}
	var all []Voter
	members := c.rep.p.Members()
	for _, n := range c.Image().Nodes() {
		if slices.Contains(members.Voters, ReplicaID(n.Directory)) {
			all = append(all, Voter{Node: n.ID, Directory: n.Directory})
		}
	}
	return all
}

// AddVoter has a broker vote, and waits so long until it does; 0: until the wish is durable.
// DUPLICATE_VOTER: one of its number votes. REQUEST_TIMED_OUT: it is not there, or lacks records still.
// INVALID_REQUEST: all voters there are were asked for.
func (c *Controller) AddVoter(v Voter, within time.Duration) error {
	have := c.voters()
	if slices.ContainsFunc(have, func(o Voter) bool { return o.Node == v.Node }) {
		return kafkaproto.Faultf(kerr.DuplicateVoter, "The voter id for %s is already part of the set of voters %s.", v, listed(have))
	}
	n := c.Image().Node(v.Node)
	if n == nil || n.Directory != v.Directory || n.Fenced {
		return kafkaproto.Faultf(kerr.RequestTimedOut, "Aborted add voter operation for %s: no such broker runs in this cluster", v)
	}
	if !c.wouldVote(n, meta.VoteWanted) {
		if n.Role == meta.RoleBroker {
			return kafkaproto.Faultf(kerr.InvalidRequest, "%s cannot vote: it has process.roles=broker", v)
		}
		return kafkaproto.Faultf(kerr.InvalidRequest, "%s cannot vote: the cluster has %d brokers and %d voters, and either all voters were explicitly requested or "+
			"this broker is draining", v, len(c.Image().Nodes()), len(have))
	}
	return c.wishVote(n, meta.WantVote, within)
}

// RemoveVoter has another broker vote instead of this one, and waits so long until that is so. VOTER_NOT_FOUND: it
// does not vote, or there is no other broker for its place.
func (c *Controller) RemoveVoter(v Voter, within time.Duration) error {
	have := c.voters()
	n := c.Image().Node(v.Node)
	if n == nil || !slices.Contains(have, v) {
		return kafkaproto.Faultf(kerr.VoterNotFound, "Cannot remove voter %s from the set of voters %s", v, listed(have))
	}
	if c.wouldVote(n, meta.VoteUnwanted) {
		return kafkaproto.Faultf(kerr.VoterNotFound, "Cannot remove voter %s from the set of voters %s: no other broker can "+
			"take its place", v, listed(have))
	}
	return c.wishVote(n, meta.RefuseVote, within)
}

// wouldVote tells whether a broker would be chosen if this were the wish.
func (c *Controller) wouldVote(of *meta.Node, wish meta.VoteWish) bool {
	if c.rep == nil {
		return true // alone
	}
	nodes := slices.Clone(c.Image().Nodes())
	for i, n := range nodes {
		if n.ID == of.ID {
			changed := *n
			changed.Vote = wish
			nodes[i] = &changed
		}
	}
	return slices.ContainsFunc(placeReplicas(nodes, c.rep.p.Members(), c.Leadership().Leader, c.Image().FeatureLevel()), func(r engine.Replica) bool {
		return r.Node == of.ID && !r.Learner
	})
}

// wishVote writes the wish down, and waits until the voters are so.
func (c *Controller) wishVote(n *meta.Node, change meta.BrokerChange, within time.Duration) error {
	if _, err := c.Do(meta.ChangeBroker{ID: n.ID, Change: change, IfVersion: n.Version}); err != nil || within <= 0 {
		return err
	}
	over := make(chan struct{})
	t := c.o.Clock.AfterFunc(within, func() { close(over) })
	defer t.Stop()
	moved := make(chan struct{}, 1)
	w := engine.NewWatcher(func() { signal(moved) })
	c.rep.p.Watch(w)
	defer c.rep.p.Unwatch(w)
	for {
		w.Arm()
		votes := slices.Contains(c.rep.p.Members().Voters, ReplicaID(n.Directory))
		if votes == (change == meta.WantVote) {
			return nil
		}
		select {
		case <-moved:
			continue
		case <-over:
		case <-c.stop:
		}
		return kafkaproto.Faultf(kerr.RequestTimedOut, "the voter change is recorded and still in progress")
	}
}
