package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/removal"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	// A rehearsal runs every rehearseEvery, and sooner on request. Requests need no login, so rehearsals are rehearsalGap apart.
	rehearseEvery, rehearsalGap = 15 * time.Second, 250 * time.Millisecond
	// rehearsalPatience is how long a request waits for a new result. It is less than askWithin.
	rehearsalPatience = 400 * time.Millisecond
	// ownRehearsalPatience applies if the node is asked about its own restart, so that no other node waits for it.
	// It need not follow the distance, because a rehearsal that ends later serves the next request.
	ownRehearsalPatience = 2 * time.Second
	// rehearsedPeers bounds the handshakes of a rehearsal. Each node takes the next ones by id, so all are covered.
	rehearsedPeers = 4
	// loadKeysEvery spares the identity provider. A request or a failure loads the OAuth signing keys sooner.
	loadKeysEvery = 5 * time.Minute
)

// rehearsal tries what a restart needs, from the files as they are now: the configuration loads, and the peers accept a
// new connection. A running node hides both, because it has read its files and keeps its connections.
type rehearsal struct {
	n     *Node
	tasks *task.Group
	wake  func(within time.Duration)
	last  atomic.Pointer[[]health.Problem]
	next  atomic.Pointer[chan struct{}] // closed at the end of the next rehearsal that begins
	asked atomic.Bool                   // for the next rehearsal
	late  atomic.Pointer[lateRehearsal] // nil if the last request got its result in time

	// Only run uses these.
	tolerated []string // what Check objected to at the start, which succeeded nevertheless
	logged    string
	keysDue   time.Duration // monotonic
}

// lateRehearsal is one that has outlasted the request for it.
type lateRehearsal struct {
	done    <-chan struct{}
	expires time.Duration // monotonic
}

func (n *Node) startRehearsals() {
	r := &rehearsal{n: n, tasks: task.NewGroup(clock.System, nil)}
	r.next.Store(new(make(chan struct{})))
	_, r.tolerated = r.read()
	r.wake = r.tasks.Loop(r.run)
	r.wake(rehearseEvery)
	n.rehearsal.Store(r)
}

func (r *rehearsal) close() {
	if r != nil {
		r.tasks.Close()
	}
}

// problems returns the last result.
func (r *rehearsal) problems() []health.Problem {
	if r == nil {
		return nil
	}
	return load(&r.last)
}

// refresh waits a short time for a rehearsal that begins after the call, and reports whether it has finished. If rehearsals
// always take longer, as with a slow identity provider, the one of an earlier request counts, or no request could succeed.
func (r *rehearsal) refresh(ctx context.Context, patience time.Duration) (finished bool) {
	if r == nil {
		return true
	}
	done := *r.next.Load()
	r.asked.Store(true)
	r.wake(0)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case <-done:
		r.late.Store(nil)
		return true
	case <-ctx.Done():
	}

	now := clock.System.Steady()
	late := r.late.Load()
	if late == nil || now >= late.expires {
		r.late.Store(&lateRehearsal{done: done, expires: now + loadKeysEvery})
		return false
	}
	select {
	case <-late.done:
		return true
	default:
		return false
	}
}

func (r *rehearsal) run(ctx context.Context) time.Duration {
	done := *r.next.Swap(new(make(chan struct{})))
	found := r.try(ctx)
	r.last.Store(&found)
	close(done)
	_ = task.Sleep(ctx, clock.System, rehearsalGap) // The loop ends with its context.
	if len(found) > 0 {
		return progressInterval
	}
	return rehearseEvery
}

func (r *rehearsal) try(ctx context.Context) []health.Problem {
	n := r.n
	settings, objections := r.read()
	objections = slices.DeleteFunc(objections, func(text string) bool { return slices.Contains(r.tolerated, text) })
	if now := clock.System.Steady(); (r.asked.Swap(false) || now >= r.keysDue) && settings != nil && len(objections) == 0 {
		if objections = r.loadKeys(ctx, settings); len(objections) == 0 {
			r.keysDue = now + loadKeysEvery
		} else {
			r.keysDue = now
		}
	}
	cause := strings.Join(objections, "; ")
	if cause != "" && cause != r.logged && ctx.Err() == nil {
		n.o.Logger.Error("this node would not start again with its configuration, files and identity provider; fix that before a restart",
			"error", cause)
	}
	var all []health.Problem
	if r.logged = cause; cause != "" { // The cause can quote a password, so only the log has it.
		id := n.controller.NodeID()
		all = append(all, health.Problem{
			Kind: "restart_would_fail", Text: fmt.Sprintf("node %d would not start again with its files and identity provider as they are now", id),
			Remedy: fmt.Sprintf(`fix what the log of node %d names, or "sluice config lint" there`, id),
		})
	}
	if settings != nil && n.cluster != nil {
		all = append(all, r.handshakes(ctx, settings)...)
	}
	return all
}

// read returns the configuration, or nil if it is invalid, and the reasons against a start with it. It includes the
// dynamic settings, which a restarted node reads from its own disk.
func (r *rehearsal) read() (settings *config.Resolver, objections []string) {
	o, static, dir := &r.n.o, r.n.o.Static, ""
	var err error
	if o.Reread != nil {
		static, dir, err = o.Reread()
	}
	if err != nil {
		return nil, strings.Split(err.Error(), "\n")
	}
	settings, img := config.NewResolver(static), r.n.controller.Image()
	settings.SetDynamic(img.BrokerConfig(""), img.BrokerConfig(strconv.Itoa(int(r.n.controller.NodeID()))), removal.Defaults{})
	if _, err = check(settings, dir); err != nil {
		objections = slices.Compact(strings.Split(err.Error(), "\n"))
	}
	// If the setting was removed, each restart of a rolling one would close a broker to clients, and the last would fail.
	if (authz.Nodes{Image: img, Static: static}).Unenforced() && !o.Static.LacksAuthorizerChoice() {
		objections = append(objections, fmt.Sprintf("%v: %s", authz.ErrUnenforced, authz.UnenforcedRemedy(config.AuthorizerKey)))
	}
	return settings, objections
}

// restarted returns a node that has only its settings, on which steps of a start can run.
func (r *rehearsal) restarted(settings *config.Resolver) *Node {
	o := Options{Static: settings.Static(), Logger: slog.New(slog.DiscardHandler), Machine: r.n.o.Machine}
	return &Node{o: o, config: settings, audit: r.n.audit}
}

// loadKeys returns what would keep a restarted node from becoming ready for logins. Check contacts no identity provider.
func (r *rehearsal) loadKeys(ctx context.Context, settings *config.Resolver) (objections []string) {
	n := r.restarted(settings)
	if n.loadAuthentication(ctx) != nil {
		return nil // Check reports it.
	}
	_ = n.authn.Reload(settings.Layers().BrokerOverrides()) // As in a start, the static settings then stay in force.
	n.logins.listeners = n.authn
	for _, c := range n.logins.checks() {
		objections = append(objections, c.Problem)
	}
	return objections
}

func (r *rehearsal) handshakes(ctx context.Context, settings *config.Resolver) (all []health.Problem) {
	n, img, self, static := r.n, r.n.controller.Image(), r.n.controller.NodeID(), settings.Static()
	restarted := r.restarted(settings)
	restarted.keys = newKeyring(restarted.config, restarted.o.Logger)
	defer restarted.keys.close()
	p, err := static.Peer()
	if err != nil {
		return nil // Check reports it.
	}
	o, _, err := restarted.peerOptions(&p, n.cluster)
	if err != nil {
		return nil
	}
	peers := slices.DeleteFunc(slices.Clone(img.Nodes()), func(o *meta.Node) bool { return o.ID == self || !n.parts.Peers.Alive(o.ID) })
	after := max(slices.IndexFunc(peers, func(o *meta.Node) bool { return o.ID > self }), 0)
	peers = slices.Concat(peers[after:], peers[:after])[:min(len(peers), rehearsedPeers)]
	errs := make([]error, len(peers))
	task.Parallel(ctx, len(peers), func(i int) { errs[i] = n.cluster.tcp.Rehearse(ctx, o, peers[i].ID, peers[i].Peer) })
	for i, err := range errs {
		if err != nil {
			all = append(all, health.Problem{
				Kind: "peer_handshake_failed",
				Text: fmt.Sprintf("node %d cannot open a new connection to node %d, so neither could rejoin after a restart (%.500s)",
					self, peers[i].ID, err),
				Remedy: "restart no node; correct the certificates, the peer secret, the SASL credentials or the host names of those nodes",
			})
		}
	}
	return all
}
