package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/replica/liveness"
)

const (
	// InviteEvery is how often a broker calls Invite for a peer that is down.
	InviteEvery = 400 * time.Millisecond
	// inviteWait is how long fewer than three seeds, or dedicated controllers, wait for an invitation before they bootstrap a cluster.
	// It covers one pause, a handshake and a call at a round trip of 150 ms.
	inviteWait = 5 * InviteEvery
	// witnessTimeout bounds one call on an open connection. Without a response the successor only asks again, so it need not
	// follow the distance.
	witnessTimeout = 500 * time.Millisecond
)

// invitation is the optional request of MethodFound. It names the cluster of a seed that has lost its disk, which would
// otherwise bootstrap a second cluster.
type invitation struct {
	Node kafkaproto.NodeID `json:"node"` // the broker that is registered at the called address
	From string            `json:"from"` // the peer address of the caller
}

// Invite notifies the process at a broker's peer address that it belongs to this cluster.
func (c *Controller) Invite(ctx context.Context, n *meta.Node) error {
	body, err := json.Marshal(invitation{Node: n.ID, From: c.rep.g.Peer})
	if err == nil {
		_, err = c.rep.g.Transport.CallAddr(ctx, n.Peer, MethodFound, body)
	}
	return err
}

// invited takes the request of MethodFound.
func (f *founding) invited(body []byte) {
	var in invitation
	if json.Unmarshal(body, &in) == nil && (f.own.Node < 0 || f.own.Node == in.Node) {
		f.addContact(in.From)
	}
}

func (f *founding) addContact(addr string) {
	if addr != "" && len(f.contacts) < maxSeeds && !slices.Contains(f.contacts, addr) {
		f.contacts = append(f.contacts, addr)
	}
}

// keys lists the possible keys of heard.
func (f *founding) keys() []string { return slices.Concat(f.addresses(), f.names.more) }

// addresses lists the seeds and the contacts.
func (f *founding) addresses() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.own.Seeds, f.contacts))))
}

// ownSeed returns the seed address that reaches this broker, or "". A sole seed that several brokers share identifies none.
func (f *founding) ownSeed() string {
	if f.names.shared {
		return ""
	}
	return f.names.own
}

// Seed returns the seed address under which Run found this broker while joining, or "".
func (f *Founding) Seed() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.machine.ownSeed()
}

// rejoin prepares a retired member to join under its next directory id.
func (f *Founding) rejoin(m Membership, in incarnation) {
	f.o.Logger.Warn("this broker has lost state; it rejoins as a new incarnation once the metadata quorum admits it",
		"error", in.Retired.Reason)
	machine := founding{own: card{
		Directory: in.Retired.Successor, Node: m.Identity.NodeID, Wants: m.Identity.ClusterID, Level: feature.Newest(),
		Seeds: f.o.Seeds, Rejoining: true,
	}, former: &m}
	for _, peer := range slices.Concat(m.Founders, m.Contacts) {
		machine.addContact(peer.Peer)
	}
	if in.Retired.MetadataOnly {
		f.history = in.History
	}
	f.mu.member, f.mu.machine = nil, machine
}

// isForeign reports whether a rejoining broker has found a member of another cluster than its own. With sluice.cluster.id,
// empty controllers bootstrap a cluster of the same id, but with other founders. Its metadata has none of the broker's topics.
func (f *founding) isForeign(c card) bool {
	if f.former == nil || c.ClusterID == "" {
		return false
	}
	return c.ClusterID != f.former.Identity.ClusterID || c.Founders[0].Directory != f.former.Founders[0].Directory
}

// wants names the cluster in a join request. The seed checks it again, because it may have changed since it sent its card.
func (f *founding) wants() string {
	if f.former != nil {
		return f.former.PeerID()
	}
	return f.own.Wants
}

const waitForOwnCluster = "%s belongs to another cluster than this data directory, which is kept unchanged; if empty " +
	"controllers have bootstrapped that cluster, stop them and run `sluice recover` (see `sluice docs operate/recover`)"

// clusterExists reports whether there is evidence of a cluster, although no member has responded.
func (f *founding) clusterExists() bool {
	for _, c := range f.heard {
		if c.Rejoining {
			return true
		}
	}
	return f.own.Rejoining || len(f.contacts) > 0 || f.names.sawMember
}

const (
	waitForQuorum = "the cluster exists, but has not admitted this broker yet"
	quorumRemedy  = "start the other brokers; if a majority of them has lost state, run `sluice recover` (see `sluice docs operate/recover`)"
)

// admit registers a broker that asks to join. A new data directory replaces the one that is registered under its id.
func (r *replicated) admit(j joining) (none meta.BrokerRegistered, err error) {
	c := r.c
	// The response to any command implies that the local image is current.
	if _, err := c.Do(meta.InitCluster{ClusterID: c.identity.ClusterID}); err != nil {
		return none, err
	}
	img := c.Image()
	register := meta.RegisterBroker{ID: j.Node, Directory: j.Directory, Rack: j.Rack, Endpoints: j.Endpoints, Peer: j.Peer,
		Incarnation: j.Incarnation, Features: j.Features, Role: roleAt(j.Role, img.FeatureLevel()),
		Authorizer: authorizerAt(j.Authorizer, img.FeatureLevel()), Defaults: defaultsAt(j.Defaults, img.FeatureLevel())}
	known := img.NodeOf(j.Directory)
	if j.History.misses(runOf(known)) {
		return none, kafkaproto.Faultf(kerr.DuplicateBrokerRegistration, "%v", errOlderCopy)
	}
	if !j.New || known != nil || img.FeatureLevel() < feature.Level5 {
		res, err := Call[meta.BrokerRegistered](c, register)
		if j.New && errors.Is(err, kerr.DuplicateBrokerRegistration) {
			err = kafkaproto.Faultf(kerr.DuplicateBrokerRegistration, "%s; below feature level 5 a broker cannot replace its "+
				"data directory automatically (see `sluice docs operate/recover`)", *kafkaproto.Message(err))
		}
		return res, err
	}
	cmd := meta.ReplaceBroker{Broker: register}
	if old := j.predecessor(img); old != nil {
		if err := r.fencePredecessor(old, j.Directory); err != nil {
			return none, err
		}
		cmd.Broker.ID, cmd.Epoch = old.ID, old.Epoch
		cmd.KeepReplicas = j.History.Directory == old.Directory && !j.History.misses(runOf(old))
	}
	return Call[meta.BrokerRegistered](c, cmd)
}

// predecessor returns the broker with the requested id. Without node.id it is the broker at the same peer address.
func (j joining) predecessor(img *meta.Image) *meta.Node {
	for _, n := range img.Nodes() {
		if n.ID == j.Node || j.Node < 0 && n.Peer != "" && (n.Peer == j.Peer || n.Peer == j.Seed) {
			return n
		}
	}
	return nil
}

// fencePredecessor returns an error if a broker must keep its place, and fences it if it is known to be gone. Otherwise its
// session has to expire.
func (r *replicated) fencePredecessor(old *meta.Node, successor string) error {
	var w witnesses
	if r.presence(old.ID) == liveness.Present {
		w.connected = r.connectedAs(old.ID)
	}
	w.atAddress = directoryIn(r.callAddr(roundTimeout, old.Peer, MethodFound, nil))

	fence, err := r.succession(r.c.Image()).judge(old, successor, w)
	if errors.Is(err, kerr.DuplicateBrokerRegistration) {
		r.c.logger.Warn("rejected a new broker with the node id or address of a running one; check for a second deployment with "+
			"the same names and secret", "node", old.ID, "directory", successor)
	}
	if !fence {
		return err
	}

	if _, err := r.c.Do(meta.ChangeBroker{ID: old.ID, Change: meta.FenceBroker, Epoch: old.Epoch}); err != nil {
		return fmt.Errorf("fence the previous incarnation of broker %d: %w", old.ID, err)
	}
	return nil
}

// connectedAs returns the directory id of the process that this broker is connected to as a node, or "".
func (r *replicated) connectedAs(node kafkaproto.NodeID) string {
	if node == r.c.identity.NodeID {
		return r.c.identity.Directory
	}

	ctx, cancel := task.WithTimeout(r.ctx, r.c.o.Clock, witnessTimeout)
	defer cancel()
	return directoryIn(r.g.Transport.Call(ctx, node, MethodFound, nil))
}

// directoryIn returns the directory id in a response to MethodFound. A failure or a malformed response proves nothing.
func directoryIn(response []byte, err error) string {
	if err != nil {
		return ""
	}
	c, _ := decodeCard(response)
	return c.Directory
}

func (r *replicated) presence(node kafkaproto.NodeID) liveness.Presence {
	switch {
	case node == r.c.identity.NodeID:
		return liveness.Present
	case r.g.Presence == nil:
		return liveness.Absent
	}
	return r.g.Presence(node)
}

func (r *replicated) succession(img *meta.Image) succession {
	return succession{image: img, members: r.p.Members(), presence: r.presence}
}

// execute runs a command on the active controller, unless it would displace a broker.
func (r *replicated) execute(img *meta.Image, cmd meta.Command, b *batch.Builder, nowMs int64) (*meta.Image, meta.Result, error) {
	if err := r.succession(img).checkCommand(cmd); err != nil {
		return img, nil, err
	}
	return r.c.execute(img, cmd, b, nowMs)
}
