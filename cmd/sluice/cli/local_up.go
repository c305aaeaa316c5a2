package cli

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// localFlags are the flags of local up.
type localFlags struct {
	dir       string
	n         int
	port      uint16
	overrides []string
	form      string
	// nSet, portSet and overridesSet tell what was given.
	nSet, portSet, overridesSet bool
}

const (
	// localBound is how long the brokers may take to start, unless --timeout says otherwise.
	localBound = 30 * time.Second
	// localMost is how many brokers a machine is asked to bear.
	localMost = 20
)

func (e *env) localUpCommand() *cobra.Command {
	var o localFlags
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Create a local cluster, or start its stopped brokers",
		Long: `The default replication factor is the initial number of brokers, at most 3. --port and --override are saved for
later starts, and KAFKA_* environment variables are ignored. A larger -n adds brokers.
The internal topics of groups, queues and transactions get one partition per initial broker, and at least 3.
Waits until all brokers are ready, for at most --timeout (30 s by default). On failure, the command stops the
brokers that it started.
Each broker also binds its port plus 100 for its peers, and plus 200 for HTTP. Whatever --port says, the schema
registries take 8081, 8082 and so on, or other ports if those are in use.`,
		Example: `  sluice local up
  sluice local up -n 5 --port 19092 --override num.partitions=6
  sluice local up -n 3 --data ./demo -o json
  sluice local up --port 0                        # any free ports`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.nSet, o.portSet = cmd.Flags().Changed("nodes"), cmd.Flags().Changed("port")
			o.overridesSet = cmd.Flags().Changed("override")
			if !cmd.Flags().Changed("timeout") {
				e.timeout = localBound
			}
			return e.localUp(o)
		},
	}
	f := cmd.Flags()
	f.IntVarP(&o.n, "nodes", "n", 3, "number of brokers")
	f.Uint16Var(&o.port, "port", 9092, "port of the first broker; 0 picks free ports")
	f.StringArrayVar(&o.overrides, "override", nil, "override a setting on all brokers, as key=value; may be repeated")
	localFlag(cmd, &o.dir)
	outputFlag(cmd, &o.form, "")
	return cmd
}

func (e *env) localUp(o localFlags) (err error) {
	if o.n < 1 || o.n > localMost {
		return usagef("invalid -n %d: must be 1 to %d", o.n, localMost)
	}
	if _, err := keyValues("--override", o.overrides); err != nil {
		return err
	}
	l, err := e.makeLocal(o.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.close()) }()
	if err := o.plan(l); err != nil {
		return err
	}
	var all, down []*localBroker
	for i := range l.state.Brokers {
		b := &l.state.Brokers[i]
		all = append(all, b)
		if !b.Process.alive() {
			down = append(down, b)
		}
	}
	if err := e.bringUp(l, down, all); err != nil {
		return err
	}
	e.say("%s up in %s: %s", count(int64(len(all)), "broker"), l.dir, strings.Join(l.bootstrap(), ","))
	if !e.quiet {
		e.localRecipes(l, o.dir)
	}
	return show(e, o.form, e.localListing(), []localPage{l.page()})
}

// makeLocal opens the cluster's directory, which may be new.
func (e *env) makeLocal(given string) (*local, error) {
	dir, err := e.localDir(given)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("create the cluster's directory: %w", err)
	}
	l, err := e.openLocal(dir)
	if err == nil || codeOf(err) != exitNotFound {
		return l, err
	}
	found, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's directory: %w", err)
	}
	for _, f := range found { // what is there and not ours is left alone
		if strings.HasPrefix(f.Name(), "broker-") {
			return nil, failf(exitConflict, "%s contains %s but no %s; choose another directory with --data", dir,
				f.Name(), localFile)
		}
	}
	l = &local{dir: dir}
	if l.lock, err = lockLocal(dir); err != nil {
		return nil, err
	}
	return l, nil
}

// plan says which brokers there are to be.
func (o *localFlags) plan(l *local) error {
	s := &l.state
	if len(s.Brokers) == 0 {
		*s = localState{Version: 1, Founders: o.n, Overrides: append([]string{}, o.overrides...)}
		s.InternalPartitions = max(o.n, 3) // Without syncfs, as on macOS, each new partition costs three syncs.
		port := int(o.port)
		if port == 0 {
			var err error
			if port, err = freePorts(o.n); err != nil {
				return err
			}
		}
		return s.add(port, o.n)
	}
	if o.nSet && o.n < len(s.Brokers) {
		return failf(exitConflict, "the cluster in %s has %d brokers, and -n cannot reduce that; "+
			"\"sluice local down --purge\" deletes the cluster", l.dir, len(s.Brokers))
	}
	if o.portSet && o.port != 0 && int(o.port) != s.Brokers[0].Port {
		return failf(exitConflict, "the cluster in %s uses --port %d, which cannot be changed; "+
			"omit --port, choose another directory with --data, or delete the cluster with \"sluice local down --purge\"", l.dir, s.Brokers[0].Port)
	}
	if o.overridesSet {
		s.Overrides = o.overrides
	}
	if !o.nSet {
		return nil
	}
	return s.add(s.Brokers[0].Port, o.n)
}

// add adds brokers until there are n.
func (s *localState) add(port, n int) error {
	if most := 1<<16 - httpPorts - n; port > most {
		return usagef("--port %d is too high for %s; the maximum is %d", port,
			count(int64(n), "broker"), most)
	}
	for i := len(s.Brokers); i < n; i++ {
		s.Brokers = append(s.Brokers, localBroker{Broker: i + 1, Port: port + i})
	}
	return nil
}

// freePorts finds the first port of n brokers below those that systems give to clients.
func freePorts(n int) (int, error) {
	for range 100 {
		port := 10_000 + rand.IntN(20_000)
		s := localState{}
		if err := s.add(port, n); err != nil {
			return 0, err
		}
		free := true
		for i := range s.Brokers {
			free = free && s.Brokers[i].portsFree() == nil
		}
		if free {
			return port, nil
		}
	}
	return 0, failf(exitConflict, "no free ports found; specify --port")
}

// portsFree tries a broker's ports.
func (b *localBroker) portsFree() error {
	for _, addr := range []string{b.address(), b.peer(), b.http()} {
		l, err := net.Listen("tcp", addr)
		if errors.Is(err, syscall.EADDRINUSE) {
			return failf(exitConflict, "address %s for broker %d is already in use; "+
				"stop the process using it, or pass --port 19092, or --port 0 for free ports", addr, b.Broker)
		}
		if err != nil {
			return fmt.Errorf("check the ports of broker %d: %w", b.Broker, err)
		}
		if err := l.Close(); err != nil {
			return err
		}
	}
	return nil
}

// bringUp starts brokers and waits until they, and all of await, serve. When it fails none of those that it
// started goes on.
func (e *env) bringUp(l *local, start, await []*localBroker) (err error) {
	for _, b := range start {
		if err := b.portsFree(); err != nil {
			return err
		}
	}
	var started []*localBroker
	defer func() {
		if err != nil && len(started) > 0 {
			err = errors.Join(err, l.end(started, syscall.SIGTERM, killBound))
		}
	}()
	if err := l.save(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(e.ctx, e.timeout)
	defer cancel()
	for _, b := range start {
		if err := e.launch(l, b); err != nil {
			return err
		}
		started = append(started, b)
	}
	for _, b := range await {
		if err := l.serves(ctx, b, await); err != nil {
			return err
		}
	}
	return nil
}

// serves waits until a broker answers clients and knows of as many as there are. One that ended may be what it waits for.
func (l *local) serves(ctx context.Context, b *localBroker, all []*localBroker) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address()))
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		if accepts(b.address()) {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{} // none, where nil means all
			resp, err := cl.SeedBrokers()[0].Request(ctx, req)
			if err == nil && len(resp.(*kmsg.MetadataResponse).Brokers) >= len(all) {
				return nil
			}
		}
		for _, other := range all {
			if !other.Process.alive() {
				return l.ended(other)
			}
		}
		if pause(ctx, lookAgain) {
			continue
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return l.late(b)
		}
		return ctx.Err()
	}
}

// late is the error about a broker that does not serve in time.
func (l *local) late(b *localBroker) error {
	up := 0
	for i := range l.state.Brokers {
		if l.state.Brokers[i].Process.alive() {
			up++
		}
	}
	if n := len(l.state.Brokers); up <= n/2 {
		return failf(exitUnreachable, "timed out waiting for broker %d: a cluster of %d needs a majority, with only "+
			"%d running; start all brokers with \"sluice local up\"", b.Broker, n, up)
	}
	return failf(exitUnreachable, "timed out waiting for broker %d; increase --timeout, or see %s", b.Broker, l.log(b))
}

// localRecipes prints lines to paste.
func (e *env) localRecipes(l *local, dir string) {
	export := ""
	if l.state.Brokers[0].address() != loopback(9092) || dir != "" { // else all commands find them
		export = "  export SLUICE_BOOTSTRAP_SERVER=" + strings.Join(l.bootstrap(), ",") + "\n"
	}
	if dir != "" {
		dir = " --data " + shellQuote(dir)
	}
	fmt.Fprintf(e.stderr, `The brokers keep running after this terminal closes. Try:
%[1]s  sluice topic create orders -p 6
  printf 'u1:{"total":10}\nu2:{"total":7}\n' | sluice produce orders -K:
  sluice local kill 1%[2]s
  sluice cluster health
  sluice local start 1%[2]s
  sluice local down --purge%[2]s
`, export, dir)
}
