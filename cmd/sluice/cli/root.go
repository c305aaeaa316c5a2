package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kafkatools"
)

// env is what a verb may touch of the process, so that tests can give their own.
type env struct {
	// ctx ends at the first interrupt, SIGTERM or SIGHUP, or at a call of abort.
	ctx            context.Context
	abort          context.CancelCauseFunc
	environ        []string
	stdin          io.Reader
	stdout, stderr io.Writer
	// now is the clock that relative times count from.
	now func() time.Time
	// asked makes a test somebody who can be asked.
	asked bool
	// surroundings are zero unless the command shares its process.
	surroundings Surroundings
	// testContainer, in a test, is the root directory of a container that the command seems to run in.
	testContainer string
	// records are set by Kafka's console producer and consumer.
	records kafkatools.Records

	globals
}

// globals are the flags that every verb takes.
type globals struct {
	bootstrap     []string
	commandConfig string
	timeout       time.Duration
	quiet         bool
	verbose       bool
	color         string
	login         loginFlags
	source        propertySource
}

// Main runs one command line and gives the exit code.
func Main(args, environ []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if code, handled := runInImage(os.Args, environ, stdout, stderr); handled {
		return code
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, endings()...)
	defer signal.Stop(signals)
	go interrupts(ctx, signals, cancel)
	return run(ctx, withLinkName(os.Args[0], args), environ, stdin, stdout, stderr)
}

// endings are the signals that end a verb cleanly. A terminal that is closed is one, but not to who
// was started by nohup.
func endings() []os.Signal {
	list := []os.Signal{syscall.SIGTERM, os.Interrupt}
	if !signal.Ignored(syscall.SIGHUP) {
		list = append(list, syscall.SIGHUP)
	}
	return list
}

// oneStop is the time in which several signals are one wish: timeout(1) and shells send to the process and to its
// group.
const oneStop = 500 * time.Millisecond

// interrupts ends the verb at the first signal and the process at the next.
func interrupts(ctx context.Context, signals <-chan os.Signal, cancel context.CancelFunc) {
	select {
	case <-signals:
		cancel()
	case <-ctx.Done():
		return
	}
	for began := time.Now(); ; {
		if <-signals; time.Since(began) > oneStop {
			os.Exit(exitInterrupted)
		}
	}
}

// run is Main without the process: ctx stands for its signals.
func run(ctx context.Context, args, environ []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return Surroundings{}.Run(ctx, args, environ, stdin, stdout, stderr)
}

func (e *env) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "sluice",
		Short: "A Kafka-compatible log broker",
		Example: `  sluice dev                                   # temporary broker; data is deleted on exit
  sluice serve                                 # broker with persistent storage
  sluice topic create orders -p 6
  echo 'u1:{"total":10}' | sluice produce orders -K:
  sluice consume orders -f '%p/%o %k=%v\n'`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.ArbitraryArgs,
		RunE:          e.noun,
	}
	root.SetIn(e.stdin)
	root.SetOut(e.stdout)
	root.SetErr(e.stderr)
	root.SetHelpFunc(e.help)
	var said strings.Builder
	versionText(&said, false, []versionPage{versionOf()})
	root.Version = strings.TrimSpace(said.String())
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version")
	_ = root.Flags().MarkHidden("version") // help names the verb
	root.SetFlagErrorFunc(flagError)
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetHelpCommand(&cobra.Command{Use: "help", Hidden: true, RunE: func(_ *cobra.Command, args []string) error {
		cmd, rest, err := root.Find(args)
		if err != nil || len(rest) > 0 {
			return e.noun(root, args)
		}
		return cmd.Help()
	}})
	e.globalFlags(root)
	root.AddCommand(e.serveCommand(), e.devCommand(), e.topicCommand(), e.produceCommand(),
		e.consumeCommand(), e.getCommand(), e.messageCommand(), e.groupCommand(), e.configCommand(), e.logCommand(),
		e.benchCommand(), e.partitionCommand(), e.txnCommand(), e.viewCommand(), e.localCommand(), e.contextCommand(), e.clusterCommand(), e.mirrorCommand(),
		e.userCommand(), e.queueCommand(), e.redriveCommand(), e.aclCommand(), e.quotaCommand(), e.healthcheckCommand(), e.completionCommand(), e.versionCommand())
	root.AddCommand(e.applyCommand(), e.exportCommand(), e.limitCommand(), e.kubernetesCommand())
	root.AddCommand(e.recoverCommand(), e.remoteCommand(), e.schemaCommand(), e.docsCommand())
	usageErrors(root)
	acceptDurations(root)
	e.explainZones(root)
	return root
}

// usageErrors makes the library's complaints about arguments usage errors, for all commands.
func usageErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			var x *exitError
			if err == nil || errors.As(err, &x) {
				return err
			}
			return usagef("wrong number of arguments for %q: got [%s]; see %q", cmd.CommandPath(),
				strings.Join(args, " "), cmd.CommandPath()+" --help")
		}
	}
	for _, c := range cmd.Commands() {
		usageErrors(c)
	}
}

func (e *env) globalFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringSliceVarP(&e.bootstrap, "bootstrap-server", "b", e.list("SLUICE_BOOTSTRAP_SERVER"),
		"bootstrap brokers, as host:port,... (default localhost:9092)")
	f.StringVar(&e.commandConfig, "command-config", e.getenv("SLUICE_COMMAND_CONFIG"),
		"client properties file: security.protocol, ssl.*")
	e.addLoginFlags(f)
	e.addPropertyFlags(root)
	f.DurationVar(&e.timeout, "timeout", 10*time.Second, "maximum time to wait for the broker")
	f.BoolVarP(&e.quiet, "quiet", "q", false, "suppress status messages")
	f.BoolVarP(&e.verbose, "verbose", "v", false, "enable verbose logging")
	f.StringVar(&e.color, "color", "auto", "colored output: auto, always or never")
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		switch name {
		case "brokers":
			name = "bootstrap-server"
		case "replication-factor":
			name = "replicas"
		}
		return pflag.NormalizedName(name)
	})
	f.Lookup("bootstrap-server").DefValue = ""
	f.Lookup("command-config").DefValue = ""
}

// noun is a command that only holds others: alone it shows its help, and an unknown verb is an
// error that names the nearest one.
func (e *env) noun(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	return unknownCommand(cmd, args[0])
}

func unknownCommand(cmd *cobra.Command, name string) error {
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
	}
	return usagef("unknown command %q for %q%s", name, cmd.CommandPath(), cmp.Or(guessed(cmd, name), suggest(name, names)))
}

// getenv gives a variable of the environment; "" when it is not set.
func (e *env) getenv(name string) string {
	for i := len(e.environ) - 1; i >= 0; i-- {
		if k, v, _ := strings.Cut(e.environ[i], "="); k == name {
			return v
		}
	}
	return ""
}

func (e *env) list(name string) []string {
	if v := e.getenv(name); v != "" {
		return strings.Split(v, ",")
	}
	return nil
}
