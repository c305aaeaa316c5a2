package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/admin"
	"github.com/sluicelog/sluice/cmd/sluice/internal/authn"
	"github.com/sluicelog/sluice/cmd/sluice/internal/delegate"
	"github.com/sluicelog/sluice/cmd/sluice/internal/service/manifest"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
)

const (
	applyStepTimeout = 30 * time.Second
	// applyWithin is how long a broker of a cluster keeps its listeners closed for the declared resources.
	applyWithin                    = 10 * time.Second
	firstApplyRetry, maxApplyRetry = 250 * time.Millisecond, 10 * time.Second
)

// declarations applies sluice.apply.file and sluice.create.topics at start.
type declarations struct {
	file *manifest.File // nil if nothing is declared
	// required is false for a topic list alone, whose failure does not keep a broker from serving.
	required bool
	caller   delegate.Caller
	log      *slog.Logger

	problem atomic.Pointer[string] // nil once applied
	cancel  context.CancelFunc
	task    sync.WaitGroup
}

// load runs before the data directory is opened, so that an invalid file changes nothing.
func (d *declarations) load(static *config.Static, log *slog.Logger) (err error) {
	if static.Get("process.roles") == "controller" { // The brokers apply them.
		return nil
	}
	d.required, d.log = static.Get(manifest.FileKey) != "", log.With("component", "apply")
	d.caller = delegate.Caller{Principal: authn.Anonymous, Addr: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	if a := static.Authorization(); a.Enabled && len(a.SuperUsers) > 0 {
		d.caller.Principal = a.SuperUsers[0]
	}
	d.file, _, err = manifest.FromSettings(static) // Package startup reports an invalid topic list.
	return err
}

func (d *declarations) apply(ctx context.Context, g *delegate.Gateway) error {
	client, err := g.Connect(d.caller)
	if err != nil {
		return err
	}
	defer client.Close()
	plan, err := d.file.Compare(ctx, manifest.Cluster{Client: client, Timeout: applyStepTimeout, Unattended: true})
	if err != nil {
		return err
	}
	for _, c := range plan.Changes {
		if c.Action == "update" || c.Kind == "acl" { // It may undo what an operator has done since the last start.
			d.log.Info("applying a declared change", "kind", c.Kind, "name", c.Name, "field", c.Field, "from", *cmp.Or(c.From, new("")), "to", c.To)
		}
	}
	if err := plan.Apply(ctx); err != nil {
		return err
	}
	for _, err := range plan.Skipped {
		d.log.Warn("a topic differs from its declaration and stays as it is", "error", err)
	}
	d.log.Info("applied the declared resources", "changes", len(plan.Changes), "principal", d.caller.Principal)
	return nil
}

// applyOnce is the start of a single node, where a later attempt would fail in the same way.
func (d *declarations) applyOnce(ctx context.Context, g *delegate.Gateway) error {
	err := d.apply(ctx, g)
	if err != nil && (d.required || ctx.Err() != nil) {
		return fmt.Errorf("apply the declared resources as %s: %w", d.caller.Principal, err)
	}
	if err != nil {
		d.problem.Store(new(err.Error()))
		d.log.Error("failed to create some declared topics; correct the list and restart", "error", err)
	}
	return nil
}

// applyEventually is the start in a cluster, which may still lack brokers, and whose other brokers may apply the same
// file at the same time. It waits for applyWithin, and then continues in the background.
func (d *declarations) applyEventually(ctx context.Context, g *delegate.Gateway) error {
	var running context.Context
	running, d.cancel = context.WithCancel(context.Background())
	d.problem.Store(new("not applied yet"))
	d.task.Go(func() {
		for wait, logged := firstApplyRetry, ""; running.Err() == nil; wait = min(2*wait, maxApplyRetry) {
			err := d.apply(running, g)
			if err == nil {
				d.problem.Store(nil)
				return
			}
			if d.problem.Store(new(err.Error())); wait == maxApplyRetry && err.Error() != logged && running.Err() == nil {
				logged = err.Error()
				d.log.Error("failed to apply the declared resources; retrying", "principal", d.caller.Principal, "error", err)
			}
			authn.Sleep(clock.System, wait, running.Done())
		}
	})
	until(ctx, applyWithin, func() bool { return d.problem.Load() == nil })
	return ctx.Err()
}

func (d *declarations) checks() []admin.Check {
	switch problem := d.problem.Load(); {
	case problem == nil:
		return nil
	case d.required:
		return []admin.Check{{Name: "declared resources", Problem: *problem}}
	default:
		return []admin.Check{{Name: "declared resources", Note: *problem}}
	}
}

func (d *declarations) close() {
	if d.cancel != nil {
		d.cancel()
		d.task.Wait()
	}
}

// applyDeclared runs before the listeners open, so that no client creates a declared topic with the default settings.
func (n *Node) applyDeclared(ctx context.Context) error {
	if n.declared.file == nil {
		return nil
	}
	if n.o.Static.IsDedicatedController() {
		n.o.Logger.Warn("a dedicated controller ignores sluice.apply.file and KAFKA_CREATE_TOPICS; set them on a broker")
		return nil
	}
	g := &delegate.Gateway{Broker: n.broker, Server: n.server, Address: "localhost:9092"} // The address is never dialed.
	if n.cluster == nil {
		return n.declared.applyOnce(ctx, g)
	}
	n.gateway.Store(g) // The other brokers may be waiting here for this one.
	return n.declared.applyEventually(ctx, g)
}
