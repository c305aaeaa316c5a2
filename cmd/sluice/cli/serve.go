package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/datadir"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/kube"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/controller/config"
)

func (e *env) serveCommand() *cobra.Command {
	var overrides, seeds, users []string
	var data string
	cmd := &cobra.Command{
		Use:   "serve [server.properties]",
		Short: "Run a broker with persistent storage",
		Long: `--override takes precedence over KAFKA_* environment variables, which take precedence over the file.
"sluice config print" shows the resulting settings, and "sluice config explain KEY" describes one.
Data is stored in --data or log.dirs, by default $XDG_DATA_HOME/sluice.
SIGTERM shuts the broker down gracefully within 30 s. SIGHUP reloads its certificates, and stops only a broker
that runs in a terminal without TLS.`,
		Example: `  sluice serve
  sluice serve --data ./sluicedata --override num.partitions=3
  sluice serve server.properties
  KAFKA_NUM_PARTITIONS=3 sluice serve --override listeners=PLAINTEXT://127.0.0.1:19092`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) (err error) {
			if kube.IsStopped(e.getenv) {
				return e.idleInPod(args)
			}
			if len(seeds) > 0 {
				overrides = append(overrides, "sluice.seeds="+strings.Join(seeds, ","))
			}
			if len(users) > 0 {
				overrides = append(overrides, "sluice.bootstrap.scram="+strings.Join(users, ","))
			}
			defer func() { e.notifyExit(err) }()

			b := broker{files: args, dir: data, log: e.logger(false), reread: e.rereader(args, overrides, data), underSystemd: e.underSystemd()}
			if b.layers, err = e.layers(args, overrides); err != nil {
				return b.configurationError(err, "")
			}
			return e.serve(b)
		},
	}
	cmd.Flags().StringArrayVar(&overrides, "override", nil, "override a setting, as key=value; may be repeated")
	cmd.Flags().StringSliceVar(&seeds, "seeds", nil, "seed brokers to bootstrap or join a cluster (host:port of "+
		"sluice.peer.listener)")
	cmd.Flags().StringArrayVar(&users, "add-scram", nil, "first user, as SCRAM-SHA-256=[name=NAME,password=PASSWORD]; may be repeated")
	cmd.Flags().StringVar(&data, "data", "", "data directory; overrides log.dirs")
	return cmd
}

// rereader returns a function that reads the configuration as a restart would. It is nil for a pipe, which can be read only once.
func (e *env) rereader(files, overrides []string, dir string) func() (*config.Static, string, error) {
	for _, name := range files {
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || strings.HasPrefix(name, "/dev/std") {
			return nil
		}
	}
	return func() (*config.Static, string, error) {
		layers, err := e.layers(files, overrides)
		if err != nil {
			return nil, "", err
		}
		loaded, err := e.brokerConfig(layers, dir)
		return loaded.Static, loaded.Dir, err
	}
}

// layers reads the static configuration: file, then environment, then overrides (later wins).
func (e *env) layers(files, overrides []string) ([]config.Layer, error) {
	var layers []config.Layer
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil && startup.InImage() {
			err = datadir.ExplainOwner(err)
		}
		if err != nil {
			return nil, failf(exitNotFound, "read the configuration: %w", err)
		}
		layer, err := config.ReadLayer(filepath.Base(name), f)
		if err = errors.Join(err, f.Close()); err != nil {
			return nil, usagef("%s: %w", name, err)
		}
		layers = append(layers, layer)
	}
	layers = append(layers, config.Layer{Name: startup.Environment, Values: config.FromEnv(e.environ)})
	pairs, err := keyValues("--override", overrides)
	if err != nil {
		return nil, err
	}
	given := config.Layer{Name: startup.Overrides, Values: make(map[string]string)}
	for _, p := range pairs {
		given.Set(p[0], p[1])
	}
	return append(layers, given), nil
}

// brokerConfig translates and checks the layers. dir is the value of --data.
func (e *env) brokerConfig(layers []config.Layer, dir string) (startup.Result, error) {
	return e.loadConfig(startup.Input{Layers: layers, Dir: dir})
}

func (e *env) loadConfig(in startup.Input) (startup.Result, error) {
	in.Getenv = e.getenv
	in.DefaultDir, _ = e.dataDir("") // Only serve needs a directory, and it reports the error.
	in.Hostname, _ = os.Hostname()   // An empty advertised host is rejected.
	return startup.Load(in)
}

// dataDir chooses where data lies: what the configuration says, else the user's data directory,
// and never silently a temporary one.
func (e *env) dataDir(configured string) (string, error) {
	if configured = strings.TrimSpace(configured); configured != "" {
		return configured, nil
	}
	if x := e.getenv("XDG_DATA_HOME"); x != "" {
		return filepath.Join(x, "sluice"), nil
	}
	if h := e.getenv("HOME"); h != "" {
		return filepath.Join(h, ".local", "share", "sluice"), nil
	}
	return "", usagef("no data directory: set --data or log.dirs (HOME and XDG_DATA_HOME are unset)")
}
