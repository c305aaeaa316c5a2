package node

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/audit"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/cmd/sluice/web/delegate"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

const (
	applyStepTimeout = 30 * time.Second
	// applyWithin is how long a broker of a cluster keeps its listeners closed for the declared resources.
	applyWithin                    = 10 * time.Second
	firstApplyRetry, maxApplyRetry = 250 * time.Millisecond, 10 * time.Second
)

// declarations applies sluice.apply.file and sluice.create.topics at start.
type declarations struct {
	manifest.Startup // File is nil if nothing is declared, or while the file is invalid
	// read loads the file. It is nil if nothing is declared.
	read func() error
	// required is false for a topic list alone, whose failure does not keep a broker from serving.
	required bool
	// hasData reports whether the cluster has a user's topic. No failure keeps the broker from serving then.
	hasData func() bool
	caller  delegate.Caller

	problem atomic.Pointer[applyProblem] // nil once applied
	retries *task.Group
}

// applyProblem is the outcome of an attempt that has left something unapplied.
type applyProblem struct {
	text     string // one line for each resource
	blocking bool   // the broker is not ready
	repeated bool   // the previous attempt had the same outcome
}

// load runs before the data directory is opened, so that an invalid file leaves a new directory untouched.
func (d *declarations) load(o *Options) error {
	static := o.Static
	if static.Get("process.roles") == "controller" { // The brokers apply them.
		return nil
	}
	d.required = static.Get(manifest.FileKey) != ""
	d.caller = delegate.Caller{Principal: authn.Anonymous, Addr: netip.AddrFrom4([4]byte{127, 0, 0, 1}), Internal: true}
	if a := static.Authorization(); a.Enabled && len(a.SuperUsers) > 0 {
		d.caller.Principal = acl.NewPrincipal(a.SuperUsers[0])
	}
	d.Log = o.Logger.With("component", "apply", "principal", d.caller.Principal.String())
	read := func() (err error) {
		d.File, _, err = manifest.FromSettings(static) // Package startup reports an invalid topic list.
		return err
	}
	err := read()
	if err != nil || d.File != nil {
		d.read = read
	}
	if err != nil {
		if _, missing := o.fs.Stat(path.Join(o.Dir, "sluice.format")); missing != nil {
			return err
		}
	}
	return nil
}

// apply reads the file again, because the operator may have corrected it.
func (d *declarations) apply(ctx context.Context, g *delegate.Gateway, partial bool) (unapplied []string, err error) {
	if err := d.read(); err != nil {
		return nil, err
	}
	caller, acls := d.caller, g.Broker.Controller.Image().ACLs()
	for _, name := range g.Broker.Config.Static().Authorization().SuperUsers {
		if g.Broker.Authorizer != nil && acls.Blocked(caller.Principal.String()) != nil {
			caller.Principal = acl.NewPrincipal(name)
		}
	}
	client, err := g.Connect(caller)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	actor := audit.Actor{Principal: caller.Principal, Addr: caller.Addr, Request: manifest.FileKey}
	registry := func() (*schemas.Registry, error) { return schemas.InProcess(g.Broker.Registry.Transport(actor)) }
	return d.Attempt(ctx, manifest.Cluster{Client: client, Registry: registry, Timeout: applyStepTimeout, Partial: partial})
}

// attempt records its outcome in d.problem, and returns only an error that keeps the broker from serving.
func (d *declarations) attempt(ctx context.Context, g *delegate.Gateway) error {
	hasData := d.hasData()
	unapplied, err := d.apply(ctx, g, hasData)
	if err != nil {
		unapplied = []string{err.Error()}
	}
	if len(unapplied) == 0 {
		d.problem.Store(nil)
		return nil
	}
	next, last := &applyProblem{text: strings.Join(unapplied, "\n"), blocking: err != nil && d.required && !hasData}, d.problem.Load()
	next.repeated = last.text == next.text
	if d.problem.Store(next); next.repeated && !last.repeated && ctx.Err() == nil {
		d.Log.Error("failed to apply declared resources; retrying", "error", next.text)
	}
	if next.blocking {
		return err
	}
	return nil
}

// retry attempts in the background until everything is applied. A cluster may still lack brokers, and its other brokers
// may apply the same file at the same time.
func (d *declarations) retry(g *delegate.Gateway) {
	d.retries = task.NewGroup(clock.System, nil)
	d.retries.Go(func(running context.Context) {
		for wait := firstApplyRetry; running.Err() == nil && d.problem.Load() != nil; wait = min(2*wait, maxApplyRetry) {
			_ = d.attempt(running, g) // d.problem has the error.
			if d.problem.Load() != nil {
				_ = task.Sleep(running, clock.System, wait) // The loop checks running.
			}
		}
	})
}

func (d *declarations) unapplied() string {
	if p := d.problem.Load(); p != nil {
		return p.text
	}
	return ""
}

func (d *declarations) checks() []admin.Check {
	if p := d.problem.Load(); p != nil && p.blocking {
		return []admin.Check{{Name: "declared resources", Problem: p.text}}
	}
	return nil
}

func (d *declarations) close() {
	if d.retries != nil {
		d.retries.Close()
	}
}

// applyDeclared runs before the listeners open, so that no client creates a declared topic with the default settings.
func (n *Node) applyDeclared(ctx context.Context) error {
	if n.declared.read == nil {
		return nil
	}
	if n.o.Static.IsDedicatedController() {
		n.o.Logger.Warn("a dedicated controller ignores sluice.apply.file and KAFKA_CREATE_TOPICS; set them on a broker")
		return nil
	}
	g := &delegate.Gateway{Broker: n.broker, Server: n.server, Address: "localhost:9092"} // The address is never dialed.
	d := &n.declared
	d.hasData = n.hasUserTopic
	restart := d.hasData()
	d.problem.Store(&applyProblem{text: "the first attempt is in progress", blocking: d.required && !restart})
	if n.cluster == nil {
		if err := cmp.Or(d.attempt(ctx, g), ctx.Err()); err != nil {
			return fmt.Errorf("apply the declared resources as %s: %w", d.caller.Principal, err)
		}
		d.retry(g)
		return nil
	}
	n.gateway.Store(g) // The other brokers may be waiting here for this one.
	d.retry(g)
	until(ctx, applyWithin, func() bool {
		p := d.problem.Load()
		return p == nil || p.repeated && restart
	})
	return ctx.Err()
}

func (n *Node) hasUserTopic() bool {
	for t := range n.controller.Image().Topics() {
		if !meta.IsInternal(t.Name) {
			return true
		}
	}
	return false
}

// applyProblems describes the declared resources that a broker has failed to apply, given one per line.
func applyProblems(failures string) (all []health.Problem) {
	for line := range strings.Lines(failures) {
		all = append(all, health.Problem{
			Kind: "not_applied", Text: "a declared resource is not applied: " + strings.TrimSpace(line),
			Remedy: "correct the declaration, or run sluice apply with it; the broker retries",
		})
	}
	return all
}
