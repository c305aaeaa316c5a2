package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// upgradeReport is the output of `cluster upgrade`. Finalized is the level after the command.
type upgradeReport struct {
	Finalized feature.Level   `json:"finalized_level"`
	Target    feature.Level   `json:"target_level"`
	Upgraded  bool            `json:"upgraded"`
	Brokers   []upgradeBroker `json:"brokers"`
}

type upgradeBroker struct {
	ID        kafkaproto.NodeID `json:"id"`
	Supported feature.Level     `json:"supported_level"`
	Online    bool              `json:"online"`
	// Blocking is the reason why the broker prevents the upgrade, or empty.
	Blocking string `json:"blocking"`
	// Controller is true for a dedicated controller.
	Controller bool `json:"controller,omitempty"`
}

func (e *env) clusterUpgradeCommand() *cobra.Command {
	var dryRun bool
	var form string
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Finalize the feature level after every broker runs a new release",
		Long: `Raises the cluster's feature level (sluice.version) to the highest level that its brokers support.
This enables the formats of the new release and cannot be undone: older releases no longer start.
Every registered broker must be online and support that level; otherwise the exit status is 4.`,
		Example: `  sluice cluster upgrade --dry-run
  sluice cluster upgrade
  sluice cluster upgrade --dry-run -o json | jq .finalized_level`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		Annotations:       map[string]string{clientVerb: "yes"},
		RunE: func(*cobra.Command, []string) error {
			return e.adminRetrying(func(ctx context.Context, c *client) error { return e.upgradeCluster(ctx, c, dryRun, form) })
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the levels and the blocking brokers, and change nothing")
	outputFlag(cmd, &form, formTable)
	return cmd
}

func (e *env) upgradeCluster(ctx context.Context, c *client, dryRun bool, form string) error {
	status, broker, err := readFeatureStatus(ctx, c)
	if err != nil {
		return err
	}
	report := planUpgrade(status)
	blocked := report.blocked()
	if blocked == nil && report.Target > report.Finalized {
		for _, text := range report.warnings(func(id int32) map[string]string { return c.brokerSettings(ctx, id) }) {
			e.warn("%s", text)
		}

		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.ValidateOnly = dryRun
		req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{
			Feature: feature.Name, MaxVersionLevel: int16(report.Target), UpgradeType: int8(meta.FeatureUpgrade),
		}}
		if _, err := sendUpdateFeatures(ctx, broker, req, "finalize the feature level"); err != nil {
			return err
		}
		if !dryRun {
			report.Finalized, report.Upgraded = report.Target, true
		}
	}
	layout := listing[upgradeReport]{
		single: true,
		name:   func(r upgradeReport) string { return fmt.Sprint(r.Finalized) },
		text:   func(w io.Writer, _ bool, all []upgradeReport) { all[0].write(w, e.colorful(e.stdout)) },
	}
	return cmp.Or(show(e, form, layout, []upgradeReport{report}), blocked)
}

// readFeatureStatus returns the status and the broker that reported it. It tries the brokers in turn,
// because those at level 1 report none.
func readFeatureStatus(ctx context.Context, c *client) (feature.Status, *kgo.Broker, error) {
	var status feature.Status
	cluster, err := c.adm.BrokerMetadata(ctx)
	if err != nil {
		return status, nil, kafkaf("list the brokers", err, "")
	}
	var firstErr error
	for _, id := range cluster.Brokers.NodeIDs() {
		broker := c.Broker(int(id))
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.ValidateOnly = true
		calls.FeatureStatus.Ask(&req.UnknownTags)
		resp, err := sendUpdateFeatures(ctx, broker, req, "read the feature levels")
		if err != nil {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		if status, err = calls.FeatureStatus.Get(&resp.UnknownTags); err != nil && !errors.Is(err, calls.ErrAbsent) {
			return status, nil, fmt.Errorf("read the feature levels from broker %d: %w", id, err)
		}
		if status.Finalized > 0 {
			return status, broker, nil
		}
	}
	return status, nil, cmp.Or(firstErr, failf(exitConflict,
		"no online broker supports a feature level above 1: restart the brokers with a newer Sluice release first"))
}

func sendUpdateFeatures(
	ctx context.Context, broker *kgo.Broker, req *kmsg.UpdateFeaturesRequest, action string,
) (*kmsg.UpdateFeaturesResponse, error) {
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, kafkaf(action, err, "")
	}
	message := *cmp.Or(resp.ErrorMessage, new(string))
	if resp.ErrorCode == kerr.InvalidUpdateVersion.Code {
		return nil, failf(exitConflict, "%s: %s", action, message)
	}
	return resp, kafkaf(action, kerr.ErrorForCode(resp.ErrorCode), message)
}

// planUpgrade targets the highest level that any broker supports.
func planUpgrade(status feature.Status) upgradeReport {
	report := upgradeReport{Finalized: status.Finalized, Target: status.Finalized}
	for _, b := range status.Brokers {
		report.Target = max(report.Target, b.Supported)
	}
	for _, b := range status.Brokers {
		var reasons []string
		if b.Supported < report.Target {
			reasons = append(reasons, "runs an older release")
		}
		if !b.Online && report.Target > report.Finalized {
			reasons = append(reasons, "is offline")
		}
		report.Brokers = append(report.Brokers, upgradeBroker{
			ID: b.ID, Supported: b.Supported, Online: b.Online, Blocking: strings.Join(reasons, " and "), Controller: b.Controller,
		})
	}
	return report
}

// warnings names what the upgrade makes less available. From level 10 on, two brokers follow an internal topic's
// replication factor of 2, and a majority of two replicas is both.
func (r upgradeReport) warnings(settingsOf func(broker int32) map[string]string) (all []string) {
	brokers := slices.DeleteFunc(slices.Clone(r.Brokers), func(b upgradeBroker) bool { return b.Controller })
	if len(brokers) != 2 || r.Finalized >= feature.Level10 || r.Target < feature.Level10 {
		return nil
	}

	first := settingsOf(int32(brokers[0].ID))
	second := settingsOf(int32(brokers[1].ID))
	for _, topic := range []struct{ key, users string }{
		{key: "offsets.topic.replication.factor", users: "groups"},
		{key: "transaction.state.log.replication.factor", users: "transactions"},
		{key: "share.coordinator.state.topic.replication.factor", users: "queues"},
	} {
		if first[topic.key] == "2" || second[topic.key] == "2" {
			all = append(all, fmt.Sprintf("with two brokers, %s=2 needs both from feature level 10 on: every restart stops all %s, "+
				`and a lost disk stops them until "sluice recover"; add a third broker`, topic.key, topic.users))
		}
	}
	return all
}

// blocked returns an error that names the blocking brokers, or nil.
func (r upgradeReport) blocked() error {
	var reasons []string
	for _, b := range r.Brokers {
		if b.Blocking != "" {
			role := "broker"
			if b.Controller {
				role = "controller"
			}
			reasons = append(reasons, fmt.Sprintf("%s %d %s", role, b.ID, b.Blocking))
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return failf(exitConflict, "cannot finalize feature level %d: %s; start each with the new release, or remove it "+
		"with \"sluice cluster remove\"", r.Target, strings.Join(reasons, ", "))
}

func (r upgradeReport) write(w io.Writer, color bool) {
	switch {
	case r.Upgraded:
		writeTo(w, "finalized feature level %d\n", r.Finalized)
	case r.Target == r.Finalized:
		writeTo(w, "the cluster is at feature level %d, the highest that its brokers support\n", r.Finalized)
	default:
		writeTo(w, "the cluster is at feature level %d; an upgrade would finalize level %d\n", r.Finalized, r.Target)
	}
	for level := r.Finalized + 1; level <= min(r.Target, feature.Newest()); level++ {
		writeTo(w, "level %d: %s\n", level, level.Summary())
	}
	var rows [][]string
	for _, b := range r.Brokers {
		state := "offline"
		if b.Online {
			state = "online"
		}
		node := fmt.Sprint(b.ID)
		if b.Controller {
			node += " (controller)"
		}
		rows = append(rows, []string{node, fmt.Sprint(b.Supported), state, cmp.Or(b.Blocking, "-")})
	}
	writeTo(w, "\n")
	writeTable(w, []string{"BROKER", "SUPPORTS", "STATE", "BLOCKING"}, rows, color)
}
