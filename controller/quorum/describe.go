package quorum

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/replica/engine"
)

// Quorum is the state of the metadata's replicas, as the active controller knows it.
type Quorum struct {
	V             int                    `json:"v"`
	Leader        kafkaproto.NodeID      `json:"leader"`
	Epoch         kafkaproto.LeaderEpoch `json:"epoch"`
	HighWatermark kafkaproto.Offset      `json:"highWatermark"`
	Replicas      []QuorumReplica        `json:"replicas"` // by their brokers' numbers
	// Verdict is sent at every level.
	Verdict Verdict `json:"verdict,omitzero" level:"7"`
}

// QuorumReplica is one of them. Times are milliseconds since 1970, by the active controller's clock.
type QuorumReplica struct {
	Voter
	Votes      bool              `json:"votes"`
	End        kafkaproto.Offset `json:"logEnd"`
	HeardMs    int64             `json:"heardMs"`    // when its broker was last known to live
	CaughtUpMs int64             `json:"caughtUpMs"` // when it had everything
}

// quorumTimeout bounds the question to the active controller.
// That is one call, so it need not follow the distance.
const quorumTimeout = 5 * time.Second

// Quorum asks the active controller for the state of the replicas. NOT_CONTROLLER: there is none, or it
// does not answer.
func (c *Controller) Quorum() (Quorum, error) {
	lead := c.Leadership()
	switch {
	case lead.Leading:
		return c.describe()
	case lead.Leader < 0:
		return Quorum{}, kafkaproto.Faultf(kerr.NotController, "no active controller is known")
	}
	ctx, cancel := context.WithCancel(c.rep.ctx)
	defer cancel()
	t := c.o.Clock.AfterFunc(quorumTimeout, cancel)
	defer t.Stop()
	b, err := c.rep.g.Transport.Call(ctx, lead.Leader, MethodQuorum, nil)
	if err != nil {
		return Quorum{}, kafkaproto.Faultf(kerr.NotController, "broker %d, the active controller, does not respond: %v", lead.Leader, err)
	}
	return decodeQuorum(b)
}

func decodeQuorum(b []byte) (Quorum, error) {
	var q Quorum
	if err := json.Unmarshal(b, &q); err != nil || q.V != 1 {
		return Quorum{}, kafkaproto.Corruptf("state of the quorum, version %d: %w", q.V, err)
	}
	return q, nil
}

func (c *Controller) answerQuorum() ([]byte, error) {
	q, err := c.describe()
	if err != nil {
		return nil, err
	}
	return json.Marshal(q)
}

// describe is Quorum on the active controller.
func (c *Controller) describe() (Quorum, error) {
	lead, now := c.Leadership(), c.o.Clock.Now()
	q := Quorum{V: 1, Leader: c.identity.NodeID, Epoch: lead.Epoch}
	if c.rep == nil {
		q.HighWatermark = kafkaproto.Offset(c.Image().Version())
		q.Replicas = []QuorumReplica{{Voter: c.voters()[0], Votes: true, End: q.HighWatermark,
			HeardMs: clock.Millis(now), CaughtUpMs: clock.Millis(now)}}
		return q, nil
	}
	q.HighWatermark = c.rep.p.HighWatermark()
	all := c.rep.p.Status()
	if all == nil {
		return q, kafkaproto.Faultf(kerr.NotController, "this broker is not the active controller")
	}
	nodes := c.Image().Nodes()
	for _, s := range all {
		q.Replicas = append(q.Replicas, QuorumReplica{
			Voter: voterOf(nodes, s.Replica), Votes: !s.Learner, End: s.End,
			HeardMs: clock.Millis(now.Add(-s.Silent)), CaughtUpMs: clock.Millis(now.Add(-s.Behind)),
		})
	}
	slices.SortFunc(q.Replicas, func(a, b QuorumReplica) int { return int(a.Node) - int(b.Node) })
	q.Verdict = c.verdict()
	return q, nil
}

// voterOf names a replica; one that is not registered any more has no directory.
func voterOf(nodes []*meta.Node, r engine.Replica) Voter {
	for _, n := range nodes {
		if ReplicaID(n.Directory) == r.ID {
			return Voter{Node: n.ID, Directory: n.Directory}
		}
	}
	return Voter{Node: r.Node}
}

// listed is the text of several voters.
func listed(all []Voter) string {
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = v.String()
	}
	return "[" + strings.Join(names, ", ") + "]"
}
