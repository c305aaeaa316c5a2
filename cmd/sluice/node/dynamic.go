package node

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

const (
	acceptRateKey = "max.connection.creation.rate"
	// maxListenerNames bounds the names that one process uses, because the metrics of a removed listener remain.
	maxListenerNames = 100
)

var listenerName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Z0-9_-]{1,64}$`) })

// applySettings passes the dynamic broker settings to the listeners.
func (n *Node) applySettings() {
	n.applyConnLimits()
	n.listeners.apply()
	n.ignored.changed()
}

// hasDynamicTLS reports whether the listeners are a dynamic setting, and any listener then uses TLS.
func (n *Node) hasDynamicTLS() bool {
	return usesDynamicTLS(n.o.Static, n.config.Layers().BrokerOverrides())
}

func usesDynamicTLS(static *config.Static, dynamic map[string]string) bool {
	_, set := dynamic["listeners"]
	return set && static.With("dynamic", dynamic).UsesTLS()
}

// StartSettings returns the static settings, overridden by the dynamic ones with which the listeners were opened.
func (n *Node) StartSettings() *config.Static { return n.listeners.atStart }

// clientListeners keeps the Kafka listeners, their logins and their limits in line with the dynamic settings.
type clientListeners struct {
	config    *config.Resolver
	authn     *authn.Service
	keys      *keyring
	log       *slog.Logger
	network   network.Network
	clustered func() bool
	atStart   *config.Static
	shared    sharedPort
	reloaded  func() // is called when the logins may have changed

	mu     sync.Mutex
	server *server.Server // nil until start
	open   map[string]config.Listener
	used   map[string]bool // the names of all listeners that were opened
	retry  listenerRetry
}

func newClientListeners(n *Node) *clientListeners {
	return &clientListeners{
		config: n.config, authn: n.authn, keys: n.keys, log: n.o.Logger, clustered: func() bool { return n.cluster != nil },
		network: n.o.Machine.Network, open: map[string]config.Listener{}, used: map[string]bool{},
	}
}

// start opens the listeners. Only a listener of the configuration file can fail the start, because correcting a dynamic
// setting needs a running broker.
func (c *clientListeners) start(s *server.Server, shared sharedPort) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.server, c.shared = s, shared
	if err := c.reconcile(); err != nil {
		return err
	}
	c.openControllers()
	return nil
}

func (c *clientListeners) apply() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.server == nil {
		return
	}
	if err := c.reconcile(); err != nil {
		c.logUnopened(err)
	}
}

// wanted returns the listeners that should be open and the dynamic settings that apply to their logins.
func (c *clientListeners) wanted(layers *config.Layers) ([]config.Listener, map[string]string) {
	dynamic := maps.Clone(layers.BrokerOverrides())
	listeners, warnings, err := c.config.Static().ListenersWith(dynamic, c.clustered())
	if err != nil {
		c.log.Error("the dynamic listener settings do not fit the configuration file; the file's listeners, HTTP login and "+
			"peer authentication apply until they are corrected", "error", err)
		maps.DeleteFunc(dynamic, func(name, _ string) bool { return authn.DefinesListeners(name) })
		return c.config.Broker().Listeners, dynamic
	}
	for _, w := range warnings {
		c.log.Warn(w.Text)
	}
	return listeners, dynamic
}

// reconcile closes listeners, reloads the logins and then opens listeners, so that none is open without its login settings.
func (c *clientListeners) reconcile() error {
	layers := c.config.Layers()
	wanted, dynamic := c.wanted(layers)
	if c.atStart == nil {
		c.atStart = c.config.Static().With("dynamic", dynamic)
	}
	for name, l := range c.open {
		if !slices.Contains(wanted, l) {
			c.server.RemoveListener(name)
			c.keys.remove(name)
			delete(c.open, name)
			c.log.Info("closed a listener", "listener", name, "addr", l.Addr())
		}
	}
	loginErr := c.authn.Reload(dynamic)
	if loginErr != nil {
		c.log.Error("failed to apply the dynamic SASL settings; the previous settings stay in force until they are corrected",
			"error", loginErr)
	}
	if c.reloaded != nil {
		c.reloaded()
	}
	c.server.SetAcceptRate(int(layers.BrokerNumber(acceptRateKey)))
	c.retry.reset()
	var errs []error
	for _, l := range wanted {
		if slices.Contains(c.config.Broker().Listeners, l) {
			errs = append(errs, c.openOrRetry(l, layers))
		}
	}
	for _, l := range wanted {
		if loginErr == nil && !slices.Contains(c.config.Broker().Listeners, l) {
			if err := c.openOrRetry(l, layers); err != nil {
				c.logUnopened(err)
			}
		}
	}
	return errors.Join(errs...)
}

// ensureOpen opens a listener or updates its limits.
func (c *clientListeners) ensureOpen(l config.Listener, layers *config.Layers) error {
	maxOpen, perSecond := layers.ListenerLimit(l.Name, "max.connections"), layers.ListenerLimit(l.Name, acceptRateKey)
	if c.open[l.Name] == l {
		c.server.SetListenerLimits(l.Name, maxOpen, perSecond)
		return nil
	}
	listener := server.Listener{Name: l.Name, Protocol: l.Protocol, Addr: l.Addr()}
	if l.UsesTLS() {
		var err error
		if listener.TLS, err = c.keys.openClient(l.Name); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	if err := c.addListener(listener, maxOpen, perSecond); err != nil {
		c.keys.remove(l.Name)
		return err
	}
	c.open[l.Name], c.used[l.Name] = l, true
	if !slices.Contains(c.config.Broker().Listeners, l) {
		c.log.Info("opened a dynamic listener", "listener", l.Name, "protocol", l.Protocol, "addr", l.Addr())
	}
	return nil
}

// validate checks proposed dynamic listener, TLS and SASL settings. set names the keys that the request sets.
func (c *clientListeners) validate(dynamic map[string]string, set []string) error {
	for name, value := range dynamic {
		if authn.DefinesListeners(name) && strings.Count(value, ",") >= maxListenerNames {
			return fmt.Errorf("%s has more than %d entries", name, maxListenerNames)
		}
	}
	static := c.config.Static()
	listeners, _, err := static.ListenersWith(dynamic, c.clustered())
	if err != nil {
		return err
	}
	if err := authn.CheckUpdate(static.With("dynamic", dynamic), set); err != nil {
		return err
	}
	prefixed := slices.DeleteFunc(set, func(name string) bool { return authn.IsDynamic(name) || strings.HasPrefix(name, "ssl.") })
	if err := c.keys.validate(dynamic, prefixed, listeners); err != nil {
		return err
	}
	return explainBindError(c.checkNew(listeners), c.config, listeners)
}

// checkNew checks the names of the listeners that are not open yet, and that their addresses can be bound together.
func (c *clientListeners) checkNew(listeners []config.Listener) error {
	c.mu.Lock()
	open, used := maps.Clone(c.open), maps.Clone(c.used)
	c.mu.Unlock()
	for _, l := range listeners {
		switch current, exists := open[l.Name]; {
		case current == l:
			continue
		case exists && current.Protocol != l.Protocol:
			return fmt.Errorf("the security protocol cannot be updated for existing listener %s; remove the listener first", l.Name)
		case used[l.Name]:
		case !listenerName().MatchString(l.Name) || l.Name == "HTTP" || l.Name == "HTTPS":
			return fmt.Errorf("listener name %.80q must have 1 to 64 letters, digits, '_' or '-', and must not be HTTP or HTTPS", l.Name)
		case len(used) >= maxListenerNames:
			return fmt.Errorf("the broker has used %d listener names since it started; reuse a name or restart it", len(used))
		}
		used[l.Name] = true
		probe, err := network.Listen(c.network, net.ListenConfig{}, l.Addr())
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		defer func() { _ = probe.Close() }()
	}
	return nil
}
