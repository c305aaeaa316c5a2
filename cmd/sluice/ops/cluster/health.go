package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/wording"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groupadmin"
	"github.com/sluicelog/sluice/cmd/sluice/ops/groups"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// HealthReport lists a cluster's problems, their impact and the recommended actions.
type HealthReport struct {
	Healthy  bool      `json:"healthy"`
	Degraded []Symptom `json:"degraded"`
	Works    []string  `json:"works"`
	Todo     []string  `json:"todo"`
	// Warnings are risks that do not make the cluster unhealthy.
	Warnings []Symptom `json:"warnings,omitempty"`
	// Open lists the listeners that take anonymous or unencrypted clients. They are neither problems nor warnings.
	Open []OpenListener `json:"open_listeners,omitempty"`
	// Notes name the checks that were skipped for lack of a permission.
	Notes []string `json:"notes,omitempty"`
	// Summary counts the brokers and partitions.
	Summary string `json:"-"`

	claims workClaims
}

// workClaims is what the first line of HealthReport.Works says of at least one partition.
type workClaims struct{ reads, writes bool }

// Symptom is one problem or risk.
type Symptom struct {
	// Kind is one of those in docs/reference/health.md.
	Kind string `json:"kind"`
	Text string `json:"text"`
	// Remedy is empty if the actions of Todo depend on several symptoms, or if Text has it.
	Remedy string `json:"remedy,omitempty"`
	// Brokers are those that are down, whose replicas have not caught up, or that report the problem.
	Brokers    []int32  `json:"brokers"`
	Partitions []string `json:"partitions"`
	// Topics are affected as a whole.
	Topics []string `json:"topics,omitempty"`
	// Group is the group that is stuck or blocks acked retention.
	Group string `json:"group,omitempty"`
}

// The problems of a partition, worst first.
const (
	leaderless      = "leaderless"
	underMinISR     = "under_min_isr"
	noQuorum        = "no_quorum"
	underReplicated = "under_replicated"
	catchingUp      = "catching_up"
)

const leaderUnknown, noFaultTolerance = "leader_unknown", "no_fault_tolerance"

var partitionStates = map[string]string{
	leaderless:      "offline (no reachable leader)",
	underMinISR:     "below min.insync.replicas (acks=all writes fail)",
	noQuorum:        "without a majority of replicas in sync (writes fail)",
	underReplicated: "under-replicated",
	catchingUp:      "with a replica that has not caught up",
}

// Health inspects a cluster, and adds the problems that its brokers report.
func Health(ctx context.Context, c *ops.Client) (HealthReport, error) {
	_, report, err := Overview(ctx, c)
	return report, err
}

// Overview returns the results of Status and Health from one inspection.
func Overview(ctx context.Context, c *ops.Client) (StatusReport, HealthReport, error) {
	if roundtrip.Far(ctx) {
		c.ForceMetadataRefresh() // Otherwise franz-go may take another round trip to find the address of a coordinator.
	}

	blockers := &blockerCheck{client: c}
	defer blockers.stop()

	v, err := inspectSettled(ctx, c, func(v *View) { blockers.start(ctx, v) })
	if err != nil {
		return StatusReport{}, HealthReport{}, err
	}
	report := v.Health()
	report.addUnconfirmed(v)
	var listed reported
	if v.Sluice || slices.ContainsFunc(v.Brokers, func(b Broker) bool { return b.denied }) { // Such a broker may be Sluice.
		listed = report.askBrokers(ctx, c, v)
	}
	if len(v.ackedGroups) > 0 { // This comes last, because it uses up the time if a coordinator is down.
		report.addBlockers(blockers.result(ctx, v))
	}
	report.add(listed)
	report.qualifyWorks()
	return v.status(), report, nil
}

// classify returns the worst problem of a partition, or "".
func (v *View) classify(p *Partition) string {
	switch {
	case p.Leaderless():
		return leaderless
	case p.underMinISR() && len(p.InSync) < v.required(p):
		return underMinISR
	case len(p.InSync) < v.quorum(p):
		return noQuorum
	case p.underReplicated():
		return underReplicated
	case len(p.lagging()) > 0:
		return catchingUp
	}
	return ""
}

// Health evaluates the brokers and partitions.
func (v *View) Health() HealthReport {
	works, claims := v.works()
	r := HealthReport{
		Degraded: []Symptom{}, Todo: []string{}, Works: []string{works}, Notes: v.notes(),
		Warnings: slices.Concat(v.warnings(), v.quorumWarnings()),
		Summary:  fmt.Sprintf("%s up, %s", count(v.UpCount(), "broker"), v.counts()),
	}
	if shared := v.sharedAddresses(); len(shared) > 0 { // The other symptoms would rest on responses of the wrong brokers.
		r.Degraded, r.Todo, r.Works = shared, []string{shared[0].Remedy}, []string{"unknown: this listener does not reach each broker"}
		return r
	}
	if unreached := v.unreachedAddresses(); len(unreached) > 0 {
		r.Degraded = unreached
		r.Todo = []string{AdvertisedRemedy}
		r.Works = []string{"unknown: the bootstrap address responds, but no advertised address does"}
		return r
	}

	r.claims = claims
	for i := range v.Brokers {
		r.Degraded = append(r.Degraded, v.brokerSymptoms(&v.Brokers[i])...)
	}
	if stalled := names(v.Where(v.awaitsSpace)); len(stalled) > 0 {
		r.Degraded = append(r.Degraded, Symptom{
			Kind: "disk_full", Brokers: []int32{}, Partitions: stalled,
			Text: fmt.Sprintf("%s unreadable until a majority of the replicas has disk space for the leader's records: %s",
				count(len(stalled), "partition"), wording.SomeOf(stalled)),
		})
	}
	r.Degraded = append(r.Degraded, v.controllerSymptoms()...)
	if v.Controller < 0 {
		r.Degraded = append(r.Degraded, Symptom{
			Kind: "no_controller", Text: "no controller is reachable (metadata changes fail)", Brokers: []int32{}, Partitions: []string{},
		})
	}
	for _, kind := range [...]string{leaderless, underMinISR, noQuorum, underReplicated, catchingUp} {
		affected := v.Where(func(p *Partition) bool { return v.classify(p) == kind })
		if len(affected) == 0 {
			continue
		}
		s := Symptom{Kind: kind, Brokers: []int32{}, Partitions: names(affected)}
		for _, p := range affected {
			s.Brokers = append(append(s.Brokers, without(p.Replicas, p.InSync)...), p.lagging()...)
		}
		slices.Sort(s.Brokers)
		s.Brokers = slices.Compact(s.Brokers)
		s.Text = fmt.Sprintf("%s %s: %s", count(len(affected), "partition"), partitionStates[kind], wording.SomeOf(s.Partitions))
		r.Degraded = append(r.Degraded, s)
	}
	if r.Healthy = len(r.Degraded) == 0; !r.Healthy {
		r.Todo = v.advice()
	}
	return r
}

func (v *View) brokerSymptoms(b *Broker) []Symptom {
	var out []Symptom
	add := func(kind, text string, partitions ...*Partition) {
		out = append(out, Symptom{Kind: kind, Text: text, Brokers: []int32{b.ID}, Partitions: names(partitions)})
	}
	if b.State == Up && !b.diskFull() && len(b.leaderless)+len(b.offline) == 0 { // The rest reads every partition.
		return nil
	}
	kind, hosted := "broker_"+b.State, count(max(v.ReplicaCount(b.ID), v.Assigned[b.ID].Replicas), "partition")
	switch {
	case b.State == Unreachable:
		add(kind, fmt.Sprintf("broker %d is unreachable at %s: %s", b.ID, b.Address, b.Problem))
	case b.State == Fenced && b.Problem == "":
		add(kind, fmt.Sprintf("broker %d is running but fenced by the controller; it has replicas of %s", b.ID, hosted))
	case b.State == Missing && v.Sluice:
		add(kind, fmt.Sprintf("broker %d is not listed for this client's listener; it has replicas of %s", b.ID, hosted))
	case b.State != Up:
		add(kind, fmt.Sprintf("broker %d is down; it has replicas of %s", b.ID, hosted))
	case b.diskFull():
		add("disk_full", b.diskProblem())
	}
	if missed := v.Where(b.missesLeader); len(missed) > 0 {
		add(leaderUnknown, fmt.Sprintf("broker %d does not know the leader of %s, so its clients cannot use: %s",
			b.ID, count(len(missed), "partition"), wording.SomeOf(names(missed))), missed...)
	}
	offline := func(cause string, cond func(*Partition) bool) {
		if bad := v.Where(cond); len(bad) > 0 {
			add("replica_unusable", fmt.Sprintf("broker %d has an offline replica of %s because of %s: %s",
				b.ID, count(len(bad), "partition"), cause, wording.SomeOf(names(bad))), bad...)
		}
	}
	lost := func(p *Partition) bool { return slices.Contains(b.replicas[p.Name].Lost, b.ID) }
	offline("an empty, restored or incomplete data directory", func(p *Partition) bool { return b.corrupt(p) && lost(p) })
	offline("log corruption", func(p *Partition) bool { return b.corrupt(p) && !lost(p) })
	offline("a failure to open or write it", b.failed)
	return out
}

func (b *Broker) diskProblem() string {
	return fmt.Sprintf("broker %d is low on disk space and rejects writes: %s are free, but %s is %s",
		b.ID, wording.Bytes(b.free), reserveKey, wording.Bytes(b.reserve))
}

// obstacle returns the reason why a partition rejects acks=all, or "".
func (v *View) obstacle(p *Partition) string {
	var reason string
	switch v.classify(p) {
	case leaderless:
		reason = p.String() + " has no reachable leader"
	case underMinISR:
		reason = p.String() + " has fewer in-sync replicas than min.insync.replicas"
	case noQuorum:
		reason = p.String() + " has no majority of replicas in sync"
	}
	disks := v.diskObstacle(p)
	if reason != "" && disks != "" {
		return reason + "; " + disks
	}
	return reason + disks
}

// awaitsSpace reports whether a replica's disk is full and the leader has committed nothing since its election. Such a leader
// does not even list itself as caught up.
func (v *View) awaitsSpace(p *Partition) bool {
	return v.Sluice && !p.internal && !p.Leaderless() && len(p.state.CaughtUp) == 0 &&
		len(v.brokerIDs(func(b *Broker) bool { return b.diskFull() && slices.Contains(p.Replicas, b.ID) })) > 0
}

// diskObstacle names the full disks that keep a partition from taking writes, or returns "".
func (v *View) diskObstacle(p *Partition) string {
	if p.internal { // internal topics may use the reserve
		return ""
	}
	var problems []string
	usable, leaderFull := len(p.InSync), false
	for _, id := range p.Replicas {
		if b := v.Broker(id); b != nil && b.diskFull() {
			problems, leaderFull = append(problems, b.diskProblem()), leaderFull || id == p.Leader
			if slices.Contains(p.InSync, id) {
				usable--
			}
		}
	}
	if !leaderFull && usable >= v.required(p) && !v.awaitsSpace(p) {
		return ""
	}
	return strings.Join(problems, "; ")
}

// Obstacle returns a reason why a topic, or any topic if it is empty, rejects writes. A negative partition selects all.
// It returns "" if no reason is known.
func (v *View) Obstacle(topic string, partition int32) string {
	for _, p := range v.Where(func(p *Partition) bool {
		return (topic == "" || p.Topic == topic) && (partition < 0 || p.Number == partition)
	}) {
		if reason := v.obstacle(p); reason != "" {
			return reason
		}
	}
	return ""
}

func (v *View) works() (string, workClaims) {
	all := len(v.Partitions)
	led := all - len(v.Where((*Partition).Leaderless))
	readable := led - len(v.Where(v.awaitsSpace))
	writable := len(v.Where(func(p *Partition) bool { return v.obstacle(p) == "" }))
	claims := workClaims{reads: readable > 0, writes: writable > 0}

	switch {
	case all == 0 && v.hiddenReplicas() > 0:
		return "unknown: you may not describe any topic", claims
	case all == 0:
		return "there are no partitions yet", claims
	case led == 0:
		return "nothing: no partition has a reachable leader", claims
	case writable == all && all == 1:
		return "the only partition can be read and written", claims
	case writable == all:
		return fmt.Sprintf("all %s can be read and written", count(all, "partition")), claims
	}
	return fmt.Sprintf("%d of %s can be read, %d written", readable, count(all, "partition"), writable), claims
}

// qualifyWorks limits the counts of usable partitions, which rest on metadata, by the failures that brokers report.
func (r *HealthReport) qualifyWorks() {
	lists := func(kinds ...string) bool {
		return slices.ContainsFunc(r.Degraded, func(s Symptom) bool { return slices.Contains(kinds, s.Kind) })
	}

	var exceptions []string
	if r.claims.writes && lists("disk_stalled", "commit_stalled") {
		exceptions = append(exceptions, "the stall blocks writes")
	}
	if r.claims.writes && lists("writes_failing") {
		exceptions = append(exceptions, "writes fail")
	}
	if r.claims.reads && lists("reads_failing") {
		exceptions = append(exceptions, "reads fail")
	}

	if len(exceptions) > 0 {
		r.Works[0] += ", except where " + strings.Join(exceptions, " or ")
	}
}

// addBlockers adds the groups that block acked retention.
func (r *HealthReport) addBlockers(blockers []groupadmin.Blocker, err error) {
	if err != nil {
		r.Degraded = append(r.Degraded, Symptom{
			Kind: "retention_unknown", Brokers: []int32{}, Partitions: []string{},
			Text: fmt.Sprintf("cannot check the groups of topics with acked retention: %v", err),
		})
		r.Todo = append(r.Todo, "check that sluice group describe works for every group in "+ackedGroupsKey)
	}
	r.addProblems(groups.RetentionProblems(blockers))
}

func (r *HealthReport) addProblems(problems []groups.Problem) {
	for _, p := range problems {
		r.Degraded = append(r.Degraded, Symptom{
			Kind: p.Kind, Text: p.Text, Remedy: p.Remedy, Brokers: []int32{}, Partitions: p.Partitions, Group: p.Group,
		})
		r.Todo = append(r.Todo, p.Remedy)
	}
	r.Healthy = len(r.Degraded) == 0
}

func count(n int, noun string) string { return wording.Count(int64(n), noun) }

// names lists the partitions of internal topics last, because a message has room only for the first few.
func names(partitions []*Partition) []string {
	out := make([]string, 0, len(partitions))
	for _, internal := range []bool{false, true} {
		for _, p := range partitions {
			if p.internal == internal {
				out = append(out, p.String())
			}
		}
	}
	return out
}

func joinIDs(ids []int32) string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = strconv.Itoa(int(id))
	}
	return strings.Join(out, ",")
}
