package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/internal/schema"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/feature"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/vfs"
	"github.com/sluicelog/sluice/replica/transport"
)

// Caller reaches a broker by its address; transport.TCP does.
type Caller interface {
	CallAddr(ctx context.Context, addr string, method uint16, body []byte) ([]byte, error)
}

// FoundOptions is what a broker with seeds begins with.
type FoundOptions struct {
	FS        vfs.FS
	Dir       string // the data directory; it exists
	Static    *config.Static
	Seeds     []string // of SeedsOf
	Transport Caller
	Clock     clock.Clock
	Logger    *slog.Logger
	Random    io.Reader // nil: crypto/rand
	// Peer, Rack, Endpoints, Incarnation are what this broker registers with.
	Peer        string
	Rack        string
	Endpoints   []meta.Endpoint
	Incarnation uint64

	// IsLocal, if set, reports whether an IP address belongs to this machine.
	IsLocal func(netip.Addr) bool
	// CanServe, if set, is called before this broker becomes a member. An error ends Run.
	CanServe func() error
	// Remedy, if set, is a known reason why other brokers cannot reach this one. It replaces the general advice of a warning.
	Remedy string
	// JoinOnly, if set, is the reason why an empty broker must not bootstrap a cluster. The broker logs it while it waits.
	JoinOnly string
}

// Founding finds out which cluster a broker belongs to, and makes it when it is new.
type Founding struct {
	o FoundOptions

	mu struct {
		sync.Mutex
		machine founding
		member  *Membership // decided and durable
	}
	said string // why it waits, as logged
	// history is set if the broker rejoins with intact partitions.
	history runHistory
	// joinErrors holds the last error that was logged for each seed.
	joinErrors map[string]string
	stall      foundingStall
}

const (
	// None of these follows the distance: the shorter timeout holds 20 round trips of 150 ms, and a handshake takes four.
	firstPause   = 10 * time.Millisecond  // doubles up to roundPause
	roundPause   = 200 * time.Millisecond // between two rounds of asking the seeds
	roundTimeout = 3 * time.Second        // for a seed's answer
	joinTimeout  = 30 * time.Second
)

// NewFounding reads the data directory. One that ran without peers so far is its cluster's only founder.
func NewFounding(o FoundOptions) (*Founding, error) {
	registration := joining{Peer: o.Peer, Rack: o.Rack, Endpoints: o.Endpoints}
	if err := schema.Check(reflect.ValueOf(registration), feature.Newest()); err != nil {
		return nil, fmt.Errorf("broker.rack or a listener address: %w", err)
	}
	f := &Founding{o: o}
	w := wantedBy(o.Static)
	id, err := readIdentity(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	form, err := readMembership(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	in, err := readIncarnation(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	if err := f.noteRemoved(id, form, in); err != nil {
		return nil, err
	}
	switch {
	case form != nil && form.ClusterID != "":
		m := form.membership()
		if id != nil && *id != m.Identity && in.Retired == nil { // a rejoin rewrites one file after the other
			return nil, fmt.Errorf("%s and %s of %s disagree: %+v and %+v", propertiesFile, membershipFile,
				o.Dir, *id, m.Identity)
		}
		f.mu.member = &m
	case id != nil:
		f.mu.member = &Membership{
			Identity: *id, Founders: []Founder{{Directory: id.Directory, Node: id.NodeID, Peer: o.Peer}},
		}
	}
	if m := f.mu.member; m != nil {
		if err := m.Identity.check(o.Dir, w, meta.Empty()); err != nil {
			return nil, err
		}
		if in.Retired != nil && in.Retired.Successor != m.Identity.Directory {
			f.rejoin(*m, in)
			return f, nil
		}
		return f, m.settle(o.FS, o.Dir)
	}
	if form == nil {
		drawn, err := kafkaproto.NewTopicID(o.Random)
		if err != nil {
			return nil, err
		}
		form = &membershipForm{Directory: drawn.String()}
		if err := form.write(o.FS, o.Dir); err != nil {
			return nil, err
		}
	}
	own := card{Directory: form.Directory, Seeds: o.Seeds, Node: -1, Wants: w.clusterID, Level: feature.Newest(),
		Controller: o.Static.IsDedicatedController()}
	if w.nodeID != nil {
		own.Node = *w.nodeID
	}
	f.mu.machine = founding{own: own, joinOnly: o.JoinOnly}
	return f, nil
}

// HandleCall answers brokers that look for their cluster, until a Controller does.
func (f *Founding) HandleCall(_ context.Context, _ kafkaproto.NodeID, method uint16, body []byte) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if method != MethodFound {
		return nil, kafkaproto.Faultf(kerr.NotController, "this broker has no cluster yet")
	}
	if f.mu.member != nil {
		return f.mu.member.card().encode()
	}
	f.mu.machine.invited(body)
	return f.mu.machine.own.encode()
}

// Run asks the seeds, round by round, until this broker is a member. The membership is durable then.
func (f *Founding) Run(ctx context.Context) (Membership, error) {
	var began time.Time
	mostHeard := -1
	f.stall.warnAt = f.o.Clock.Steady() + firstStallWarning
	for backoff := firstPause; ; backoff = min(2*backoff, roundPause) {
		f.mu.Lock()
		m, addrs := f.mu.member, f.mu.machine.addresses()
		f.mu.Unlock()
		if m != nil {
			return *m, nil
		}
		round := f.ask(ctx, addrs)
		if began.IsZero() { // A slow name server delays an invitation as much as this first round.
			began = f.o.Clock.Now()
		}
		f.mu.Lock()
		f.mu.machine.observe(round)
		heard := len(f.mu.machine.heard)
		f.mu.Unlock()

		if heard > mostHeard && f.o.CanServe != nil { // A broker that has just appeared may have taken a port.
			mostHeard = heard
			if err := f.o.CanServe(); err != nil {
				return Membership{}, err
			}
		}

		f.mu.Lock()
		f.mu.machine.early = (len(f.o.Seeds) < 3 || f.o.Static.IsDedicatedController()) && f.o.Clock.Now().Sub(began) < inviteWait
		v := f.mu.machine.judge()
		f.mu.Unlock()
		if v.form == nil && v.err == nil && len(v.join) > 0 {
			f.report(waitForQuorum)
			v.form, v.err = f.join(ctx, v.join)
		}
		switch {
		case v.err != nil:
			return Membership{}, v.err
		case v.form != nil:
			if err := v.form.settle(f.o.FS, f.o.Dir); err != nil {
				return Membership{}, err
			}
			f.mu.Lock()
			f.mu.member = v.form
			f.mu.Unlock()
			f.o.Logger.Info("member of a cluster", "cluster", v.form.Identity.ClusterID, "node", v.form.Identity.NodeID)
			continue
		case v.wait != "":
			f.report(v.wait)
		}
		f.warnIfStalled()
		if err := task.Sleep(ctx, f.o.Clock, backoff); err != nil {
			return Membership{}, err
		}
	}
}

// report logs the reason for waiting if it has changed.
func (f *Founding) report(reason string) {
	if reason != f.said {
		f.said = reason
		f.o.Logger.Info("no cluster yet", "reason", reason)
	}
}

// joining is what a broker without a number asks with.
type joining struct {
	V           int               `json:"v"`
	Directory   string            `json:"directory"`
	Node        kafkaproto.NodeID `json:"node"` // that it asks for; -1: any
	Wants       string            `json:"wants,omitempty"`
	Peer        string            `json:"peer,omitempty"`
	Rack        string            `json:"rack,omitempty"`
	Endpoints   []meta.Endpoint   `json:"endpoints,omitempty"`
	Incarnation uint64            `json:"incarnation,omitempty"`
	// Features are the ranges that the broker supports. Level 1 brokers omit and ignore them.
	Features []meta.FeatureRange `json:"features,omitempty"`
	// New means that the directory id has never been a member, so it may replace a fenced broker.
	New bool `json:"new,omitempty" level:"5"`
	// Seed is the seed address that reaches the broker, if any.
	Seed string `json:"seed,omitempty" level:"5"`
	// History belongs to the directory id under which the broker's partitions were written.
	History runHistory `json:"history,omitzero" level:"5"`
	Role    meta.Role  `json:"role,omitempty" level:"6"`

	Authorizer *meta.Authorizer `json:"authorizer,omitempty" level:"7"`
	Defaults   *meta.Defaults   `json:"defaults,omitempty" level:"12"`
}

// joined answers it.
type joined struct {
	V         int               `json:"v"`
	ClusterID string            `json:"cluster"`
	Node      kafkaproto.NodeID `json:"node"`
	Founders  []Founder         `json:"founders"`
	Contacts  []Founder         `json:"contacts,omitempty"`
}

// join asks the seeds, one after the other, to be registered; nil when none can do it now.
func (f *Founding) join(ctx context.Context, seeds []string) (*Membership, error) {
	own, role := f.mu.machine.own, roleOf(f.o.Static)
	body, err := json.Marshal(joining{V: joinVersion(role), Role: role, Directory: own.Directory, Node: own.Node, Wants: f.mu.machine.wants(),
		Peer: f.o.Peer, Rack: f.o.Rack, Endpoints: f.o.Endpoints, Incarnation: f.o.Incarnation, New: true, Seed: f.Seed(), History: f.history,
		Features: featureRanges(feature.Newest()), Authorizer: authorizerOf(f.o.Static), Defaults: defaultsOf(f.o.Static)})
	if err != nil {
		return nil, err
	}
	for _, addr := range seeds {
		out, err := f.call(ctx, joinTimeout, f.mu.machine.names.at[addr], MethodJoin, body)
		if err == nil {
			var j joined
			if j, err = decodeJoined(out); err == nil {
				return &Membership{Identity: Identity{ClusterID: j.ClusterID, NodeID: j.Node, Directory: own.Directory},
					Founders: j.Founders, Contacts: j.Contacts}, nil
			}
		}
		for _, final := range []*kerr.Error{kerr.DuplicateBrokerRegistration, kerr.InvalidRegistration,
			kerr.UnsupportedVersion, kerr.InconsistentClusterID, kerr.InvalidRequest} {
			if errors.Is(err, final) {
				if role == meta.RoleController && errors.Is(err, kerr.UnsupportedVersion) {
					err = fmt.Errorf("%w; process.roles=controller needs a cluster at feature level %d or later", err, feature.Level6)
				}
				return nil, fmt.Errorf("join the cluster of %s: %w", addr, err)
			}
		}
		f.stall.failures = append(f.stall.failures, seedFailure{addr: addr, err: err})
		f.logJoinError(addr, err)
	}
	return nil, nil
}

// logJoinError logs a seed's error unless it repeats the previous one.
func (f *Founding) logJoinError(seed string, err error) {
	if f.joinErrors[seed] == err.Error() {
		return
	}
	if f.joinErrors == nil {
		f.joinErrors = make(map[string]string)
	}
	f.joinErrors[seed] = err.Error()
	text := "failed to register through a seed; retrying"
	if errors.Is(err, kerr.StaleBrokerEpoch) {
		text = "waiting for this broker's previous registration to expire (broker.session.timeout.ms)"
	}
	f.o.Logger.Info(text, "seed", seed, "error", err)
}

func decodeJoined(b []byte) (joined, error) {
	var j joined
	if err := json.Unmarshal(b, &j); err != nil {
		return j, kafkaproto.Corruptf("join response: %w", err)
	}
	if _, err := kafkaproto.ParseTopicID(j.ClusterID); err != nil || j.V != 1 || j.Node < 0 {
		return j, kafkaproto.Corruptf("invalid join response: version %d, cluster %.40q, node %d", j.V, j.ClusterID, j.Node)
	}
	return j, checkFounders(j.Founders)
}

// knockAfter is how long a starting member waits to be registered before it asks as one that joins.
// A registration takes a few round trips, so it need not follow the distance.
const knockAfter = 2 * time.Second

// knock registers a member that was unregistered: the others talk to it only as to somebody who joins.
func (r *replicated) knock() {
	id, role := r.c.identity, roleOf(r.c.o.Config.Static())
	body, err := json.Marshal(joining{V: joinVersion(role), Role: role, Directory: id.Directory, Node: id.NodeID, Peer: r.g.Peer,
		Wants: r.g.Membership.PeerID(), Rack: r.c.o.Config.Broker().Rack, Endpoints: r.c.o.Endpoints, Incarnation: r.g.Incarnation, History: r.self.atStart,
		Features: featureRanges(feature.Newest()), Authorizer: authorizerOf(r.c.o.Config.Static()), Defaults: defaultsOf(r.c.o.Config.Static())})
	if err != nil {
		panic(fmt.Sprint("join request: ", err)) // plain values
	}
	for task.Sleep(r.ctx, r.c.o.Clock, knockAfter) == nil {
		addrs := make(map[string]bool)
		for _, f := range append(r.g.Membership.Founders, r.g.Membership.Contacts...) {
			addrs[f.Peer] = f.Node != id.NodeID
		}
		for _, n := range r.c.Image().Nodes() {
			addrs[n.Peer] = n.ID != id.NodeID
		}
		for _, addr := range slices.Sorted(maps.Keys(addrs)) {
			select {
			case <-r.c.Failed():
				return
			case <-r.enrolled:
				return
			default:
			}
			if addr == "" || !addrs[addr] {
				continue
			}
			_, err := r.callAddr(joinTimeout, addr, MethodJoin, body)
			if errors.Is(err, kerr.DuplicateBrokerRegistration) {
				r.post(func() { r.self.rejected(err) })
				return
			}
			if err != nil {
				r.c.logger.Info("failed to register through a peer; retrying", "addr", addr, "error", err)
				continue
			}
			break
		}
	}
}

// callAddr is CallAddr with a bound.
func (r *replicated) callAddr(timeout time.Duration, addr string, method uint16, body []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	t := r.c.o.Clock.AfterFunc(timeout, cancel)
	defer t.Stop()
	return r.g.Transport.CallAddr(ctx, addr, method, body)
}

// join registers a broker without a number (MethodJoin).
func (r *replicated) join(body []byte) ([]byte, error) {
	var j joining
	if err := json.Unmarshal(body, &j); err != nil {
		return nil, kafkaproto.Corruptf("join request: %w", err)
	}
	m := r.g.Membership
	switch _, err := kafkaproto.ParseTopicID(j.Directory); {
	case j.V != joinVersion(j.Role):
		return nil, kafkaproto.Faultf(kerr.UnsupportedVersion, "unsupported join request version %d", j.V)
	case err != nil:
		return nil, kafkaproto.Faultf(kerr.InvalidRequest, "%v", err)
	case j.Wants != "" && j.Wants != m.PeerID() && (j.Wants != m.Identity.ClusterID || !j.New): // only a new node lacks the PeerID
		return nil, kafkaproto.Faultf(kerr.InconsistentClusterID, "this is cluster %s, not %s", m.PeerID(), j.Wants)
	}
	// A member registers itself. Who asks with a member's directory crashed before it knew that it had joined,
	// or takes the place of a broker that lives.
	if n := r.c.Image().NodeOf(j.Directory); n != nil && !n.Fenced && n.Incarnation > 0 && n.Incarnation != j.Incarnation {
		return nil, kafkaproto.Faultf(kerr.StaleBrokerEpoch, "data directory %s belongs to broker %d, which has not yet "+
			"been down for broker.session.timeout.ms", j.Directory, n.ID)
	}
	if j.Features == nil {
		j.Features = featureRanges(feature.Base)
	}
	res, err := r.admit(j)
	if err != nil {
		return nil, err
	}
	out := joined{V: 1, ClusterID: m.Identity.ClusterID, Node: res.ID, Founders: m.Founders}
	for _, n := range r.c.Image().Nodes() {
		if n.ID != res.ID {
			out.Contacts = append(out.Contacts, Founder{Directory: n.Directory, Node: n.ID, Peer: n.Peer})
		}
	}
	slices.SortFunc(out.Contacts, func(a, b Founder) int { return int(a.Node) - int(b.Node) })
	return json.Marshal(out)
}

var _ Caller = (*transport.TCP)(nil)
