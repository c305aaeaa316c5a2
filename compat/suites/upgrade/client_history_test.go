package upgrade

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

// lastWithoutClientHistory is n of the last release 0.n that records no clients.
const lastWithoutClientHistory = 12

// A rollback ignores the file of the client history, and the next upgrade counts its time as a gap.
func TestClientHistoryThroughARollback(t *testing.T) {
	t.Parallel()
	previous, current := release(t, lastWithoutClientHistory), cluster.Binary(t)
	s := site.New(t, 3, cluster.Options{Binary: previous})
	cluster.StartAll(t, s.Brokers)
	restart := func(b *cluster.Broker, binary string) {
		b.SetBinary(binary)
		b.Restart()
		s.Healthy()
	}

	s.Healthy()
	s.Sluice("topic create -p 3 orders")
	for _, b := range s.Brokers {
		restart(b, current)
	}
	s.Produce("orders", 0, 30)

	restart(s.Brokers[2], previous)
	s.Expect(6, "broker 3 keeps no client history", "topic clients orders")
	restart(s.Brokers[2], current)
	s.Expect(0, `(?s)Write +Topic:orders.*broker 3 may have missed clients[^\n]*: it was down or did not record`, "topic clients orders")
}
