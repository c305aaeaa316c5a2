package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/log/vfs"
)

func (e *env) localCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "local",
		Short: "Run a local multi-broker cluster for development and failover tests",
		Long: `Each broker is a background process that keeps running after the terminal closes. Brokers listen on 127.0.0.1 at
--port, --port+1, and so on. A broker's peer port is its client port plus 100, and its HTTP port is plus 200.
With the default port and directory, other commands find the cluster without -b. Data, broker logs and local.json
are stored in --data, by default $XDG_STATE_HOME/sluice/local.`,
		Example: `  sluice local up -n 3
  sluice local kill 2; sluice cluster health
  sluice local start 2
  sluice local down --purge`,
		Args: cobra.ArbitraryArgs,
		RunE: e.noun,
	}
	cmd.AddCommand(e.localUpCommand(), e.localStatusCommand(), e.localKillCommand(), e.localStopCommand(), e.localStartCommand(),
		e.localDownCommand())
	return cmd
}

// local is a cluster on this machine: its directory and what local.json says of it.
type local struct {
	dir   string
	state localState
	lock  io.Closer // nil: only looked at
}

// localFlag gives a verb its --data.
func localFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "data", "", "cluster directory (default $XDG_STATE_HOME/sluice/local)")
	_ = cmd.MarkFlagDirname("data") // fails only for an unknown flag
}

// localDir is where the cluster lies, absolute.
func (e *env) localDir(given string) (string, error) {
	switch state, home := e.getenv("XDG_STATE_HOME"), e.getenv("HOME"); {
	case given != "":
	case state != "":
		given = filepath.Join(state, "sluice", "local")
	case home != "":
		given = filepath.Join(home, ".local", "state", "sluice", "local")
	default:
		return "", usagef("no directory for the cluster: set --data (HOME and XDG_STATE_HOME are unset)")
	}
	return filepath.Abs(given)
}

// viewLocal reads what is known of the cluster, without keeping others from changing it.
func (e *env) viewLocal(given string) (*local, error) {
	dir, err := e.localDir(given)
	if err != nil {
		return nil, err
	}
	l := &local{dir: dir}
	return l, l.load()
}

// localSeeds are where else a client finds the cluster that localhost:9092 belongs to: its first broker may
// have been killed.
func (e *env) localSeeds() []string {
	l, err := e.viewLocal("")
	if err != nil || strconv.Itoa(l.state.Brokers[0].Port) != defaultPort {
		return nil
	}
	var out []string
	for i := range l.state.Brokers {
		if b := &l.state.Brokers[i]; i > 0 && b.Process.alive() {
			out = append(out, b.address())
		}
	}
	return out
}

// openLocal reads it, and keeps others from changing it until close. The directory must be there.
func (e *env) openLocal(given string) (*local, error) {
	dir, err := e.localDir(given)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, localFile)); errors.Is(err, os.ErrNotExist) {
		return nil, noLocal(dir)
	}
	lock, err := lockLocal(dir)
	if err != nil {
		return nil, err
	}
	l := &local{dir: dir, lock: lock}
	if err := l.load(); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return l, nil
}

func lockLocal(dir string) (io.Closer, error) {
	lock, err := vfs.OS().Lock(filepath.Join(dir, localLock))
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return nil, failf(exitConflict, "another \"sluice local\" command is running in %s; wait for it to finish", dir)
	case err != nil:
		return nil, fmt.Errorf("lock the cluster's directory: %w", err)
	}
	return lock, nil
}

func (l *local) close() error { return l.lock.Close() }

func noLocal(dir string) error {
	return failf(exitNotFound, "no local cluster in %s; create one with \"sluice local up\"", dir)
}

// numbers finds the brokers that the arguments name.
func (l *local) numbers(args []string) ([]*localBroker, error) {
	var out []*localBroker
	for _, a := range args {
		n, err := strconv.Atoi(a)
		if err != nil {
			return nil, usagef("invalid broker id %q: must be 1 to %d", a, len(l.state.Brokers))
		}
		if n < 1 || n > len(l.state.Brokers) {
			return nil, failf(exitNotFound, "broker %d does not exist; broker ids are 1 to %d", n, len(l.state.Brokers))
		}
		out = append(out, &l.state.Brokers[n-1])
	}
	return out, nil
}

// completeLocal offers the numbers of the brokers that are up, or of those that are down.
func (e *env) completeLocal(dir *string, up bool) func(*cobra.Command, []string, string) ([]string,
	cobra.ShellCompDirective) {
	return func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		l, err := e.viewLocal(*dir)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var out []string
		for i := range l.state.Brokers {
			if b := &l.state.Brokers[i]; b.Process.alive() == up {
				out = append(out, strconv.Itoa(b.Broker))
			}
		}
		return out, cobra.ShellCompDirectiveNoFileComp
	}
}

// localPage is what the verbs show of the cluster.
type localPage struct {
	Dir       string     `json:"dir"`
	Bootstrap string     `json:"bootstrap"`
	Brokers   []localRow `json:"brokers"`
}

type localRow struct {
	Broker  int    `json:"broker"`
	State   string `json:"state"` // up, starting or down
	Address string `json:"address"`
	PID     int    `json:"pid"` // 0 when it is down
	Peer    string `json:"peer"`
	HTTP    string `json:"http"`
	Data    string `json:"data"`
	Log     string `json:"log"`
	// Registry is the URL of the schema registry. It is empty unless the broker is up.
	Registry string `json:"schema_registry"`
}

func (l *local) page() localPage {
	p := localPage{Dir: l.dir, Bootstrap: strings.Join(l.bootstrap(), ","), Brokers: []localRow{}}
	for i := range l.state.Brokers {
		b := &l.state.Brokers[i]
		row := localRow{Broker: b.Broker, State: "down", Address: b.address(), Peer: b.peer(),
			HTTP: "http://" + b.http() + "/", Data: l.data(b), Log: l.log(b)}
		if b.Process.alive() {
			row.State, row.PID = "starting", b.Process.PID
			if accepts(row.Address) {
				row.State, row.Registry = "up", b.registryURL()
			}
		}
		p.Brokers = append(p.Brokers, row)
	}
	return p
}

func (e *env) localListing() listing[localPage] {
	return listing[localPage]{
		single: true,
		name:   func(p localPage) string { return p.Bootstrap },
		text: func(w io.Writer, wide bool, pages []localPage) {
			l := listing[localRow]{columns: []column[localRow]{
				{head: "BROKER", cell: func(r localRow) string { return strconv.Itoa(r.Broker) }},
				{head: "STATE", cell: func(r localRow) string { return r.State }},
				{head: "ADDRESS", cell: func(r localRow) string { return r.Address }},
				{head: "PID", cell: func(r localRow) string {
					if r.PID == 0 {
						return "-"
					}
					return strconv.Itoa(r.PID)
				}},
				{head: "HTTP", cell: func(r localRow) string { return r.HTTP }},
				{head: "REGISTRY", cell: func(r localRow) string { return cmp.Or(r.Registry, "-") }},
				{head: "PEER", cell: func(r localRow) string { return r.Peer }, wide: true},
				{head: "LOG", cell: func(r localRow) string { return r.Log }, wide: true},
				{head: "DATA", cell: func(r localRow) string { return r.Data }, wide: true},
			}}
			l.table(e, w, wide, pages[0].Brokers)
		},
	}
}
