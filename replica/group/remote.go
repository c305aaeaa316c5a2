package group

import (
	"errors"

	"go.etcd.io/raft/v3"

	"github.com/sluicelog/sluice/log/bucket"
	"github.com/sluicelog/sluice/log/store"
)

// ProposeRemote proposes a pointer to the partition's objects, if the log accepts it.
func (g *Group) ProposeRemote(p bucket.Pointer) error {
	if !g.role.Ready {
		return g.notLeader()
	}
	if err := g.log.CheckRemote(p); err != nil {
		return err
	}
	err := g.proposeEntry(store.RemoteProposal(p))
	if errors.Is(err, raft.ErrProposalDropped) {
		return g.notLeader()
	}
	return err
}

// Applied is the index up to which committed entries have taken effect.
func (g *Group) Applied() uint64 { return g.status().Applied }
