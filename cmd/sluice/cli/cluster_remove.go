package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
)

// noticeWithin is how long a broker may take to notice that a controller has stopped. It limits only repetitions, so a
// distant user still gets a whole inspection.
const noticeWithin = 3 * time.Second

func (e *env) clusterRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove BROKER",
		Short: "Unregister a stopped controller, or a broker that is drained and stopped",
		Example: `  sluice cluster drain 4 --wait                   # reassign its replicas
  systemctl stop sluice                           # on broker 4
  sluice cluster remove 4`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: e.completeBrokers,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := parseBroker(args[0])
			if err != nil {
				return err
			}
			return e.adminRetrying(func(ctx context.Context, c *client) error {
				by, err := gone(ctx, c, id)
				if err != nil {
					return err
				}
				req := kmsg.NewPtrUnregisterBrokerRequest()
				req.BrokerID = id
				calls.IfEmpty.Ask(&req.UnknownTags)
				resp, err := req.RequestWith(ctx, by)
				if err != nil {
					return err
				}
				if resp.ErrorCode == kerr.IneligibleReplica.Code {
					return errNotDrained(id, "replicas")
				}
				said := ""
				if resp.ErrorMessage != nil {
					said = *resp.ErrorMessage
				}
				if err := kafkaf("remove broker "+args[0], kerr.ErrorForCode(resp.ErrorCode), said); err != nil {
					return err
				}
				unsettled := e.timed(e.awaitVoters) // The wait for the broker's fencing may have taken most of ctx.
				if calls.IfEmpty.Has(&resp.UnknownTags) {
					e.say("broker %d is removed; its data directory is no longer needed", id)
				} else {
					e.say("broker %d is removed; this cluster does not check for replicas of topics that you may not describe, "+
						"so keep its data directory if there are such topics", id)
				}
				return unsettled
			})
		},
	}
	return cmd
}

// awaitVoters waits until the removed node's vote has passed on, so that the next node may be stopped.
func (e *env) awaitVoters(ctx context.Context) error {
	err := e.await(ctx, false, func(v *clusterView) string {
		if v.VotersChanging() || v.Controller < 0 {
			return "the voters of the controller quorum are being changed"
		}
		return ""
	})
	if err != nil {
		return fmt.Errorf("%w; stop no other node until \"sluice cluster wait --healthy\" returns", err)
	}
	return nil
}

func errNotDrained(id int32, replicas string) error {
	return failf(exitConflict, "broker %d has %s; run \"sluice cluster drain %d --wait\" first", id, replicas, id)
}

// gone refuses a broker that has replicas or is up. One that has just stopped is given the time until another broker
// has noticed; by is that one, as the others may not have.
func gone(ctx context.Context, c *client, id int32) (by *kgo.Broker, err error) {
	began := time.Now()
	for wait := firstLook; ; wait = min(2*wait, lastLook) {
		v, err := viewCluster(ctx, c)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(v.Brokers, func(b cluster.Broker) bool { return b.ID == id })
		if slices.ContainsFunc(v.Controllers, func(c cluster.ControllerStatus) bool { return c.ID == id && c.State == cluster.Up }) {
			if time.Since(began) > noticeWithin || !pause(ctx, wait) {
				return nil, failf(exitConflict, "controller %d is up; stop it first", id)
			}
			continue
		}
		if at < 0 {
			return v.Source, nil // the cluster may know more
		}
		if n := v.ReplicaCount(id); n > 0 {
			return nil, errNotDrained(id, "replicas of "+count(int64(n), "partition"))
		}
		if n := v.Assigned[id].Hidden; n > 0 {
			return nil, errNotDrained(id, count(int64(n), "replica")+" of topics that you may not describe")
		}
		switch v.Brokers[at].State {
		case cluster.Up:
			return nil, failf(exitConflict, "broker %d is up; stop it first", id)
		case cluster.Unreachable:
		default:
			return v.Source, nil
		}
		if !pause(ctx, wait) {
			return nil, failf(exitConflict, "broker %d is unreachable from this host but not fenced yet; "+
				"retry when \"sluice cluster status\" shows it as fenced", id)
		}
	}
}
