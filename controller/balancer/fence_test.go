package balancer

import (
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
)

// TestStoppingBrokerStaysFenced covers a broker that fenced itself and still sends heartbeats.
func TestStoppingBrokerStaysFenced(t *testing.T) {
	w := newWorld(t, 3)
	w.do(meta.ChangeBroker{ID: 2, Change: meta.StopBroker})
	w.do(meta.ChangeBroker{ID: 2, Change: meta.FenceBroker})
	w.run(5)
	if !w.image.Node(2).Fenced {
		t.Error("the broker was unfenced before it registered again")
	}
}
