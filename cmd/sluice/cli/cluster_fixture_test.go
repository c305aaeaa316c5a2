package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/isolate"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
)

// clusterFixture has the brokers of "sluice local up", for tests of other commands. On virtual time they run in this
// process, with the same command lines.
type clusterFixture struct {
	*fixture
	layout  local
	brokers map[int]*virtualBroker // the latest run of each; nil on real time
}

type virtualBroker struct {
	host      *memnet.Host
	terminate context.CancelFunc
	ended     chan struct{}
	log       buffer
}

func startCluster(t *testing.T, n int, overrides ...string) *clusterFixture {
	t.Helper()
	c := &clusterFixture{}
	if !isolate.Virtual() {
		var flags []string
		for _, o := range overrides {
			flags = append(flags, "--override", o)
		}
		c.fixture = group(t, n, flags...)
		c.layout.dir = filepath.Dir(c.localPage().Brokers[0].Data)
		return c
	}
	c.fixture, c.brokers = offline(t), map[int]*virtualBroker{}
	c.layout = local{dir: c.dir, state: localState{Founders: n, Overrides: overrides}}
	if err := c.layout.state.add(19092, n); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for id := range c.brokers {
			c.killBroker(id)
		}
		for _, b := range c.brokers {
			<-b.ended
		}
	})
	for i := range n {
		c.launch(i + 1)
	}
	for i := range n {
		c.awaitReady(i + 1)
		c.names = append(c.names, [2]string{fmt.Sprint("$", i+1), c.layout.bootstrap()[i]})
	}
	c.env = append(c.env, "SLUICE_BOOTSTRAP_SERVER="+strings.Join(c.layout.bootstrap(), ","))
	c.ok("", "cluster", "wait", "--nodes", fmt.Sprint(n))
	return c
}

func (c *clusterFixture) dataOf(id int) string { return c.layout.data(&localBroker{Broker: id}) }

// logOf returns the log of a broker, including its latest run.
func (c *clusterFixture) logOf(id int) string {
	if c.brokers != nil {
		return c.brokers[id].log.String()
	}
	text, err := os.ReadFile(c.layout.log(&localBroker{Broker: id}))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

func (c *clusterFixture) launch(id int) {
	ctx, cancel := context.WithCancel(context.Background())
	b := &virtualBroker{host: virtualNet.Host(fmt.Sprint(id)), terminate: cancel, ended: make(chan struct{})}
	c.brokers[id] = b
	s, args, environ := testSurroundings, c.layout.arguments(&c.layout.state.Brokers[id-1]), c.env
	s.Network = b.host
	go func() {
		defer close(b.ended)
		s.Run(ctx, args, environ, strings.NewReader(""), io.Discard, &b.log)
	}()
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("broker %d:\n%s", id, b.log.String())
		}
	})
}

func (c *clusterFixture) awaitReady(id int) {
	c.t.Helper()
	for end := time.Now().Add(localBound); !strings.Contains(c.brokers[id].log.String(), `"msg":"ready"`); time.Sleep(lookAgain) {
		if time.Now().After(end) {
			c.t.Fatalf("broker %d is not ready after %v", id, localBound)
		}
	}
}

func (c *clusterFixture) startBroker(id int) {
	c.t.Helper()
	if c.brokers == nil {
		c.ok("", "local", "start", fmt.Sprint(id))
		return
	}
	c.launch(id)
	c.awaitReady(id)
}

// stopBroker returns once the broker has released its data directory.
func (c *clusterFixture) stopBroker(id int) {
	c.t.Helper()
	if c.brokers == nil {
		c.ok("", "local", "stop", fmt.Sprint(id))
		return
	}
	c.brokers[id].terminate()
	<-c.brokers[id].ended
}

// killBroker looks like a crash to peers and clients. The broker may use its data directory until stopBroker returns.
func (c *clusterFixture) killBroker(id int) {
	c.t.Helper()
	if c.brokers == nil {
		c.ok("", "local", "kill", fmt.Sprint(id))
		return
	}
	c.brokers[id].host.Kill()
	c.brokers[id].terminate()
}
