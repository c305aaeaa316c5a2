package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// StatusReport lists the brokers and counts the partitions.
type StatusReport struct {
	ID         string          `json:"id"`
	Controller int32           `json:"controller"` // -1: none is known
	Brokers    []BrokerStatus  `json:"brokers"`
	Partitions PartitionCounts `json:"partitions"`
	// Controllers are the dedicated controllers.
	Controllers []ControllerStatus `json:"controllers,omitempty"`
	// Notes name the checks that were skipped for lack of a permission.
	Notes []string `json:"notes,omitempty"`
	// Reassignments are set only by Status.
	Reassignments []MoveProgress `json:"reassignments,omitempty"`
	// Rebuilds are set only by Status.
	Rebuilds []RebuildProgress `json:"rebuilds,omitempty"`
}

// BrokerStatus is a broker in a StatusReport.
type BrokerStatus struct {
	ID         int32  `json:"id"`
	Address    string `json:"address"`
	Rack       string `json:"rack"`
	State      string `json:"state"` // up, fenced, unreachable or missing
	Draining   bool   `json:"draining"`
	Controller bool   `json:"controller"`
	Leads      int    `json:"leads"`    // partitions
	Replicas   int    `json:"replicas"` // of partitions, in sync or not
	InSync     int    `json:"in_sync"`

	silent  bool // it did not respond
	drained bool // it is marked for a drain, and known to have no replicas
}

// DrainState returns "drained", "draining" while replicas may be left, or "".
func (b BrokerStatus) DrainState() string {
	switch {
	case b.drained:
		return "drained"
	case b.Draining:
		return "draining"
	}
	return ""
}

// Condition is State in the words of health: a fenced broker that does not respond is down.
func (b BrokerStatus) Condition() string {
	if b.State == Fenced && b.silent {
		return Down
	}
	return b.State
}

// PartitionCounts counts partitions; the names are those of kafka-topics.sh.
type PartitionCounts struct {
	All             int `json:"all"`
	Internal        int `json:"internal"`
	Moving          int `json:"moving"` // replicas are added or removed
	Leaderless      int `json:"leaderless"`
	UnderReplicated int `json:"under_replicated"`
	UnderMinISR     int `json:"under_min_isr"`
	AtMinISR        int `json:"at_min_isr"`
}

// Status inspects a cluster and counts its replicas.
func Status(ctx context.Context, c *ops.Client) (StatusReport, error) {
	v, err := Inspect(ctx, c)
	if err != nil {
		return StatusReport{}, err
	}
	status := v.status()
	status.Reassignments = v.Moves(ctx, c)
	status.Rebuilds = v.Rebuilds(ctx, c)
	return status, nil
}

// StatusWithoutMoves is Status without the requests for the progress of reassignments.
func StatusWithoutMoves(ctx context.Context, c *ops.Client) (StatusReport, error) {
	v, err := Inspect(ctx, c)
	if err != nil {
		return StatusReport{}, err
	}
	return v.status(), nil
}

func (v *View) status() StatusReport {
	p := StatusReport{ID: v.ID, Controller: v.Controller, Brokers: []BrokerStatus{}, Partitions: v.counts(), Notes: v.notes(),
		Controllers: v.Controllers}
	for _, b := range v.Brokers {
		row := BrokerStatus{ID: b.ID, Address: b.Address, Rack: b.Rack, State: b.State, Draining: b.Draining,
			Controller: b.ID == v.Controller, silent: b.Problem != ""}
		row.Replicas = v.ReplicaCount(b.ID)
		empty := v.Assigned != nil && v.Assigned[b.ID].Replicas == 0 && row.Replicas == 0
		row.drained = (b.Draining && empty) || slices.Contains(v.retired, b.ID)
		row.Leads = len(v.Where(func(p *Partition) bool { return p.Leader == b.ID }))
		row.InSync = len(v.Where(func(p *Partition) bool { return slices.Contains(p.InSync, b.ID) }))
		p.Brokers = append(p.Brokers, row)
	}
	return p
}

// hiddenReplicas counts the replicas of topics that the user may not describe. It is 0 without Describe on the cluster.
func (v *View) hiddenReplicas() (n int) {
	for _, c := range v.Assigned {
		n += c.Hidden
	}
	return n
}

// PlanOmission says what a plan and its loads leave out for this user, or returns "".
func (v *View) PlanOmission() string {
	n := v.hiddenReplicas()
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("the plan omits %s of topics that you may not describe, with their bytes and traffic", count(n, "replica"))
}

func (v *View) notes() (notes []string) {
	if n := v.hiddenReplicas(); n > 0 {
		notes = append(notes, fmt.Sprintf("topics are not checked or counted without the Describe permission on them; such topics have %s",
			count(n, "replica")))
	}
	if n := len(v.DeniedTopics); n > 0 {
		notes = append(notes, fmt.Sprintf("acked retention and min.insync.replicas are not checked without the DescribeConfigs permission on %s: %s",
			count(n, "topic"), wording.SomeOf(v.DeniedTopics)))
	}
	if slices.ContainsFunc(v.Brokers, func(b Broker) bool { return b.denied }) {
		notes = append(notes, "low disk space, draining and suspended retention are not checked without the DescribeConfigs permission on the cluster, "+
			"nor is a broker's own min.insync.replicas")
	}
	return notes
}

func (v *View) counts() PartitionCounts {
	return PartitionCounts{
		All:             len(v.Partitions),
		Internal:        len(v.Where(func(p *Partition) bool { return p.internal })),
		Moving:          len(v.Where((*Partition).Moving)),
		Leaderless:      len(v.Where((*Partition).Leaderless)),
		UnderReplicated: len(v.Where((*Partition).underReplicated)),
		UnderMinISR:     len(v.Where((*Partition).underMinISR)),
		AtMinISR:        len(v.Where((*Partition).atMinISR)),
	}
}

// String returns the total and the counts of problems.
func (n PartitionCounts) String() string {
	var parts []string
	for _, c := range []struct {
		n    int
		what string
	}{
		{n.Leaderless, "without a leader"}, {n.UnderMinISR, "below min.insync.replicas"},
		{n.UnderReplicated, "under-replicated"}, {n.Moving, "being reassigned"},
	} {
		if c.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", c.n, c.what))
		}
	}
	switch {
	case n.All == 0:
		return "no partitions yet"
	case len(parts) == 0:
		return n.number() + ", all replicas in sync"
	}
	return n.number() + ": " + strings.Join(parts, ", ")
}

// number returns the total and the count of internal partitions.
func (n PartitionCounts) number() string {
	all := count(n.All, "partition")
	if n.Internal > 0 {
		all += fmt.Sprintf(" (%d internal)", n.Internal)
	}
	return all
}
