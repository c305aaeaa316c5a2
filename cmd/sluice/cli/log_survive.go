package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/store"
)

func (e *env) logSurviveCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "survive DIR/PARTITION...",
		Short: "Recover a partition from one replica after permanent quorum loss (may lose data)",
		Long: `A partition that has lost the majority of its replicas cannot elect a leader. This command forces a quorum
(unclean recovery) by making this replica the only voter. Acknowledged records that the replica lacks are lost;
the command prints the first offset that may be affected.
Use it only if the other replicas can never return with their data. Stop the broker that has the longest log, run
the command there, restart the broker, then drain the failed brokers.
From feature level 5, use "sluice recover", which recovers all partitions at once.`,
		Example: `  sluice log survive /var/lib/sluice/orders-3
  sluice log survive /var/lib/sluice/orders-3 --yes && sluice serve --data /var/lib/sluice
  sluice log survive /var/lib/sluice/* --yes`,
		Args: e.minArgs(1, "a partition directory"),
		RunE: func(_ *cobra.Command, args []string) error {
			for _, dir := range args {
				if len(args) > 1 && !holdsPartition(dir) { // what else a data directory has, named by a shell's *
					continue
				}
				if err := e.logSurvive(filepath.Clean(dir), yes); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	return cmd
}

// holdsPartition tells a partition's directory from other files, and from one that is on its way out, or was a damaged
// replica's.
func holdsPartition(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, segment.MetadataFile))
	return err == nil && !strings.HasSuffix(filepath.Clean(dir), "-delete") && !strings.HasSuffix(filepath.Clean(dir), "-damaged")
}

// warnOfOwner only warns, because scripts may run the command as root and correct the owner afterwards.
func (e *env) warnOfOwner(dir string) {
	if err := datadir.CheckOwner(dir); err != nil {
		e.say("warning: %v, or run chown -R on the directory afterwards", err)
	}
}

func (e *env) logSurvive(dir string, yes bool) error {
	if err := present(dir); err != nil {
		return err
	}
	data, name := filepath.Split(dir)
	at := strings.LastIndexByte(name, '-')
	number, err := strconv.ParseInt(name[at+1:], 10, 32)
	if at < 1 || err != nil {
		return failf(exitUsage, "%s is not a partition directory", dir)
	}
	data = filepath.Clean(data)
	d, err := datadir.Open(data)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := checkStopped(data); err != nil {
		return err
	}
	lock, err := claim(d.FS, dir)
	if err != nil {
		return err
	}
	if err := lock.Close(); err != nil { // the store takes it itself
		return err
	}
	e.warnOfOwner(data)
	fsys := datadir.FS(e.dataFS(d), data)
	log := slog.New(slog.NewTextHandler(e.stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	s, err := store.Open(store.Options{FS: fsys, Dir: data, Logger: log, Manual: true, KeepOutage: true, KeepWALDir: true})
	if err != nil {
		return err
	}
	defer s.Close() //nolint:errcheck // what counts is durable
	tp := kafkaproto.TopicPartition{Topic: name[:at], Partition: int32(number)}
	left, err := s.Survive(tp, false)
	if err != nil {
		return err
	}
	if len(left.Others) == 0 {
		e.say("this replica is already the only voter of %s", tp)
		return d.Check()
	}
	what := fmt.Sprintf("%s: replica %d becomes the only voter, removing %v; any records at or after offset %d are lost",
		tp, left.Replica, left.Others, left.End)
	if ok, err := e.confirm("force a quorum for", []string{what}, yes, false); !ok {
		return err
	}
	if err := d.Check(); err != nil { // The prompt may have waited for long.
		return err
	}
	if tp.Topic == meta.ClusterMetadata {
		if err := quorum.MarkMetadataLoss(fsys, data); err != nil {
			return err
		}
	}
	if _, err := s.Survive(tp, true); err != nil {
		return err
	}
	if err := d.Check(); err != nil {
		return err
	}
	log.Warn("forced a quorum; acknowledged records may be lost", "partition", tp.String(), "replica", left.Replica,
		"without", left.Others, "first_lost_offset", int64(left.End))
	if tp.Topic == meta.ClusterMetadata {
		e.say("changes to settings may be lost, so %s", awaitsConfirmation)
	}
	return nil
}
