package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
)

// lastMoment is what a stop may take once its time is over: as long as the disk answers, it ends cleanly.
const lastMoment = 2 * time.Second

// Stop ends the broker within ctx, cleanly when there is time; it may be called more than once. A disk that hangs lets
// nobody close it: then Stop gives up when ctx ends, and the process must end, with an error.
func (n *Node) Stop(ctx context.Context) error {
	n.stop.Do(func() {
		n.closing.Store(new("startup"))
		done := make(chan error, 1)
		go func() {
			defer close(n.ended)
			done <- n.shutdown(ctx)
		}()
		select {
		case n.stopErr = <-done:
		case <-ctx.Done():
			select { // clients are let go now, and what is left takes a moment
			case n.stopErr = <-done:
			case <-time.After(lastMoment):
				n.stopErr = n.gaveUp()
			}
		}
	})
	return n.stopErr
}

// gaveUp says what a stop still waited for when its time was over.
func (n *Node) gaveUp() error {
	what, disk := *n.closing.Load(), ""
	if n.store != nil {
		what, disk = cmp.Or(n.parts.Closing(), what), n.store.Stalled()
	}
	n.o.Logger.Error("graceful shutdown timed out; the broker exits now and recovers its logs at the next start", "waiting_for", what,
		"disk", disk)
	if disk != "" {
		disk = "; " + disk
	}
	return fmt.Errorf("shutdown timed out waiting for %s%s", what, disk)
}

// forClients is the part of a stop's time that clients and other brokers may take; the rest is for the disk.
func forClients(ctx context.Context) (context.Context, context.CancelFunc) {
	end, bounded := ctx.Deadline()
	if !bounded {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(end)/3*2)
}

// A stop reads the backlog of producers with acks=0 for at most so long. In a cluster, their topics keep their leader
// meanwhile, and must have another before a container engine kills the broker after 10 s.
const singleBacklogWithin, clusterBacklogWithin = 12 * time.Second, 7 * time.Second

// leave transfers the leadership, and reads what producers with acks=0 have written, because they would not send it again to
// the next leader. It returns how many connections it has not caught up with.
func (n *Node) leave(ctx context.Context) (unread int) {
	hasPeers := n.cluster != nil && len(n.controller.Image().Nodes()) > 1
	within := singleBacklogWithin
	if hasPeers {
		within = clusterBacklogWithin
	}
	reading, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	n.engine.PrepareStop()
	read := make(chan struct{})
	go func() {
		defer close(read)
		unread = n.server.CatchUp(reading)
	}()

	if hasPeers {
		n.handOver(ctx, read)
	}
	<-read
	return unread
}

// storeBacklog waits for the replicas once no client writes any more, and fails if time has run out for them or for the
// unread connections, or if the forwarder's count of dropped batches has passed droppedBefore. A lost majority is only a
// warning, because the last broker of a cluster has none.
func (n *Node) storeBacklog(ctx context.Context, unread int, droppedBefore int64) error {
	partitions := n.broker.AwaitReplication(ctx)
	unforwarded := n.broker.Forwarder.Queues()
	_, dropped := n.broker.Forwarder.Counts()
	dropped -= droppedBefore
	if unread == 0 && partitions == 0 && unforwarded == 0 && dropped == 0 {
		return nil
	}

	n.o.Logger.Warn("failed to store the backlog of producers with acks=0 or acks=1 before stopping; their records may be lost; set acks=all",
		"unread_connections", unread, "unreplicated_partitions", partitions, "unforwarded_partitions", unforwarded, "dropped_batches", dropped)
	if unread == 0 && ctx.Err() == nil && (dropped == 0 || n.broker.Cluster.Isolated()) {
		return nil
	}
	return errors.New("failed to store the backlog of producers with acks=0 or acks=1")
}

func (n *Node) shutdown(ctx context.Context) error {
	var errs []error
	step := func(what string) { n.closing.Store(&what) }
	step("other brokers, and producers with acks=0")
	n.declared.close()
	n.enter(admin.Stopping, "broker", "stopping")
	if n.admin != nil {
		n.admin.Serve(nil) // what is closing has no numbers to be alarmed by
	}
	clients, cancel := forClients(ctx)
	defer cancel()
	var unread int
	var droppedBefore int64
	if n.serving {
		_, droppedBefore = n.broker.Forwarder.Counts()
		unread = n.leave(clients)
	}
	if n.cluster != nil {
		n.cluster.inviter.Close()
	}
	if n.prepared != nil {
		n.prepared.tasks.Close()
	}
	n.progress.Load().close()
	n.rehearsal.Load().close()
	n.logins.close()
	if n.parts != nil {
		n.parts.StopCoordinators()
	}
	step("client requests")
	if n.serving {
		n.broker.Drain() // clients that wait for records would hold the server up
		if err := n.server.Shutdown(clients); err != nil {
			errs = append(errs, fmt.Errorf("stop serving: %w", err))
		}
		step("the replicas")
		errs = append(errs, n.storeBacklog(clients, unread, droppedBefore))
	}
	if n.parts != nil {
		errs = append(errs, n.parts.Close())
	} else if n.cluster != nil {
		errs = append(errs, n.cluster.tcp.Close())
	}
	step("the data directory")
	errs = []error{n.dirs.close(errors.Join(errs...))}
	n.keys.close()
	n.bucket.close()
	step("the HTTP listener")
	if n.admin != nil {
		if err := n.admin.Stop(ctx); err != nil {
			errs = append(errs, fmt.Errorf("stop the HTTP listener: %w", err))
		}
	}
	step("the audit log")
	return errors.Join(append(errs, n.audit.Close())...)
}
