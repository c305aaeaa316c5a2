package site

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

// Site is a cluster, or a single broker, under test.
type Site struct {
	T       testing.TB
	Brokers []*cluster.Broker
	// Bootstrap, if set, is the comma-separated list that clients and commands use instead of the running brokers.
	Bootstrap string
	// ClientOpts apply to every client, before the options passed to Connect.
	ClientOpts []kgo.Opt
	// Timeout is the --timeout of commands that do not set one. Zero leaves the command's default.
	Timeout time.Duration
	// Binary, if set, runs the commands in place of this tree's binary. A broker of release 0.10 or older needs its own.
	Binary string

	login []string // the flags of As
}

// Of returns the site of brokers that the test created. More can be appended to Brokers.
func Of(t testing.TB, brokers ...*cluster.Broker) *Site {
	return &Site{T: t, Brokers: brokers, Timeout: time.Minute}
}

// New creates n brokers without starting them. With n = 1 it creates a single-node broker.
func New(t testing.TB, n int, o cluster.Options) *Site {
	t.Helper()
	if o.ReadyWithin == 0 {
		o.ReadyWithin = Patience
	}
	if n > 1 {
		return Of(t, cluster.NewSeveral(t, n, o)...)
	}
	return Of(t, cluster.New(t, o))
}

// Start starts n brokers with settings given as key=value, and waits until each is ready.
func Start(t testing.TB, n int, overrides ...string) *Site {
	t.Helper()
	s := New(t, n, cluster.Options{Overrides: overrides})
	s.Start()
	return s
}

// StartWithRegistry is Start for brokers that serve the schema registry.
func StartWithRegistry(t testing.TB, n int, overrides ...string) *Site {
	t.Helper()
	s := New(t, n, cluster.Options{Overrides: overrides, Registry: true})
	s.Start()
	return s
}

// RegistryURLs returns the URLs of the schema registry on the running brokers.
func (s *Site) RegistryURLs() (urls []string) {
	for _, b := range s.Brokers {
		if b.Running() {
			urls = append(urls, b.RegistryURL())
		}
	}
	return urls
}

// For returns the same cluster for use in a subtest.
func (s *Site) For(t testing.TB) *Site {
	sub := *s
	sub.T = t
	return &sub
}

// pick returns the numbered brokers, or all of them if there are no numbers.
func (s *Site) pick(numbers []int) (brokers []*cluster.Broker) {
	if len(numbers) == 0 {
		return s.Brokers
	}
	for _, n := range numbers {
		brokers = append(brokers, s.Brokers[n-1])
	}
	return brokers
}

// Start starts or restarts the numbered brokers together. Without numbers it starts all.
func (s *Site) Start(brokers ...int) {
	s.T.Helper()
	cluster.StartAll(s.T, s.pick(brokers))
}

// Stop stops the numbered brokers gracefully, one after another. Without numbers it stops all.
func (s *Site) Stop(brokers ...int) {
	s.T.Helper()
	for _, b := range s.pick(brokers) {
		s.Must(b.Stop())
	}
}

// Seeds returns Bootstrap, or else the addresses of the running brokers, or else those of all brokers.
func (s *Site) Seeds() []string {
	if s.Bootstrap != "" {
		return strings.Split(s.Bootstrap, ",")
	}
	var all, running []string
	for _, b := range s.Brokers {
		if all = append(all, b.Address()); b.Running() {
			running = append(running, b.Address())
		}
	}
	if running == nil {
		return all
	}
	return running
}

// Servers returns Seeds as the value of a command-line flag.
func (s *Site) Servers() string { return strings.Join(s.Seeds(), ",") }

// Connect returns a franz-go client that is closed when the test ends.
func (s *Site) Connect(opts ...kgo.Opt) *kgo.Client {
	s.T.Helper()
	base := []kgo.Opt{kgo.SeedBrokers(s.Seeds()...), kgo.MetadataMinAge(50 * time.Millisecond)}
	c, err := process.NewClient(slices.Concat(base, s.ClientOpts, opts)...)
	s.Must(err)
	s.T.Cleanup(c.Close)
	return c
}

// Leader waits until partition 0 of a topic has a leader, and returns it.
func (s *Site) Leader(topic string) (leader *cluster.Broker) {
	s.T.Helper()
	admin := kadm.NewClient(s.Connect())
	defer admin.Close()
	s.Eventually(func() error {
		all, err := admin.ListTopics(s.T.Context(), topic)
		if id := all[topic].Partitions[0].Leader; id > 0 {
			leader = s.Brokers[id-1]
		} else if err == nil {
			err = fmt.Errorf("%s has no leader", topic)
		}
		return err
	})
	return leader
}

// Metadata requests the current brokers and controller. The methods of kadm are no substitute in a polling loop,
// because they return the client's cached list.
func Metadata(ctx context.Context, c *kgo.Client) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	return req.RequestWith(ctx, c)
}

// Healthy waits until all brokers are up and all replicas are in sync.
func (s *Site) Healthy() {
	s.T.Helper()
	s.Sluice(fmt.Sprint("cluster wait --healthy --nodes ", len(s.Brokers)))
}

// Logs waits until a broker has logged a text.
func (s *Site) Logs(broker int, text string) {
	s.T.Helper()
	AwaitOutput(s.T, s.Brokers[broker-1], text)
}
