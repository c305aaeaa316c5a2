package cli

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/startup"
	"github.com/sluicelog/sluice/controller/config"
)

// imageConfigFile is the broker's configuration in Sluice's images.
const imageConfigFile = "/etc/sluice/server.properties"

// containerRoot returns the root directory if the command runs in one of Sluice's images, or in another
// container that has a broker's configuration.
func (e *env) containerRoot() (root string, ok bool) {
	if e.testContainer != "" {
		return e.testContainer, true
	}
	if e.surroundings.Network != nil {
		return "", false
	}
	if startup.InImage() { // A mount over /etc/sluice can hide the configuration file.
		return "/", true
	}
	if _, err := os.Stat(imageConfigFile); err != nil {
		return "", false
	}

	return "/", mounts.Read().InContainer(mounts.HasEngineMarker())
}

// brokerCommand is how a broker is started.
type brokerCommand struct{ files, overrides, environ []string }

// containerBroker returns the command of the container's only running broker, or else the image's. A start script may
// have given the broker other files and variables than the container has.
func (e *env) containerBroker(root string) brokerCommand {
	processes, _ := filepath.Glob(filepath.Join(root, "proc", "[0-9]*")) // The pattern is valid.
	var found []brokerCommand
	for _, process := range processes {
		if command, ok := e.brokerIn(process, root); ok {
			found = append(found, command)
		}
	}

	if len(found) == 1 {
		return found[0]
	}
	return brokerCommand{files: []string{filepath.Join(root, imageConfigFile)}, environ: e.environ}
}

// brokerIn reads the directory of a process. It reports false unless that is a broker with the same root directory.
func (e *env) brokerIn(process, root string) (command brokerCommand, ok bool) {
	ours, ourErr := os.Stat(root)
	theirs, theirErr := os.Stat(filepath.Join(process, "root"))
	if ourErr != nil || theirErr != nil || !os.SameFile(ours, theirs) {
		return command, false
	}

	list := func(name string) []string {
		text, _ := os.ReadFile(filepath.Join(process, name)) // The process may have ended.
		return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
	}
	args, serve := list("cmdline"), e.serveCommand()
	if len(args) < 2 || filepath.Base(args[0]) != "sluice" || args[1] != "serve" || serve.ParseFlags(args[2:]) != nil {
		return command, false
	}

	for _, file := range serve.Flags().Args() {
		base := root
		if !filepath.IsAbs(file) {
			base = filepath.Join(process, "cwd")
		}
		command.files = append(command.files, filepath.Join(base, file))
	}
	command.overrides, _ = serve.Flags().GetStringArray("override") // The command has this flag.
	command.environ = list("environ")
	return command, true
}

// ownListeners returns the listeners of the container's broker, or else of the broker that the command's variables configure.
func (e *env) ownListeners() (listeners []config.Listener, controller bool) {
	command := brokerCommand{environ: e.environ}
	if root, ok := e.containerRoot(); ok {
		command = e.containerBroker(root)
	}

	broker := &env{environ: command.environ}
	files := slices.DeleteFunc(command.files, func(name string) bool { // Reading a pipe would take the broker's input.
		info, err := os.Stat(name)
		return err != nil || !info.Mode().IsRegular()
	})
	layers, err := broker.layers(files, command.overrides)
	if err != nil {
		layers, _ = broker.layers(nil, nil) // Variables alone cause no error.
	}

	loaded, _ := broker.brokerConfig(layers, "") // The broker reports its own errors.
	static := loaded.Static
	if static == nil {
		return nil, false
	}
	if _, _, set := static.Lookup("listeners"); !set {
		return nil, false
	}
	if l, ok := static.ControllerListener(); ok && static.IsDedicatedController() {
		return []config.Listener{l}, true
	}
	return config.NewResolver(static).Broker().Listeners, false
}

// ownListener returns the address of the first plaintext listener among ownListeners, or nil.
func (e *env) ownListener() (addrs []string, controller bool) {
	listeners, controller := e.ownListeners()
	addrs = firstListener(listeners, "PLAINTEXT")
	return addrs, controller && addrs != nil
}

func firstListener(listeners []config.Listener, protocol string) []string {
	for _, l := range listeners {
		if l.Protocol == protocol {
			return []string{listenerAddress(l)}
		}
	}
	return nil
}

// listenerAddress returns the address at which the broker's own host reaches a listener.
func listenerAddress(l config.Listener) string {
	if l.Host == "" || net.ParseIP(l.Host).IsUnspecified() {
		l.Host = "localhost"
	}
	return l.Addr()
}

// containerSeeds returns the address of the container's own broker, unless that listens at the default address.
func (e *env) containerSeeds(props properties) []string {
	if _, ok := e.containerRoot(); !ok {
		return nil
	}

	listeners, controller := e.ownListeners()
	isDefault := func(l config.Listener) bool {
		return strconv.Itoa(int(l.Port)) == defaultPort && config.Local(listenerAddress(l))
	}
	if controller || slices.ContainsFunc(listeners, isDefault) {
		return nil
	}

	logsIn := e.login.user+e.login.tokenFile+e.getenv("SLUICE_TOKEN") != "" || isKerberos(e.login.mechanism)
	wanted := properties{values: map[string]string{}}
	wanted.setProtocol(props.usesSASL() || logsIn, props.usesTLS() || e.login.ca != "")
	return firstListener(listeners, wanted.protocol())
}

// askSelf asks the bootstrap server that accepted the first connection about itself. Apache Kafka reports nothing.
func (c *client) askSelf(ctx context.Context) (self calls.SelfReport, reported bool, err error) {
	self, err = calls.Self.Send(ctx, c.SeedBrokers()[c.reached], calls.Empty{})
	if _, rejected := errors.AsType[*kerr.Error](err); rejected || errors.Is(err, calls.ErrAbsent) {
		return self, false, nil
	}
	return self, err == nil, err
}

// shortcut leads to a container's own broker at its bootstrap address, because the advertised one is meant for clients
// outside. It applies only if no proxy is in between, which could choose another broker next time. A nil shortcut changes nothing.
type shortcut struct {
	// bootstrap is the IP address and port of the first connection.
	bootstrap  string
	sockets    sync.Map // the local addresses of the connections, until the broker has responded
	advertised atomic.Pointer[string]
}

// newShortcut returns nil unless a command in a container has connected to that container.
func (e *env) newShortcut(first net.Conn) *shortcut {
	local, _, _ := net.SplitHostPort(first.LocalAddr().String()) // A TCP address has a port.
	remote, _, _ := net.SplitHostPort(first.RemoteAddr().String())
	if local != remote && !net.ParseIP(remote).IsLoopback() {
		return nil
	}
	if _, ok := e.containerRoot(); !ok {
		return nil
	}
	return &shortcut{bootstrap: first.RemoteAddr().String()}
}

func (s *shortcut) note(conn net.Conn) {
	if s != nil && s.advertised.Load() == nil && conn.RemoteAddr().String() == s.bootstrap {
		s.sockets.Store(conn.LocalAddr().String(), true)
	}
}

// learn asks the broker for its advertised address. After an error, the command's own request reports the cause.
func (s *shortcut) learn(ctx context.Context, first *client, limit time.Duration) {
	if s == nil {
		return
	}

	// The command's own client could start to dial brokers, for example to join a group.
	c := *first
	var err error
	if c.Client, err = kgo.NewClient(first.connectOpts...); err != nil {
		return
	}
	defer c.Client.Close()

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	self, _, _ := c.askSelf(ctx)
	if _, direct := s.sockets.Load(self.Client); !direct {
		self.Advertised = ""
	}
	s.advertised.Store(&self.Advertised)
}

// route returns the address to dial for a broker.
func (s *shortcut) route(addr string) string {
	if s == nil {
		return addr
	}
	if own := s.advertised.Load(); own != nil && *own == addr {
		return s.bootstrap
	}
	return addr
}
