package cli

import (
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/kafkaproto"
)

// kafkaStorage stands in for the Kafka tool that start scripts call before the broker.
func (e *env) kafkaStorage(args []string) error {
	switch {
	case len(args) == 1 && args[0] == "random-uuid":
		_, err := fmt.Fprintln(e.stdout, randomClusterID())
		return err
	case len(args) > 0 && args[0] == "format":
		return e.formatStorage(args[1:])
	}
	return failf(exitFailed, `kafka-storage supports only "random-uuid" and "format"; "sluice cluster status" describes a running cluster`)
}

// randomClusterID returns no id that a script could take for a flag.
func randomClusterID() string {
	for {
		var id kafkaproto.TopicID
		_, _ = rand.Read(id[:]) // It cannot fail.
		if text := id.String(); !strings.HasPrefix(text, "-") {
			return text
		}
	}
}

// formatStorage passes the cluster id and the first users on to the first start.
//
// Unlike Kafka's tool, it accepts a directory that has data without --ignore-formatted. Scripts test for meta.properties in
// Kafka's default directory instead, which need not be the one that the broker uses.
func (e *env) formatStorage(args []string) error {
	flags := pflag.NewFlagSet("kafka-storage format", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	id := flags.StringP("cluster-id", "t", "", "")
	file := flags.StringP("config", "c", "", "")
	users := flags.StringArrayP("add-scram", "S", nil, "")
	flags.BoolP("ignore-formatted", "g", false, "")
	flags.BoolP("standalone", "s", false, "")
	flags.BoolP("no-initial-controllers", "N", false, "")

	if err := flags.Parse(args); err != nil {
		return failf(exitFailed, `kafka-storage format: %w; "sluice serve" needs no format step, so remove the flag or the command`, err)
	}
	if *id == "" || *file == "" || flags.NArg() > 0 {
		return failf(exitFailed, "usage: kafka-storage format -t CLUSTER_ID -c FILE [--add-scram CREDENTIAL]...")
	}

	layers, err := e.layers([]string{*file}, nil)
	if err != nil {
		return &exitError{exitFailed, err}
	}
	// A script may complete the listeners afterwards, so only a fault that leaves the directory in doubt counts.
	loaded, err := e.brokerConfig(layers, "")
	if loaded.Dir == "" {
		return failf(exitFailed, "invalid configuration: %w", err)
	}

	settings := map[string]string{"sluice.cluster.id": *id}
	if len(*users) > 0 {
		settings["sluice.bootstrap.scram"] = strings.Join(*users, ",")
	}
	formatted, err := startup.Format(loaded.Dir, settings)
	switch {
	case err != nil:
		return &exitError{exitFailed, datadir.ExplainOwner(err, loaded.Dir)}
	case formatted:
		_, err = fmt.Fprintf(e.stdout, "Formatting %s\n", loaded.Dir)
	default:
		_, err = fmt.Fprintf(e.stdout, "%s is already formatted, and keeps its cluster id and its users.\n", loaded.Dir)
	}
	return err
}
