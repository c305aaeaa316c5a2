package cluster

import (
	"fmt"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
)

// advice returns the actions for an unhealthy cluster. The tests in compat/suites/operations carry them out.
func (v *View) advice() []string {
	out := append(v.controllerAdvice(), v.brokerAdvice()...)
	for _, g := range v.groupBy(v.partitionAdvice) {
		out = append(out, fmt.Sprintf(g.key, wording.SomeOf(names(g.partitions))))
	}
	if len(out) == 0 {
		goal := "the replicas have caught up"
		if len(v.Where((*Partition).Leaderless)) > 0 {
			goal = "the partitions have leaders"
		}
		then := "if that takes more than a few seconds, check the broker logs"
		if len(v.rebuilding()) > 0 {
			then = `"sluice cluster status" shows the progress of their rebuild`
		}
		out = append(out, "all brokers are reachable: wait until "+goal+"; "+then)
	}
	out = append(out, v.throttleAdvice()...)
	atRisk := v.Where(func(p *Partition) bool {
		return !p.Leaderless() && v.classify(p) != "" && !v.needsRecovery(p) && len(p.state.CaughtUp) <= v.required(p)
	})
	if len(atRisk) > 0 {
		warning := "do not stop another broker until then"
		if v.Sluice && len(v.Where(func(p *Partition) bool { return v.needsRecovery(p) && len(v.awaited(p)) == 0 })) > 0 {
			warning = "stopping brokers for the recovery can interrupt other partitions"
		}
		out = append(out, fmt.Sprintf("%s: %s cannot tolerate another replica failure", warning, count(len(atRisk), "partition")))
	}
	return out
}

func (v *View) brokerAdvice() []string {
	var out []string
	var down, replaced []int32
	verb := "start or decommission"
	for _, b := range v.Brokers {
		switch {
		case b.State == Up && b.diskFull():
			out = append(out, fmt.Sprintf(health.FreeSpace+"; writes resume automatically", fmt.Sprint("broker ", b.ID)))
		case b.State == Up && len(v.Where(b.lacksFiles)) > 0:
			out = append(out, fmt.Sprintf("raise the open file limit (ulimit -n) of broker %d and restart it, or delete topics: "+
				"its replicas may use half of that limit", b.ID))
		case b.State == Up && len(v.Where(b.failed)) > 0:
			out = append(out, fmt.Sprintf("fix the error that /readyz?verbose shows on broker %d, and restart the broker "+
				"if its replicas stay offline", b.ID))
		case b.State == Up && len(v.Where(b.missesLeader)) > 0:
			out = append(out, fmt.Sprintf("check the network connection of broker %d to the other brokers, and restart it "+
				"if it still does not know the leaders", b.ID))
		case b.State == Up:
		case b.State == Fenced && b.Problem == "":
			out = append(out, fmt.Sprintf("check the log of broker %d and its network connection to the other brokers", b.ID))
		case len(v.Where(b.replaced)) > 0:
			replaced = append(replaced, b.ID)
			if len(v.Where(func(p *Partition) bool { return slices.Contains(v.awaited(p), b.ID) })) > 0 {
				verb = "start"
			}
		case b.State == Missing && v.Sluice:
			out = append(out, fmt.Sprintf("start broker %d with a listener of the name that this client uses on the other brokers", b.ID))
		case b.State == Unreachable:
			out = append(out, fmt.Sprintf("check that broker %d is running and that %s is reachable from this host", b.ID, b.Address))
		case len(v.Partitions) > 0 && v.Assigned != nil && v.Assigned[b.ID].Replicas == 0 && v.ReplicaCount(b.ID) == 0:
			out = append(out, fmt.Sprintf(`restart broker %d with its data directory, or if you have drained it for removal, `+
				`run "sluice cluster remove %[1]d"; it has no replicas`, b.ID))
		default:
			down = append(down, b.ID)
		}
	}
	if len(replaced) > 0 { // The metadata does not distinguish a lost broker from one that stopped during a rebuild.
		out = append(out, verb+" broker "+joinIDs(replaced)+`; a broker named in "sluice recover --lost" must `+
			"start with an empty data directory, or it could form a second cluster; any other broker keeps its directory")
	}
	if len(down) == 1 {
		out = append(out, fmt.Sprintf("restart broker %d with its data directory; it catches up automatically", down[0]))
	} else if len(down) > 1 {
		out = append(out, fmt.Sprintf("restart brokers %s with their data directories; they catch up automatically", joinIDs(down)))
	}
	hasMajority := 2*v.UpCount() > len(v.Brokers)
	if v.Sluice && len(down) > 0 && hasMajority {
		out = append(out, `if a broker's disk or machine is lost, see "Replace a dead broker" in "sluice docs operate/maintain"`)
	}
	if v.Controller < 0 && len(out) == 0 {
		out = append(out, "check the network connections between the brokers; the controller needs a majority of its voters")
	}
	if v.Sluice && !hasMajority && len(v.Where((*Partition).Leaderless)) > 0 {
		out = append(out, `if a majority of the brokers is permanently lost, see "Quorum loss" in "sluice docs operate/recover"`)
	}
	return out
}

// replaced reports whether the cluster has given up the broker's previous replica of a partition.
func (b *Broker) replaced(p *Partition) bool {
	return slices.Contains(p.state.Lost, b.ID) || slices.Contains(p.state.Rebuilding, b.ID)
}

// partitionAdvice returns a format with one verb for the names of partitions, or "".
func (v *View) partitionAdvice(p *Partition) string {
	switch corrupt := v.corruptReplicas(p); {
	case !v.Sluice:
	case len(v.awaited(p)) > 0:
		return "broker " + joinIDs(v.awaited(p)) + ` may have the only intact copy of %s: bring it online and check again; ` +
			`only if it is permanently lost, see "Quorum loss" in "sluice docs operate/recover"`
	case v.needsRecovery(p):
		return "too few replicas of %s are intact: stop broker " + joinIDs(slices.Sorted(slices.Values(p.Replicas))) +
			`, run "sluice recover DIR..." on the data directories (may lose data) and restart; see "sluice docs operate/recover"`
	case len(corrupt) > 0 && len(without(corrupt, p.state.Lost)) == 0:
		return "wait until the lost replicas of %s are rebuilt; if there is no progress, check the broker logs"
	case len(corrupt) > 0:
		return "wait until the corrupt replicas of %s are rebuilt; if there is no progress, check the broker logs"
	case len(without(p.Replicas, p.state.Lost)) == 0:
		return `all replicas of %s are lost: once their brokers have rejoined, run "sluice recover" on them; see "sluice docs operate/recover"`
	case v.awaitsSpace(p):
		return "start every replica of %s; if that does not help, enlarge the full disks, or delete records that are no longer needed"
	case p.Leaderless() && len(p.state.Eligible) == 1:
		return "only broker " + joinIDs(p.state.Eligible) + " has all records of %s; the other replica waits for it"
	case v.classify(p) == underMinISR && v.leaderIsStricter(p):
		return fmt.Sprintf("broker %d leads %%s with min.insync.replicas=%d, which is higher than on another broker; "+
			`if that is not intended, correct it with "sluice config set broker %[1]d"`, p.Leader, p.minISR)
	}
	return ""
}

// leaderIsStricter reports whether another broker would accept writes with the replicas that are in sync.
func (v *View) leaderIsStricter(p *Partition) bool {
	return p.inheritsMinISR && slices.ContainsFunc(v.Brokers, func(b Broker) bool { return b.minISR() > 0 && b.minISR() <= len(p.InSync) })
}

func (v *View) corruptReplicas(p *Partition) []int32 {
	return v.brokerIDs(func(b *Broker) bool { return b.corrupt(p) })
}

// awaited returns the brokers that are down and may hold the copy that "sluice recover" chose for a partition. The other
// replicas of such a partition appear corrupt until that copy leads.
func (v *View) awaited(p *Partition) []int32 {
	if !v.Sluice || !v.needsRecovery(p) {
		return nil
	}
	return v.brokerIDs(func(b *Broker) bool { return b.State != Up && slices.Contains(p.Replicas, b.ID) && !b.replaced(p) })
}

// needsRecovery reports whether a partition would stay offline even if all brokers were up.
func (v *View) needsRecovery(p *Partition) bool {
	corrupt := v.corruptReplicas(p)
	if len(corrupt) == 0 {
		return false
	}
	if p.state.Failover {
		return len(without(p.state.Eligible, corrupt)) == 0
	}
	// A replica that is still copying is a learner. One that is being rebuilt leaves the lost replica's seat in the quorum.
	voters := without(p.Replicas, without(p.adding, p.state.CaughtUp))
	intact := without(voters, slices.Concat(corrupt, p.state.Lost, without(p.state.Rebuilding, p.state.CaughtUp)))
	if !v.Sluice || p.recovering() {
		return len(intact) == 0
	}
	return 2*len(intact) <= len(voters)
}

// warnings lists what a single broker failure would stop. A single-node broker gets none, because that is obvious there.
func (v *View) warnings() []Symptom {
	var out []Symptom
	add := func(text string, partitions []*Partition) {
		out = append(out, Symptom{Kind: noFaultTolerance, Text: text, Brokers: []int32{}, Partitions: names(partitions)})
	}
	if len(v.Brokers) < 2 {
		return nil
	}
	if v.Sluice && len(v.Brokers) == 2 && len(v.Controllers) == 0 {
		add("with two brokers the controller has one voter and tolerates no failure of it; add a third broker", nil)
	}
	for _, g := range v.groupBy(v.fragility) {
		var topics []string
		for _, name := range names(g.partitions) {
			topics = append(topics, health.TopicOf(name))
		}
		topics = slices.Compact(topics)
		text := fmt.Sprintf("%s cannot tolerate a broker failure (%s): %s", count(len(topics), "topic"), wording.SomeOf(topics), g.key)
		if g.key == growing {
			text += fmt.Sprintf(" (%s to go)", count(len(g.partitions), "partition"))
		}
		add(text, g.partitions)
	}
	return out
}

const growing = "the balancer is raising the replication factor to 3, if every broker has space for a replica of all these topics"

// fragility returns why a partition needs all its replicas and how to change that, or "".
func (v *View) fragility(p *Partition) string {
	const grow = `run "sluice topic set-replicas TOPIC 3"`
	switch factor := len(p.Target()); {
	case factor > v.required(p):
		return ""
	case factor < 3 && p.state.Grows:
		return growing
	case factor == 1 || factor == 2 && p.internal:
		return fmt.Sprintf("the replication factor is %d; %s", factor, grow)
	case factor > 2:
		return fmt.Sprintf(`min.insync.replicas requires every replica; run "sluice topic alter TOPIC -c min.insync.replicas=%d"`, factor-1)
	case p.minISR > 2:
		return "min.insync.replicas exceeds the replication factor; " + grow + ` and "sluice topic alter TOPIC -c min.insync.replicas=2"`
	case p.minISR == 2 || len(p.state.Eligible) == 0:
		return "both replicas are required; " + grow
	}
	return "two-replica failover is off; " + grow + ` or "sluice topic alter TOPIC -c sluice.two.replica.failover=true"`
}

type partitionGroup struct {
	key        string
	partitions []*Partition
}

// groupBy groups the partitions that have a non-empty key, in order of first appearance.
func (v *View) groupBy(keyOf func(*Partition) string) []partitionGroup {
	var groups []partitionGroup
	for i := range v.Partitions {
		p := &v.Partitions[i]
		key := keyOf(p)
		if at := slices.IndexFunc(groups, func(g partitionGroup) bool { return g.key == key }); at >= 0 {
			groups[at].partitions = append(groups[at].partitions, p)
		} else if key != "" {
			groups = append(groups, partitionGroup{key, []*Partition{p}})
		}
	}
	return groups
}
