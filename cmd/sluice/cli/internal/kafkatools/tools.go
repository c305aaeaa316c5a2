package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Host is the command line that a tool translates to.
type Host interface {
	// Admin waits for a broker, and runs fn.
	Admin(to Connection, fn func(context.Context, *ops.Client) error) error
	// Command runs a sluice command.
	Command(to Connection, args []string, records Records) error
	// Printf writes to standard output, and Sayf a line to standard error. Both quote unprintable arguments.
	Printf(format string, args ...any)
	Sayf(format string, args ...any)
	ReadProperties(file string) (map[string]string, error)
	// Supports reports whether a client property has an effect.
	Supports(property string) bool
	Version() string
}

// Records replaces the formats of sluice produce and sluice consume. The zero value changes nothing.
type Records struct {
	// Parse returns a function that reads the next record, or io.EOF.
	Parse func(io.Reader) func() (*kgo.Record, error)
	// Format appends a record.
	Format func([]byte, *kgo.FetchPartition, *kgo.Record) []byte
	// Idle, if positive, ends a consumer that has received no record for so long.
	Idle time.Duration
}

// tool is one of Kafka's commands.
type tool struct {
	name string
	// instead is the sluice command for what the tool does not support.
	instead string
	// flags is the input of newFlags. verb is the supported action of a tool that starts with one.
	flags, verb string
	run         func(*call) error // nil if the tool is not supported
}

func tools() []tool {
	return []tool{
		{name: "cub", instead: "cluster wait", flags: cubFlags, verb: "kafka-ready", run: kafkaReady},
		{name: "kafka-acls", instead: "acl", flags: aclFlags, run: acls},
		{name: "kafka-broker-api-versions", instead: "cluster status", flags: connectionFlags, run: apiVersions},
		{name: "kafka-client-metrics", instead: "cluster clients"},
		{name: "kafka-cluster", instead: "cluster", flags: clusterFlags, verb: "cluster-id", run: clusterID},
		{name: "kafka-configs", instead: "config", flags: configFlags, run: configs},
		{name: "kafka-console-consumer", instead: "consume", flags: consumerFlags, run: consume},
		{name: "kafka-console-producer", instead: "produce", flags: producerFlags, run: produce},
		{name: "kafka-console-share-consumer", instead: "consume --share"},
		{name: "kafka-consumer-groups", instead: "group", flags: groupFlags, run: consumerGroups},
		{name: "kafka-consumer-perf-test", instead: "bench consume"},
		{name: "kafka-delegation-tokens", instead: "user"},
		{name: "kafka-delete-records", instead: "topic trim"},
		{name: "kafka-dump-log", instead: "log dump"},
		{name: "kafka-e2e-latency", instead: "bench e2e"},
		{name: "kafka-features", instead: "cluster upgrade"},
		{name: "kafka-get-offsets", instead: "topic describe", flags: offsetFlags, run: getOffsets},
		{name: "kafka-groups", instead: "group list"},
		{name: "kafka-leader-election", instead: "partition"},
		{name: "kafka-log-dirs", instead: "cluster log-dirs"},
		{name: "kafka-metadata-quorum", instead: "cluster status", flags: quorumFlags, verb: "describe", run: metadataQuorum},
		{name: "kafka-metadata-shell", instead: "export"},
		{name: "kafka-mirror-maker", instead: "mirror"},
		{name: "kafka-producer-perf-test", instead: "bench produce"},
		{name: "kafka-reassign-partitions", instead: "partition move"},
		{name: "kafka-replica-verification", instead: "cluster health"},
		{name: "kafka-run-class", instead: "help"},
		{name: "kafka-share-consumer-perf-test", instead: "bench"},
		{name: "kafka-share-groups", instead: "group"},
		{name: "kafka-streams-application-reset", instead: "group seek"},
		{name: "kafka-streams-groups", instead: "group"},
		{name: "kafka-topics", instead: "topic", flags: topicFlags, run: manageTopics},
		{name: "kafka-transactions", instead: "txn"},
		{name: "kafka-verifiable-consumer", instead: "consume"},
		{name: "kafka-verifiable-producer", instead: "produce"},
	}
}

// Names returns the names of the tools, sorted and without ".sh".
func Names() (names []string) {
	for _, t := range tools() {
		names = append(names, t.name)
	}
	return names
}

// kafkaVersion is the release whose tools these follow.
const kafkaVersion = "4.4.0"

// call is one run of a tool.
type call struct {
	Host
	*flags
	ctx  context.Context
	tool tool
}

// Run runs the tool with one of Names.
func Run(ctx context.Context, host Host, name string, args []string) error {
	all := tools()
	t := all[slices.IndexFunc(all, func(t tool) bool { return t.name == name })]
	if t.run == nil {
		return fmt.Errorf(`%s is not supported: use "sluice %s", or run Kafka's tool from another container`, name, t.instead)
	}
	if name == "cub" && len(args) > 0 && args[0] == "zk-ready" {
		host.Sayf("Sluice needs no ZooKeeper, so cub zk-ready does not wait for it.")
		return nil
	}

	c := &call{Host: host, flags: newFlags(t.flags + " help h>help version"), ctx: ctx, tool: t}
	err := c.parse(args, t.verb)
	switch {
	case err != nil:
	case c.has("version"):
		c.Printf("%s (Sluice %s)\n", kafkaVersion, c.Version())
	case c.has("help"):
		c.help()
	default:
		err = t.run(c)
	}

	if _, ok := errors.AsType[usageError](err); ok {
		return fmt.Errorf(`%s: %w; see "%[1]s --help", or use "sluice %[3]s"`, name, err, t.instead)
	}
	return err
}

func (c *call) help() {
	c.Printf("%s is Sluice's stand-in for Kafka's tool. For anything else, use \"sluice %s\".\n", c.tool.name, c.tool.instead)
	c.Printf("\"sluice docs reference/kafka-commands\" has the details. It accepts:\n\n")
	if c.tool.verb != "" {
		c.Printf("  %s\n", c.tool.verb)
	}
	for _, line := range c.usage() {
		c.Printf("  %s\n", line)
	}
}

// usageError is a command line that a tool cannot translate.
type usageError struct{ error }

func usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }
