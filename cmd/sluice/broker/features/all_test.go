package features_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicelog/sluice/cmd/sluice/broker/features"
	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/cli"
	"github.com/sluicelog/sluice/cmd/sluice/node"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// census is a whole feature. Its loop asks every broker for a number, and it reports the sum.
var census = host.Feature{
	Name:    "the census",
	Metrics: []host.Family{{Name: "sluice_census_sum", Help: "Sum of the brokers' numbers."}},
	Start: func(env *host.Env) host.Part {
		methodCensus.Handle(env.Peers, func(_ context.Context, _ kafkaproto.NodeID, factor int64) (int64, error) {
			return factor * int64(env.Peers.Self()), nil
		})
		c := &counter{env: env}
		wake := env.Tasks.Loop(c.count)
		wake(0)
		env.Tasks.Go(func(ctx context.Context) { <-ctx.Done() }) // leaks unless the broker closes the tasks
		return c
	},
}

var methodCensus = host.Method[int64, int64]{ID: 0x7ff, Request: host.JSON[int64](), Response: host.JSON[int64](), Timeout: time.Minute}

type counter struct {
	host.Quiet
	env *host.Env
	sum atomic.Int64
}

func (c *counter) count(ctx context.Context) time.Duration {
	sum := int64(0)
	for _, r := range methodCensus.CallAll(ctx, c.env.Peers, []kafkaproto.NodeID{1, 2, 3}, 10) {
		sum += r.Value
	}
	c.sum.Store(sum)
	return 50 * time.Millisecond
}

func (c *counter) Collect(sink host.Sink) { sink("sluice_census_sum", float64(c.sum.Load())) }

func (c *counter) Problems() []health.Problem {
	return []health.Problem{{Kind: "census", Severity: health.Error, Text: fmt.Sprint("the sum is ", c.sum.Load()), Remedy: "count again"}}
}

// TestOneRowIsAllThatAFeatureNeeds adds census to the table and changes nothing else.
func TestOneRowIsAllThatAFeatureNeeds(t *testing.T) {
	before := features.All
	features.All = append(features.All, census)
	t.Cleanup(func() {
		features.All = before
		goleak.VerifyNone(t)
	})
	nodes := startThree(t)
	for _, n := range nodes {
		await(t, "sluice_census_sum 60\n", func() string { return get(n, "/metrics") })
		await(t, "the sum is 60", func() string { return get(n, "/readyz?verbose") })
	}
	await(t, "the sum is 60", func() string {
		var out strings.Builder
		args := []string{"cluster", "health", "-b", nodes[0].Addrs()["PLAINTEXT"].String()}
		if status := cli.Main(args, nil, strings.NewReader(""), &out, &out); status != 1 {
			return fmt.Sprint("exit status ", status)
		}
		return out.String()
	})
}

func startThree(t *testing.T) []*node.Node {
	var seeds []string
	for _, port := range ports.Free(t, 3) {
		seeds = append(seeds, fmt.Sprint("127.0.0.1:", port))
	}
	nodes, dirs := make([]*node.Node, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	task.Parallel(t.Context(), len(nodes), func(i int) {
		static, _, err := config.NewStatic(config.Layer{Name: "test", Values: map[string]string{
			"node.id": fmt.Sprint(i + 1), "listeners": "PLAINTEXT://127.0.0.1:0", "sluice.http.listeners": "127.0.0.1:0",
			"sluice.peer.listener": seeds[i], "sluice.seeds": strings.Join(seeds, ","),
		}})
		if err == nil {
			nodes[i], err = node.Start(t.Context(), node.Options{Static: static, Dir: dirs[i], Logger: slog.New(slog.DiscardHandler)})
		}
		if err != nil {
			t.Errorf("start broker %d: %v", i+1, err)
		}
	})
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		task.Parallel(context.Background(), len(nodes), func(i int) {
			if nodes[i] == nil {
				return
			}
			if err := nodes[i].Stop(context.Background()); err != nil {
				t.Errorf("stop broker %d: %v", i+1, err)
			}
		})
	})
	if t.Failed() {
		t.FailNow()
	}
	return nodes
}

func get(n *node.Node, path string) string {
	resp, err := http.Get("http://" + n.HTTPAddrs()[0].String() + path)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

func await(t *testing.T, want string, read func() string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		got := read()
		if strings.Contains(got, want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("no %q in:\n%s", want, got)
		}
	}
}
