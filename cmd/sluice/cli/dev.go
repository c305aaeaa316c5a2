package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/demo"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/vfs"
)

// devFlags are the flags of dev.
type devFlags struct {
	overrides []string
	port      uint16
	portSet   bool
	readyFile string
	demo      bool
	host      string // of the default listeners; "" means all interfaces
	derived   bool   // the listeners follow from the advertised ones, or from Kafka's older settings
}

func (e *env) devCommand() *cobra.Command {
	var o devFlags
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a temporary broker for development and tests",
		Long: `Data is stored in a temporary directory and is deleted on exit. Nothing is synced unless you set sluice.durability.
It has no authentication and listens on 127.0.0.1, or on the address in SLUICE_DEV_HOST. It listens on all interfaces
in a container whose main process it is, or if it advertises another host. --override listeners=... takes precedence.
For test scripts, --ready-file writes a JSON file as soon as clients can connect:
{"bootstrap":"127.0.0.1:41234","http":["http://127.0.0.1:41235/"],"schema_registry":["http://127.0.0.1:41236"],
"cluster_id":"...","pid":4711}`,
		Example: `  sluice dev
  sluice dev --demo                                 # sample traffic for the web console
  sluice dev --port 19092
  sluice dev --port 0 --ready-file ready.json       # any free port
  sluice dev --override num.partitions=6`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.portSet = cmd.Flags().Changed("port")
			return e.dev(o)
		},
	}
	f := cmd.Flags()
	f.Uint16Var(&o.port, "port", 9092, "port of the Kafka listener; 0 picks a free port")
	f.BoolVar(&o.demo, "demo", false, "create sample topics and run producers and consumers")
	f.StringVar(&o.readyFile, "ready-file", "", "write addresses to this file once clients can connect")
	f.StringArrayVar(&o.overrides, "override", nil, "override a setting, as key=value; may be repeated")
	return cmd
}

func (e *env) dev(o devFlags) (err error) {
	given, err := e.layers(nil, o.overrides)
	if err != nil {
		return err
	}
	o.host = devHost(e.getenv("SLUICE_DEV_HOST"), os.Getpid(), given)
	o.derived = e.getenv("SLUICE_DEV_HOST") == "" && impliesListeners(given)
	layers, err := o.layers(given)
	if err != nil {
		return err
	}
	sweepDev(os.TempDir())
	dir, err := os.MkdirTemp("", devPrefix)
	if err != nil {
		return fmt.Errorf("create a temporary data directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if o.readyFile != "" {
		// One of an earlier run must not be taken for ours.
		if err := os.Remove(o.readyFile); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("--ready-file: %w", err)
		}
		defer os.Remove(o.readyFile)
	}
	var shop *demo.Shop
	if o.demo {
		maps.Copy(layers[0].Values, demo.Settings())
		layers[0].Values["sluice.audit.log.file"] = filepath.Join(dir, "audit.log") // The demo's own changes would fill the terminal.
		o.freeDemoPorts(layers)
		defer func() { shop.Close() }()
	}
	return e.serve(broker{
		layers: layers, dir: dir, temporary: true, log: e.logger(true), otherPort: "--port 19092, or --port 0 for a free port",
		allInterfaces: o.host == "",
		unsynced:      !slices.ContainsFunc(given, func(l config.Layer) bool { return l.Values["sluice.durability"] != "" }),
		ready: func(s *screen) (err error) {
			if !e.quiet {
				s.text(e.stderr)
			}
			if o.demo {
				if shop, err = demo.Start(e.ctx, s.bootstrap(), s.registry); err != nil {
					return fmt.Errorf("--demo: %w", err)
				}
				if !shop.HasSchemas() {
					e.say("the demo writes plain JSON, because the schema registry is disabled or read-only")
				}
			}
			if !e.quiet {
				e.devScreen(s, layers, o.demo)
			}
			return o.writeReady(s)
		},
	})
}

// layers puts dev's own settings below those given, and --port above the environment's.
func (o *devFlags) layers(given []config.Layer) ([]config.Layer, error) {
	dev := config.Layer{Name: "sluice dev", Defaults: true, Values: map[string]string{
		"sluice.durability": "relaxed", "group.initial.rebalance.delay.ms": "0",
	}}
	maps.Copy(dev.Values, o.registry(given))
	if !o.portSet {
		if o.host != "" && !o.derived {
			dev.Values["listeners"] = o.listener(o.port)
		}
		return append([]config.Layer{dev}, given...), nil
	}
	overrides := given[len(given)-1]
	if overrides.Values["listeners"] != "" {
		return nil, usagef("--port and --override listeners cannot be combined")
	}
	port := config.Layer{Name: "--port", Values: map[string]string{
		"listeners": o.listener(o.port),
	}}
	if o.port == 0 {
		dev.Values["sluice.http.listeners"] = "127.0.0.1:0" // many may run beside each other
	}
	layers := append([]config.Layer{dev}, given[:len(given)-1]...)
	return append(layers, port, overrides), nil
}

// registry returns the settings of the schema registry. It listens on the host of a Kafka listener: a loopback one if there
// is any, and on all interfaces only if every listener does. It leaves port 8081 to a listener that is configured for it.
func (o *devFlags) registry(given []config.Layer) map[string]string {
	const usual = "8081"
	listeners, peer := "", ""
	for _, layer := range given {
		if _, set := layer.Values[config.RegistryListenersKey]; set {
			return nil
		}
		listeners, peer = cmp.Or(layer.Values["listeners"], listeners), cmp.Or(layer.Values["sluice.peer.listener"], peer)
	}
	if o.portSet || listeners == "" {
		listeners = o.listener(o.port)
	}
	host, port := "", usual
	for listener := range strings.SplitSeq(listeners, ",") {
		_, addr, _ := strings.Cut(strings.TrimSpace(listener), "://")
		h, p, err := net.SplitHostPort(addr) // The broker reports an invalid listener.
		if err == nil && (host == "" || net.ParseIP(host).IsUnspecified() || config.Local(addr)) {
			host = h
		}
		if p == usual {
			port = "0"
		}
	}
	if o.portSet && o.port == 0 || strings.HasSuffix(peer, ":"+usual) {
		port = "0"
	}
	return map[string]string{config.RegistryListenersKey: net.JoinHostPort(host, port), config.RegistryFallbackKey: "true"}
}

// devScreen prints the console's address and what to try first.
func (e *env) devScreen(s *screen, layers []config.Layer, withDemo bool) {
	if static, _, err := config.NewStatic(layers...); err == nil && static.Get("sluice.console.enable") == "true" && len(s.http) > 0 {
		writeTo(e.stderr, "Web console: %s\n", s.http[0])
	}
	if withDemo {
		writeTo(e.stderr, "Sample traffic is running. Try the key order-1000 in the topic orders, or replay the queue invoices.\n"+
			"Data is deleted on exit (Ctrl-C).\n")
	} else {
		e.recipes(s.bootstrap())
	}
}

// recipes prints lines to paste into a second terminal.
func (e *env) recipes(addr string) {
	at := ""
	if addr != "localhost:"+defaultPort && addr != devLoopback+":"+defaultPort {
		at = " -b " + shellQuote(addr)
	}
	writeTo(e.stderr, `Data is deleted on exit (Ctrl-C). Try this in a second terminal:
  sluice topic create orders -p 6%[1]s
  printf 'u1:{"total":10}\nu2:{"total":7}\n' | sluice produce orders -K:%[1]s
  sluice consume orders -o start:end -f '%%p/%%o %%d{rfc3339} %%k=%%v\n'%[1]s
  kcat -b %[2]s -C -t orders -o beginning -e
`, at, shellQuote(addr))
}

// readyFile is what other programs learn of a broker for tests.
type readyFile struct {
	Bootstrap string        `json:"bootstrap"`
	HTTP      []string      `json:"http"`
	Registry  []string      `json:"schema_registry"`
	ClusterID string        `json:"cluster_id"`
	PID       int           `json:"pid"`
	Listeners []listenerRow `json:"listeners"`
}

// writeReady writes the file whole: who sees it can read it.
func (o *devFlags) writeReady(s *screen) error {
	if o.readyFile == "" {
		return nil
	}
	var b bytes.Buffer
	err := writeJSON(&b, readyFile{
		Bootstrap: s.bootstrap(), HTTP: append([]string{}, s.http...), ClusterID: s.cluster,
		PID: os.Getpid(), Listeners: s.listeners, Registry: append([]string{}, s.registry...),
	}, "")
	if err != nil {
		return err
	}
	tmp := o.readyFile + ".tmp"
	if err := os.WriteFile(tmp, b.Bytes(), 0o644); err != nil {
		return fmt.Errorf("--ready-file: %w", err)
	}
	if err := os.Rename(tmp, o.readyFile); err != nil {
		return fmt.Errorf("--ready-file: %w", err)
	}
	return nil
}

const devPrefix = "sluice-dev-"

// sweepDev removes the directories of dev brokers that were killed. One that runs holds its lock; one
// that has none yet is left alone.
func sweepDev(tmp string) {
	found, err := filepath.Glob(filepath.Join(tmp, devPrefix+"*", lockName))
	if err != nil {
		return
	}
	for _, name := range found {
		lock, err := vfs.OS().Lock(name)
		if err != nil {
			continue
		}
		if dir := filepath.Dir(name); strings.HasPrefix(filepath.Base(dir), devPrefix) {
			_ = os.RemoveAll(dir) // what cannot be removed now may be the next time
		}
		_ = lock.Close()
	}
}
