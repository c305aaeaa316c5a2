package cli

import (
	"archive/zip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// nodeReportTimeout is longer than a node takes to give up.
// The margin of 10 s holds over 60 round trips of 150 ms.
const nodeReportTimeout = 40 * time.Second

func (e *env) clusterReportCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "report [FILE]",
		Short: "Write an archive for a bug report",
		Long: `The ZIP archive has the cluster's status and problems, and each node's version, settings, metrics and Go profiles.
It has the names of hosts, users, topics and groups. It has no records, passwords or logs, and omits the texts of
problems, which can quote a record. The command needs Describe, DescribeConfigs and Alter on the cluster.
If a part is missing, the command writes the rest, lists the gaps in missing.txt and exits with 1.`,
		Example:     "  sluice cluster report\n  sluice cluster report incident.zip\n  sluice cluster report --command-config admin.properties",
		Args:        cobra.MaximumNArgs(1),
		Annotations: map[string]string{clientVerb: "yes"},
		RunE: func(_ *cobra.Command, args []string) error {
			name := append(args, time.Now().UTC().Format("sluice-report-20060102-150405.zip"))[0]
			return e.adminFor(units.Add(e.timeout, nodeReportTimeout), func(ctx context.Context, c *client) error {
				report, err := collectReport(ctx, c, e.timeout)
				if err != nil {
					return err
				}
				if err := writeArchive(name, report.Files); err != nil {
					return err
				}
				for _, gap := range report.Missing {
					e.warn("%s", gap)
				}
				if len(report.Missing) > 0 {
					return failf(exitFailed, "wrote %s, but it is incomplete", name)
				}
				e.say("wrote %s", name)
				return nil
			})
		},
	}
}

// collectReport asks each broker directly, so that it works without a quorum, and a dedicated controller through a broker.
func collectReport(ctx context.Context, c *client, timeout time.Duration) (all calls.NodeReport, err error) {
	inspecting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	v, err := cluster.Inspect(inspecting, c.service())
	if err != nil {
		return all, err
	}
	all.Files = map[string][]byte{"client.json": indented(versionOf())}
	if status, health, err := cluster.Overview(inspecting, c.service()); err != nil {
		all.Missing = append(all.Missing, fmt.Sprint("status and problems: ", err))
	} else {
		for _, symptoms := range [][]cluster.Symptom{health.Degraded, health.Warnings} {
			for i := range symptoms {
				symptoms[i].Text = ""
			}
		}
		for i := range health.Open {
			health.Open[i].Clients = nil
		}
		all.Missing, health.Todo = health.Notes, nil
		all.Files["status.json"], all.Files["problems.json"] = indented(status), indented(health)
	}
	addresses, relay := map[int32]string{}, ""
	for _, b := range v.Brokers {
		if addresses[b.ID] = b.Address; b.Problem == "" && b.Address != "" {
			relay = b.Address
		}
	}
	for _, controller := range v.Controllers {
		addresses[controller.ID] = relay
	}
	ids := slices.Sorted(maps.Keys(addresses))
	parts, errs := make([]calls.NodeReport, len(ids)), make([]error, len(ids))
	task.Parallel(ctx, len(ids), func(i int) { parts[i], errs[i] = nodeReport(ctx, c, addresses[ids[i]], ids[i]) })
	if len(errs) > 0 && !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, kerr.ClusterAuthorizationFailed) }) {
		return all, errs[0]
	}
	for i, part := range parts {
		if errs[i] != nil {
			part.Missing = []string{errs[i].Error()}
		}
		for _, gap := range part.Missing {
			all.Missing = append(all.Missing, fmt.Sprintf("node %d: %s", ids[i], gap))
		}
		for name, content := range part.Files {
			all.Files[fmt.Sprintf("node-%d/%s", ids[i], path.Base(strings.ReplaceAll(name, `\`, "/")))] = content
		}
	}
	if len(all.Missing) > 0 {
		all.Files["missing.txt"] = []byte(strings.Join(all.Missing, "\n") + "\n")
	}
	return all, nil
}

func nodeReport(ctx context.Context, c *client, address string, node int32) (none calls.NodeReport, err error) {
	if address == "" {
		return none, errors.New("no address is known")
	}
	direct, err := c.service().With(kgo.SeedBrokers(address), kgo.RequestTimeoutOverhead(nodeReportTimeout), kgo.RequestRetries(0))
	if err != nil {
		return none, err
	}
	defer direct.Close()
	report, err := calls.Report.Send(ctx, direct.SeedBrokers()[0], node)
	if _, rejected := errors.AsType[*kerr.Error](err); rejected {
		return none, kafkaf("write a report", err, *kafkaproto.Message(err))
	} else if errors.Is(err, calls.ErrAbsent) {
		return none, fmt.Errorf("the broker at %s writes no reports; only Sluice does", address)
	}
	return report, err
}

func indented[T any](value T) []byte {
	text, _ := json.MarshalIndent(value, "", "  ") // The commands print the same types.
	return append(text, '\n')
}

// writeArchive creates a file that only its owner can read. It overwrites nothing, and leaves nothing after an error.
func writeArchive(name string, files map[string][]byte) (err error) {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if err = errors.Join(err, f.Close()); err != nil {
			os.Remove(name)
		}
	}()
	archive := zip.NewWriter(f)
	for _, entry := range slices.Sorted(maps.Keys(files)) {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: entry, Method: zip.Deflate, Modified: time.Now()})
		if err != nil {
			return err
		}
		if _, err := w.Write(files[entry]); err != nil {
			return err
		}
	}
	return archive.Close()
}
