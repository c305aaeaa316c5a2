package node

import (
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func TestSharedAddresses(t *testing.T) {
	const dead = 3
	at := []meta.Endpoint{{Listener: "A", Host: "localhost", Port: 9092}}
	everywhere, loopback := config.Listener{Name: "A", Port: 9092}, config.Listener{Name: "A", Host: "127.0.0.1", Port: 9092}
	for name, c := range map[string]struct {
		other     meta.Node
		listeners []config.Listener
		want      health.Severity
	}{
		"running":                       {meta.Node{ID: 2, Endpoints: at}, []config.Listener{everywhere}, health.Error},
		"a forwarded port":              {meta.Node{ID: 2, Endpoints: at}, []config.Listener{everywhere, {Name: "B"}}, health.Warning},
		"forwarded from another number": {meta.Node{ID: 2, Endpoints: at}, []config.Listener{{Name: "A", Port: 9094}, {Name: "B"}}, health.Warning},
		"only on loopback":              {meta.Node{ID: 2, Endpoints: at}, []config.Listener{loopback}, health.Error},
		"extra on loopback":             {meta.Node{ID: 2, Endpoints: at}, []config.Listener{loopback, {Name: "B"}}, health.Warning},
		"down":                          {other: meta.Node{ID: dead, Endpoints: at}},
		"fenced":                        {other: meta.Node{ID: 2, Endpoints: at, Fenced: true}},
		"stopping":                      {other: meta.Node{ID: 2, Endpoints: at, Stopping: true}},
		"another port":                  {other: meta.Node{ID: 2, Endpoints: []meta.Endpoint{{Listener: "A", Host: "localhost", Port: 9094}}}},
	} {
		self := &meta.Node{ID: 1, Endpoints: at}
		var got health.Severity
		for _, p := range health.Merge(sharedBy(self, c.listeners, []*meta.Node{self, &c.other}, func(id kafkaproto.NodeID) bool { return id != dead })) {
			got = p.Severity
		}
		if got != c.want {
			t.Errorf("%s: severity %q, want %q", name, got, c.want)
		}
	}
}
