package cli

import (
	"strings"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/controller/config"
)

func TestDevRegistryListener(t *testing.T) {
	for _, c := range []struct {
		flags           devFlags
		listeners, want string
	}{
		{devFlags{}, "", ":8081"},
		{devFlags{}, "PLAINTEXT://[::1]:9092", "[::1]:8081"},
		{devFlags{}, "CONTROLLER://:9093, PLAINTEXT://localhost:9092", "localhost:8081"},
		{devFlags{}, "A://0.0.0.0:9093,B://192.0.2.1:9092,C://:9094", "192.0.2.1:8081"},
		{devFlags{}, "PLAINTEXT://127.0.0.1:8081", "127.0.0.1:0"},
		{devFlags{port: 8081, portSet: true}, "", ":0"},
		{devFlags{portSet: true}, "", ":0"},
	} {
		if got := c.flags.registry([]config.Layer{{Values: map[string]string{"listeners": c.listeners}}}); got[config.RegistryListenersKey] != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestLocalRegistryListener(t *testing.T) {
	for first, want := range map[int]string{9092: "127.0.0.1:8081", 8080: "127.0.0.1:0", 7880: "127.0.0.1:0"} {
		l := &local{state: localState{Brokers: []localBroker{{Broker: 1, Port: first}}}}
		if got := l.registryListener(&l.state.Brokers[0]); got != want {
			t.Errorf("first port %d: got %s", first, got)
		}
	}
}

func TestLocalShowsRegistry(t *testing.T) {
	t.Parallel()
	f := group(t, 1)
	f.settled("showing the registry", func(cluster.StatusReport) bool {
		return strings.HasPrefix(f.localPage().Brokers[0].Registry, "http://127.0.0.1:")
	})
}
