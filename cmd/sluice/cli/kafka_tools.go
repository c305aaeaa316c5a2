package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kafkatools"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/config"
)

// brokerPollInterval separates the attempts to reach a broker that is starting.
const brokerPollInterval = 100 * time.Millisecond

// kafkaTool runs one of Kafka's commands. As in Kafka, every failure has exit code 1.
func (e *env) kafkaTool(name string, args []string) error {
	// Like the JVM, outlive a reader that has seen enough: scripts pipe to "grep -q" under pipefail.
	if _, isFile := e.stdout.(*os.File); isFile {
		brokenPipes := make(chan os.Signal, 1)
		signal.Notify(brokenPipes, syscall.SIGPIPE)
		defer signal.Stop(brokenPipes)
	}

	if err := kafkatools.Run(e.ctx, toolHost{e}, name, args); err != nil {
		return &exitError{exitFailed, err}
	}
	return nil
}

// toolHost implements kafkatools.Host.
type toolHost struct{ e *env }

func (h toolHost) Version() string { return version() }

func (h toolHost) Printf(format string, args ...any) { writeTo(h.e.stdout, format, args...) }

func (h toolHost) Sayf(format string, args ...any) { writeTo(h.e.stderr, format+"\n", args...) }

func (h toolHost) ReadProperties(file string) (map[string]string, error) { return readClientFile(file) }

func (h toolHost) Supports(property string) bool { return supportedProperty(property) }

func (h toolHost) Admin(to kafkatools.Connection, fn func(context.Context, *ops.Client) error) error {
	e := h.e
	admin := &cobra.Command{Use: "admin", RunE: func(*cobra.Command, []string) error { return e.adminWhenUp(to, fn) }}
	return h.run(to, []string{admin.Use}, admin)
}

func (h toolHost) Command(to kafkatools.Connection, args []string, records kafkatools.Records) error {
	h.e.records = records
	err := h.run(to, args)
	if records.Format != nil && errors.Is(err, syscall.EPIPE) { // Kafka's consumer ends normally when its reader is gone.
		return nil
	}
	return err
}

// run executes a command line whose connection settings come from the tool alone.
func (h toolHost) run(to kafkatools.Connection, args []string, extra ...*cobra.Command) error {
	e := h.e
	values, err := config.ResolveProviders(maps.Clone(to.Properties))
	if err != nil {
		return fmt.Errorf("client properties: %w", err)
	}

	props := properties{name: "client properties", values: values}
	e.environ = e.environFor(props)

	root := e.root()
	root.AddCommand(extra...)
	e.commandConfig = ""
	e.source = propertySource{loaded: &props}
	root.SetArgs(append([]string{args[0], "--quiet", "--bootstrap-server=" + to.Bootstrap, "--timeout=" + to.Timeout.String()}, args[1:]...))
	return root.Execute()
}

// adminWhenUp is admin for a broker that may start later: Kafka's tools wait, and topic jobs rely on that.
func (e *env) adminWhenUp(to kafkatools.Connection, fn func(context.Context, *ops.Client) error) error {
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()

	var last error
	for {
		c, err := e.connectToServing(ctx)
		switch {
		case err == nil:
			defer c.Close()
			return c.explain(e.timed(func(ctx context.Context) error { return fn(ctx, c.service()) }))
		case codeOf(err) != exitUnreachable || to.Impatient:
			return err
		case last == nil: // A health check is killed long before the timeout, and then shows only this line.
			e.warn("waiting up to %v for a broker: %v", e.timeout, err)
			last = err
		case ctx.Err() == nil:
			last = err
		}

		if !pause(ctx, brokerPollInterval) {
			return errors.Join(e.ctx.Err(), fmt.Errorf("timed out after %v: %w", e.timeout, last))
		}
	}
}

// connectToServing returns a client once a broker has listed the brokers.
func (e *env) connectToServing(ctx context.Context) (*client, error) {
	c, err := e.connect(ctx, kgo.RequestTimeoutOverhead(e.requestOverhead()))
	if err != nil {
		return nil, err
	}

	m, err := c.adm.BrokerMetadata(ctx)
	if err == nil && len(m.Brokers) > 0 {
		return c, nil
	}

	defer c.Close()
	if err == nil {
		return nil, failf(exitUnreachable, "the broker at %s is still starting", strings.Join(c.dialer.seeds, ","))
	}
	if err = c.explain(err); codeOf(err) == exitFailed { // such as a connection that a proxy has reset
		err = &exitError{exitUnreachable, err}
	}
	return nil, err
}
