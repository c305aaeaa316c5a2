package console

import (
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/logdirs"
	"github.com/sluicelog/sluice/cmd/sluice/ops/reassign"
)

const balanceURL = "/brokers/balance"

// balancePage shows the controller's next plan. It does not refresh, because a plan is costly.
func balancePage(r *request) (*page, error) {
	p := &page{Title: "Brokers", Tabs: brokerTabs(r)}
	v, err := reassign.Inspect(r.ctx, r.client)
	if err != nil {
		return p, err
	}

	plan := reassign.Next(v, logdirs.Sizes(r.ctx, r.client), reassign.ReadRates(r.ctx, v), nil)
	if v.Sluice && !v.Balances {
		p.add(notice{warn, "The balancer is disabled.", "Nothing moves until you run sluice cluster rebalance."})
	}

	if omitted := v.PlanOmission(); omitted != "" {
		p.add(notice{warn, "Some topics are hidden.", sentence(omitted)})
	}

	moves := newTable("Next reassignments", "Partition", "From", "To", "To copy", "Reason")
	for _, m := range firstPage(moves, plan.Moves) {
		copies := absent
		if m.CopyBytes >= 0 {
			copies = size(m.CopyBytes)
		}
		moves.add(long(m.Name().String()), text(idList(m.From)), text(idList(m.To)), number(copies), long(m.Why))
	}

	held := newTable("Why nothing else moves", "Reason")
	for _, reason := range firstPage(held, plan.Held) {
		held.add(long(sentence(reason)))
	}
	return p.add(trafficTable(v, &plan)).add(moves.unlessEmpty()...).add(held.unlessEmpty()...), nil
}

func trafficTable(v *cluster.View, plan *reassign.Plan) *table {
	t := newTable("Traffic", "Broker", "Serves now", "Serves after the plan", "Writes now", "Writes after the plan")
	t.Empty = empty{"The traffic is not available", "It needs a cluster of several brokers, and the Describe permission on it."}

	most := 1.0
	for _, b := range plan.Traffic {
		most = max(most, b.Served, b.ServedAfter, b.Written, b.WrittenAfter)
	}

	rate := func(n float64) cell { return gauge(size(int64(n))+"/s", int64(n), int64(most)) }
	for _, b := range plan.Traffic {
		id := int32(b.Broker)
		t.add(brokerCell(id).linkedIf(v.Broker(id).State == cluster.Up), rate(b.Served), rate(b.ServedAfter), rate(b.Written), rate(b.WrittenAfter))
	}
	return t
}
