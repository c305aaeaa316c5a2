package sluicetest

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/ports"
)

// timeout bounds a start or a stop.
const timeout = time.Minute

// Cluster is a set of brokers that belongs to one test.
type Cluster struct {
	t       testing.TB
	brokers []*broker
}

// New starts a cluster and returns when every broker accepts clients.
func New(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	o := options{nodes: 1, settings: map[string]string{}, topics: map[string]int32{}}
	for _, opt := range opts {
		opt(&o)
	}
	if o.nodes < 1 {
		t.Fatalf("sluicetest: Nodes(%d): a cluster needs at least one broker", o.nodes)
	}
	c := &Cluster{t: t}
	c.configure(o)
	t.Cleanup(c.close)
	c.start(c.brokers)
	if len(o.topics) > 0 {
		c.createTopics(o.topics)
	}
	return c
}

func (c *Cluster) configure(o options) {
	c.t.Helper()
	freeAddress := func() string { return fmt.Sprint("127.0.0.1:", ports.Free(c.t, 1)[0]) }
	peers := make([]string, o.nodes)
	for i := range peers {
		peers[i] = freeAddress()
	}
	defaults := config.Layer{Name: "sluicetest", Defaults: true, Values: map[string]string{
		"group.initial.rebalance.delay.ms": "0", "default.replication.factor": strconv.Itoa(min(3, o.nodes)),
	}}
	for i, peer := range peers {
		b := &broker{id: i + 1, address: freeAddress(), http: freeAddress(), registry: freeAddress(), dir: c.t.TempDir(), wrap: o.wrapFS}
		own := map[string]string{"node.id": strconv.Itoa(b.id), "listeners": "PLAINTEXT://" + b.address, "sluice.http.listeners": b.http}
		if o.nodes > 1 {
			own["sluice.peer.listener"], own["sluice.seeds"] = peer, strings.Join(peers, ",")
		}
		for key := range own {
			if _, set := o.settings[key]; set {
				c.t.Fatalf("sluicetest: %s cannot be set, because the cluster chooses it", key)
			}
		}
		registry := config.Layer{Name: "sluicetest", Defaults: true, Values: map[string]string{
			config.RegistryListenersKey: b.registry, config.RegistryFallbackKey: "true",
		}}
		static, warnings, err := config.NewStatic(defaults, registry, config.Layer{Name: "sluicetest.Setting", Values: o.settings},
			config.Layer{Name: "sluicetest", Values: own})
		c.check("configure the brokers", err)
		for _, w := range warnings {
			c.t.Logf("sluicetest: broker %d: %s", b.id, w.Text)
		}
		b.static = static
		c.brokers = append(c.brokers, b)
	}
}

// Bootstrap returns the host:port of every broker, in the order of node IDs.
func (c *Cluster) Bootstrap() []string {
	addresses := make([]string, len(c.brokers))
	for i, b := range c.brokers {
		addresses[i] = b.address
	}
	return addresses
}

// URL returns the base URL of a broker's console, HTTP API and metrics, without a trailing slash.
func (c *Cluster) URL(id int) string {
	c.t.Helper()
	return "http://" + c.broker(id).http
}

// RegistryURL returns the URL of a broker's schema registry. Every broker serves the same schemas.
func (c *Cluster) RegistryURL(id int) string {
	c.t.Helper()
	b := c.broker(id)
	if b.node != nil && len(b.node.RegistryURLs()) > 0 {
		return b.node.RegistryURLs()[0]
	}
	return "http://" + b.registry
}

// Client returns a franz-go client of the cluster, which is closed when the test ends.
func (c *Cluster) Client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	defaults := []kgo.Opt{kgo.SeedBrokers(c.Bootstrap()...), kgo.MetadataMinAge(100 * time.Millisecond)}
	client, err := kgo.NewClient(append(defaults, opts...)...)
	c.check("create a client", err)
	c.t.Cleanup(client.Close)
	return client
}

// Kill stops a broker as kill -9 would: its connections close, it transfers no leadership, and its next start runs
// crash recovery. It does nothing if the broker is down.
func (c *Cluster) Kill(id int) {
	c.t.Helper()
	c.broker(id).kill()
}

// Restart starts brokers again and returns when they accept clients. It stops a running broker gracefully first.
// A broker needs a quorum to start, so name all the brokers that the quorum needs in one call.
func (c *Cluster) Restart(id int, more ...int) {
	c.t.Helper()
	var brokers []*broker
	for _, id := range append([]int{id}, more...) {
		b := c.broker(id)
		c.check(fmt.Sprint("stop broker ", id), b.stop())
		brokers = append(brokers, b)
	}
	c.start(brokers)
}

func (c *Cluster) start(brokers []*broker) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	errs := make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() {
			if err := b.start(ctx, c.t); err != nil {
				errs[i] = fmt.Errorf("broker %d: %w", b.id, err)
				cancel()
			}
		})
	}
	wg.Wait()
	c.check("start", errors.Join(errs...))
}

func (c *Cluster) close() {
	for _, b := range c.brokers {
		if c.t.Failed() {
			c.t.Logf("sluicetest: log of broker %d:\n%s", b.id, b.log.String())
		}
	}
	for _, b := range c.brokers {
		b.kill()
	}
}

func (c *Cluster) broker(id int) *broker {
	c.t.Helper()
	if id < 1 || id > len(c.brokers) {
		c.t.Fatalf("sluicetest: there is no broker %d; the node IDs are 1 to %d", id, len(c.brokers))
	}
	return c.brokers[id-1]
}

func (c *Cluster) check(action string, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("sluicetest: failed to %s: %v", action, err)
	}
}
