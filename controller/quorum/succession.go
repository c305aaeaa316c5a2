package quorum

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
	"github.com/sluicelog/sluice/replica/liveness"
)

// succession decides whether a new data directory may take the place of a registered one (Q19). It is pure. The member that
// receives the join request applies it, and the active controller applies it again when it executes the commands.
type succession struct {
	image    *meta.Image
	members  engine.Members
	presence func(kafkaproto.NodeID) liveness.Presence
}

// witnesses are the directory ids that have responded in place of a registered broker since the join request arrived.
type witnesses struct {
	connected string // on the existing connection
	atAddress string // on a new connection to the registered address
}

// judge returns an error if the successor is rejected, which is final if it is DUPLICATE_BROKER_REGISTRATION. Otherwise it
// reports whether the old broker can be fenced before its session expires.
//
// A successor at the old address proves little, because a name can move away from a running broker. Waiting for the end
// of an open connection costs little, because the transport admits no successor before that.
func (s succession) judge(old *meta.Node, successor string, w witnesses) (fence bool, err error) {
	switch {
	case w.atAddress == old.Directory:
		return false, kafkaproto.Faultf(kerr.DuplicateBrokerRegistration, "broker id %d belongs to data directory %s, whose broker "+
			"is running at %s: give this broker another node.id", old.ID, old.Directory, old.Peer)
	case w.connected == old.Directory && !old.Stopping:
		return false, kafkaproto.Faultf(kerr.DuplicateBrokerRegistration, "broker id %d belongs to data directory %s, whose broker "+
			"is running, although its address %s now leads elsewhere: give this broker another node.id and host name, or stop "+
			"the other one first", old.ID, old.Directory, old.Peer)
	}

	if err := s.checkReplacement(old); err != nil {
		return false, err
	}
	return w.atAddress == successor && s.presence(old.ID) == liveness.Absent, nil
}

// checkReplacement returns a retriable error while a broker must keep its place.
func (s succession) checkReplacement(old *meta.Node) error {
	if s.presence(old.ID) >= liveness.Heard {
		return errStillHeard(old)
	}

	if s.members.Joint {
		return kafkaproto.Faultf(kerr.NotEnoughReplicas, "broker %d cannot be replaced while the controller voters are changing", old.ID)
	}
	intact := 0
	for _, r := range replicasOf(s.image.Nodes()) {
		if r.Node != old.ID && slices.Contains(s.members.Voters, r.ID) {
			intact++
		}
	}
	if slices.Contains(s.members.Voters, ReplicaID(old.Directory)) && 2*intact <= len(s.members.Voters) {
		return kafkaproto.Faultf(kerr.NotEnoughReplicas, "replacing broker %d would leave %d of %d controller voters with their data",
			old.ID, intact, len(s.members.Voters))
	}
	return nil
}

func errStillHeard(n *meta.Node) error {
	return kafkaproto.Faultf(kerr.StaleBrokerEpoch, "broker %d with data directory %s was still sending heartbeats a moment ago", n.ID, n.Directory)
}

// checkCommand is the active controller's part. The command may come from a member with an older release or other links.
func (s succession) checkCommand(cmd meta.Command) error {
	switch cmd := cmd.(type) {
	case meta.ReplaceBroker:
		if old := s.image.Node(cmd.Broker.ID); old != nil && old.Directory != cmd.Broker.Directory {
			return s.checkReplacement(old)
		}
	case meta.ChangeBroker:
		byPeer := cmd.Change == meta.FenceBroker && cmd.Epoch > 0 // A broker that fences itself names no epoch.
		if n := s.image.Node(cmd.ID); byPeer && n != nil && s.presence(n.ID) == liveness.Present {
			return errStillHeard(n)
		}
	}
	return nil
}
