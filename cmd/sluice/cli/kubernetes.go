package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
	"github.com/sluicelog/sluice/controller/meta"
)

// kubernetesCommand holds the steps that the Helm chart runs, because the image has no shell and no kubectl.
func (e *env) kubernetesCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "kubernetes", Short: "Steps of the Helm chart", Hidden: true, Args: cobra.ArbitraryArgs, RunE: e.noun}
	cmd.AddCommand(e.rackCommand(), e.checkScaleCommand(), e.checkConfigCommand(), e.rollCommand(), e.applyValuesCommand())
	return cmd
}

func (e *env) rackCommand() *cobra.Command {
	var rack string
	cmd := &cobra.Command{
		Use:     "rack NODE LABEL FILE",
		Short:   "Write a node's label to a file",
		Example: "  sluice kubernetes rack node-1 topology.kubernetes.io/zone /etc/sluice/rack/rack",
		Args:    cobra.ExactArgs(3),
		RunE: func(_ *cobra.Command, args []string) error {
			if rack == "" {
				api, err := kube.InCluster(e.getenv)
				if err != nil {
					return err
				}
				if rack, err = api.NodeLabel(e.ctx, args[0], args[1]); err != nil {
					return err
				}
			}
			e.say("the rack is %s", rack)
			return os.WriteFile(args[2], []byte(rack), 0o644)
		},
	}
	cmd.Flags().StringVar(&rack, "pod-label", "", "the pod's own value of the label, which applies unless it is empty")
	return cmd
}

func (e *env) rollCommand() *cobra.Command {
	var stopped []string
	cmd := &cobra.Command{
		Use:     "roll RELEASE STATEFULSET...",
		Short:   "Restart outdated pods one at a time, each when that is safe",
		Example: "  sluice kubernetes roll sluice sluice",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			release, err := kube.OfHook(args[0], e.getenv)
			if err != nil {
				return err
			}
			return e.roll(&kube.Roll{Release: release, Sets: args[1:], Stopped: stopped})
		},
	}
	cmd.Flags().StringSliceVar(&stopped, "stopped", nil, "pods that must run without their brokers; no others are restarted then")
	return cmd
}

func (e *env) roll(r *kube.Roll) error {
	if _, err := e.reachPods(r.Release, r.Sets); err != nil { // The steps report it again, and know whether to retry.
		e.warn("%v", err)
	}

	for last := ""; ; {
		step, err := r.Step(e.ctx)
		switch {
		case kube.IsDenied(err) && last != "": // The chart's Job does not retry after this status.
			return failf(exitDenied, "this Job has lost its permissions, which Helm removes at its timeout; upgrade again to continue "+
				"(%w); the last step was: %s", err, last)
		case kube.IsDenied(err):
			return failf(exitDenied, "%w", err)
		case err != nil:
			return refusalAsConflict(err)
		case step == "" && len(r.Stopped) > 0:
			e.say("the pods of stoppedNodes run without their brokers; no other pod is updated until that value is empty")
			return nil
		case step == "":
			e.say("all pods are current and ready")
			return e.checkNoBrokerIsLeftOut(r)
		case step != last:
			last = step
			e.say("%s", step)
		}

		if !pause(e.ctx, time.Second) {
			return e.ctx.Err()
		}
	}
}

// refusalAsConflict gives a refusal the status after which the chart's Job does not retry.
func refusalAsConflict(err error) error {
	if errors.Is(err, kube.ErrRefused) {
		return failf(exitConflict, "%w", err)
	}
	return err
}

// checkNoBrokerIsLeftOut fails if the cluster has replicas on a broker that has no pod, as after kubectl scale.
// The pods are current by now, so their rejection of this Job, as with an outdated password, does not fail the upgrade.
func (e *env) checkNoBrokerIsLeftOut(r *kube.Roll) error {
	if r.Revision == nil { // An earlier chart gives this Job no address and no login.
		return nil
	}

	var v *clusterView
	err := e.askBrokers("every broker has a pod", func(ctx context.Context, c *client) (err error) {
		v, err = viewCluster(ctx, c)
		return err
	})
	if _, rejected := errors.AsType[hookRejectedError](err); rejected {
		e.warn("failed to check that every broker has a pod: %v", err)
		return nil
	}
	if err != nil {
		return refusalAsConflict(err)
	}

	for _, b := range slices.Backward(v.Brokers) {
		replicas := max(v.ReplicaCount(b.ID), v.Assigned[b.ID].Replicas)
		if int(b.ID) >= r.Brokers() && b.State != cluster.Up && replicas > 0 {
			return failf(exitConflict, `broker %d has replicas of %s, but no pod; upgrade with --set replicas=%d `+
				`(in Helm 4 also --force-conflicts), and run "sluice cluster drain %[1]d --wait" before you lower it`, b.ID, count(int64(replicas), "partition"), b.ID+1)
		}
	}
	return nil
}

func (e *env) checkScaleCommand() *cobra.Command {
	var brokers, controllers int
	cmd := &cobra.Command{
		Use:     "check-scale RELEASE BROKER_STATEFULSET CONTROLLER_STATEFULSET",
		Short:   "Fail if a revision would remove a broker that is not drained, change the controllers or cut off peers or clients",
		Example: "  sluice kubernetes check-scale sluice sluice sluice-controller --to 3",
		Args:    cobra.ExactArgs(3),
		RunE: func(_ *cobra.Command, args []string) error {
			release, err := kube.OfHook(args[0], e.getenv)
			if err != nil {
				return err
			}

			err = e.checkRevision(release, args[1], args[2], brokers, controllers)
			if err != nil && release.Revision != nil && release.Revision.Rollback {
				e.say(`Helm keeps a refused rollback as a pending revision, which blocks its next command; first run `+
					`"kubectl delete secret -l owner=helm,name=%s,status=pending-rollback"`, release.Name)
			}
			return err
		},
	}
	cmd.Flags().IntVar(&brokers, "to", 0, "new number of brokers")
	cmd.Flags().IntVar(&controllers, "controllers", 0, "new number of dedicated controllers")
	return cmd
}

// checkRevision compares a revision, which has the given numbers of nodes, with the running release.
func (e *env) checkRevision(release kube.Release, brokerSet, controllerSet string, brokers, controllers int) error {
	sets := []string{brokerSet, controllerSet}
	contact, err := e.reachPods(release, sets)
	if err != nil {
		return err
	}
	if err := release.CheckRevision(e.ctx, sets, contact); err != nil {
		return refusalAsConflict(err)
	}

	hasBrokers, brokersErr := release.Size(e.ctx, brokerSet)
	hasControllers, err := release.Size(e.ctx, controllerSet)
	if err := errors.Join(brokersErr, err); err != nil {
		return err
	}

	stopped := hasBrokers.Stopped && hasControllers.Stopped // Then a controller may have lost its claim.
	switch {
	case hasControllers.Nodes > controllers, hasControllers.Nodes < controllers && !stopped:
		return failf(exitConflict, "controllers.replicas cannot change from %d to %d; upgrade with --set controllers.replicas=%[1]d",
			hasControllers.Nodes, controllers)
	case brokers >= hasBrokers.Nodes:
		return nil
	case hasBrokers.Stopped:
		return failf(exitConflict, `broker %[1]d has the volume claim data-%[2]s-%[1]d, and no broker runs to confirm that it is drained; `+
			`upgrade with --set replicas=%[3]d. Only if you have run "sluice cluster remove %[1]d", delete that claim instead`,
			hasBrokers.Nodes-1, brokerSet, hasBrokers.Nodes)
	}
	return refusalAsConflict(e.askBrokers("the removed brokers are drained", func(ctx context.Context, c *client) error {
		return checkDrained(ctx, c, int32(brokers), int32(hasBrokers.Nodes))
	}))
}

// checkDrained returns an error if the cluster depends on a broker with an id in [from, to), or may do so later.
func checkDrained(ctx context.Context, c *client, from, to int32) error {
	v, err := viewCluster(ctx, c)
	if err != nil {
		return err
	}
	voters, err := metadataVoters(ctx, c)
	if err != nil {
		return err
	}
	var errs []error
	for id := from; id < to; id++ {
		drain := fmt.Sprintf("run \"sluice cluster drain %d --wait\" before you lower replicas", id)
		switch b, replicas := v.Broker(id), max(v.ReplicaCount(id), v.Assigned[id].Replicas); {
		case replicas > 0:
			errs = append(errs, failf(exitConflict, "broker %d has replicas of %s; %s", id, count(int64(replicas), "partition"), drain))
		case b != nil && b.Problem == "" && !b.Draining:
			errs = append(errs, failf(exitConflict, "broker %d can still get replicas; %s", id, drain))
		case voters[id]:
			errs = append(errs, failf(exitConflict, "broker %d is a voter of the metadata quorum; %s, and keep at least three brokers", id, drain))
		default:
			errs = append(errs, reassign.ConfirmEmpty(ctx, c.service(), v.View, []int32{id}))
		}
	}
	return errors.Join(errs...)
}

func metadataVoters(ctx context.Context, c *client) (map[int32]bool, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: meta.ClusterMetadata, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	voters, code := make(map[int32]bool), resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				code = p.ErrorCode
			}
			for _, voter := range p.CurrentVoters {
				voters[voter.ReplicaID] = true
			}
		}
	}
	return voters, kafkaf("describe the metadata quorum", kerr.ErrorForCode(code), "")
}
