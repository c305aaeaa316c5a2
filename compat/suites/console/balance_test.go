package console

import (
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
	"github.com/sluicelog/sluice/compat/rigs/site"
)

func TestBalanceInBubble(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := site.Start(t, 3, "sluice.balancer.enable=false")
		c.Healthy()
		c.Sluice("topic create t -p 3 -r 3")
		c.Sluice("partition move t/0 t/1 t/2 --to 1,2,3 --wait")

		s := newVisitor(t, "http://"+c.Brokers[1].HTTP())
		s.await("/brokers/balance", "The balancer is disabled", "Serves after the plan", "Broker 3", "broker 1 has 3 leaders of t")
		c.Sluice("cluster rebalance --wait")
		s.await("/brokers/balance", "Replicas, bytes and leaders are balanced")
	})
}
