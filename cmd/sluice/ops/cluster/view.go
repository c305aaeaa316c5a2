package cluster

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/placement"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
)

// View is one broker's metadata, together with what each broker reports about itself.
type View struct {
	ID         string
	Controller int32 // -1 if unknown
	Brokers    []Broker
	Partitions []Partition
	// Controllers are the dedicated controllers. They are not among Brokers.
	Controllers []ControllerStatus
	// Sluice is false for Apache Kafka, which has no drained state and needs no majority of replicas.
	Sluice bool
	// Balances is true if the controller reassigns replicas automatically.
	Balances bool
	// Source is the broker that supplied the metadata.
	Source *kgo.Broker
	// DeniedTopics are the topics whose settings the user may not describe. Some of them may be views.
	DeniedTopics []string
	// Assigned counts the replicas of all topics, including those that Partitions lacks. It is nil if the user may not
	// describe the cluster, and for Apache Kafka.
	Assigned calls.Counts

	digest      calls.Digest
	hasQuorum   bool // the source is Sluice, and the user may describe the cluster
	verdict     quorum.Verdict
	voters      int                 // of the controller quorum; 0 if unknown
	retired     []int32             // see calls.Retired
	ackedGroups map[string][]string // retention.acked.groups by topic
}

// The states of a broker.
const (
	Up          = "up"
	Fenced      = "fenced"      // the controller does not consider it active
	Unreachable = "unreachable" // not fenced, but it does not respond to this client
	Missing     = "missing"     // it has replicas, but is not in the broker list
)

// Broker is a broker in a View.
type Broker struct {
	ID       int32
	Address  string // empty if it is missing
	Rack     string
	State    string
	Problem  string // why it did not respond, or empty
	Draining bool
	Cordoned bool

	settings      map[string]string
	throttle      *kafkaThrottle
	digest        calls.Digest // of its metadata; zero if unknown
	isSeed        bool         // the client was given its advertised address
	denied        bool         // the user may not describe its settings
	free, reserve int64        // bytes of disk space; zero if unknown
	capacity      int64        // likewise
	offline       map[Name]bool
	leaderless    map[Name]bool // according to this broker
	replicas      map[Name]calls.ReplicaState
}

func (b *Broker) diskFull() bool { return b.free < b.reserve }

// minISR returns the broker's default of min.insync.replicas, or 0 if it is unknown.
func (b *Broker) minISR() int {
	n, _ := strconv.Atoi(b.settings[minISRKey]) // The broker has validated it.
	return n
}

// KnownUndrained reports whether the broker has said that it is not drained. One that is down says nothing.
func (b *Broker) KnownUndrained() bool { return b.settings[drainKey] == "false" }

// Disk returns the broker's space for records, or the zero Disk if it is unknown.
func (b *Broker) Disk() placement.Disk {
	if b.capacity <= 0 {
		return placement.Disk{}
	}
	return placement.DiskOf(b.capacity, b.free, b.reserve)
}

// corrupt reports whether the broker's replica is offline and has lost data.
func (b *Broker) corrupt(p *Partition) bool {
	return b.offline[p.Name] && slices.Contains(p.Replicas, b.ID) && !b.replicas[p.Name].Intact
}

// failed reports whether the broker's replica is offline for a reason that an operator can remove.
func (b *Broker) failed(p *Partition) bool { return b.offline[p.Name] && b.replicas[p.Name].Intact }

// lacksFiles reports whether the broker's replica is offline because of the open file limit.
func (b *Broker) lacksFiles(p *Partition) bool { return b.failed(p) && b.replicas[p.Name].FileLimit }

// missesLeader reports whether the broker tells its clients that a partition has no leader, although it has one.
func (b *Broker) missesLeader(p *Partition) bool {
	return b.State == Up && b.leaderless[p.Name] && !p.Leaderless()
}

// Name identifies a partition.
type Name struct {
	Topic  string
	Number int32
}

// String returns the form that commands accept: orders/3.
func (n Name) String() string { return fmt.Sprintf("%s/%d", n.Topic, n.Number) }

// Partition is a partition in a View.
type Partition struct {
	Name
	TopicID kafkaproto.TopicID
	Leader  int32 // -1 if there is none
	// Replicas includes both the old and the new replicas during a reassignment.
	Replicas, InSync []int32
	// LeaderRacks is the topic's sluice.leader.racks.
	LeaderRacks []string

	adding, removing []int32
	minISR           int
	inheritsMinISR   bool // the topic does not set it, so the leader's value applies
	internal         bool
	leaderDown       bool
	state            calls.ReplicaState
}

// Target returns the replicas after any reassignment, with the preferred leader first.
func (p *Partition) Target() []int32 { return without(p.Replicas, p.removing) }

// Original returns the replicas before any reassignment.
func (p *Partition) Original() []int32 { return without(p.Replicas, p.adding) }

// Moving reports whether a reassignment is in progress.
func (p *Partition) Moving() bool { return len(p.adding)+len(p.removing) > 0 }

// Leaderless reports whether the partition has no reachable leader.
func (p *Partition) Leaderless() bool { return p.Leader < 0 || p.leaderDown }

// These three match the filters of kafka-topics.sh.
func (p *Partition) underReplicated() bool { return len(p.InSync) < len(p.Replicas)-len(p.adding) }
func (p *Partition) underMinISR() bool     { return len(p.InSync) < p.effectiveMinISR() }
func (p *Partition) atMinISR() bool        { return len(p.InSync) == p.effectiveMinISR() }

func (p *Partition) effectiveMinISR() int {
	if p.recovering() {
		return 1
	}
	return min(p.minISR, len(p.Target()))
}

// recovering reports whether the leader commits alone until the other replicas are rebuilt.
func (p *Partition) recovering() bool { return p.state.SoleVoter && len(p.state.Rebuilding) > 0 }

// lagging returns the replicas that have not caught up, except those that a reassignment adds or removes.
func (p *Partition) lagging() []int32 {
	return without(without(p.Target(), p.adding), p.state.CaughtUp)
}

// quorum is the number of replicas without which a partition commits nothing.
func (v *View) quorum(p *Partition) int {
	if !v.Sluice || p.state.Failover || p.recovering() {
		return 1
	}
	return min(len(p.Target()), len(p.Replicas)-len(p.adding))/2 + 1
}

// required is the number of replicas that acks=all needs. Sluice's coordinators ignore min.insync.replicas.
func (v *View) required(p *Partition) int {
	if v.Sluice && p.internal {
		return v.quorum(p)
	}
	return max(v.quorum(p), p.effectiveMinISR())
}

func without(ids, drop []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(drop, id) })
}

// Where returns the partitions that meet a condition.
func (v *View) Where(cond func(*Partition) bool) []*Partition {
	var out []*Partition
	for i := range v.Partitions {
		if p := &v.Partitions[i]; cond(p) {
			out = append(out, p)
		}
	}
	return out
}

// Broker returns nil for an unknown id.
func (v *View) Broker(id int32) *Broker {
	for i := range v.Brokers {
		if v.Brokers[i].ID == id {
			return &v.Brokers[i]
		}
	}
	return nil
}

// Reachable reports whether any broker responded at its advertised address.
func (v *View) Reachable() bool {
	return slices.ContainsFunc(v.Brokers, func(b Broker) bool { return b.State != Missing && b.Problem == "" })
}

// UpCount returns the number of brokers that are up.
func (v *View) UpCount() int { return len(v.brokerIDs(func(b *Broker) bool { return b.State == Up })) }

func (v *View) brokerIDs(cond func(*Broker) bool) []int32 {
	var out []int32
	for i := range v.Brokers {
		if b := &v.Brokers[i]; cond(b) {
			out = append(out, b.ID)
		}
	}
	return out
}

// ReplicaCount returns the number of replicas on a broker.
func (v *View) ReplicaCount(broker int32) int {
	return len(v.Where(func(p *Partition) bool { return slices.Contains(p.Replicas, broker) }))
}

// Unsettled returns the first symptom that a rolling restart must wait for, or "". Like safe-to-restart, it does not wait for a
// drained broker. Health lists that broker until it is removed.
func (v *View) Unsettled() string {
	remaining := *v
	remaining.Brokers = slices.DeleteFunc(slices.Clone(v.Brokers), func(b Broker) bool { return slices.Contains(v.retired, b.ID) })

	// It stays a voter if no node can take its place. That is no obstacle while the others can lose one more.
	if left := v.voters - len(v.verdict.Awaited) - 1; 2*left > v.voters {
		remaining.verdict.Awaited = slices.DeleteFunc(slices.Clone(v.verdict.Awaited), func(id kafkaproto.NodeID) bool {
			return slices.Contains(v.retired, int32(id))
		})
	}

	if r := remaining.Health(); !r.Healthy {
		return r.Degraded[0].Text
	}
	return ""
}

// merge applies what the brokers have reported about themselves.
func (v *View) merge() {
	for i := range v.Brokers {
		b := &v.Brokers[i]
		if value, ok := b.settings[drainKey]; ok {
			v.Sluice, b.Draining = true, value == "true"
		}
		b.Cordoned = b.settings[cordonKey] == "*" || v.Sluice && b.settings[cordonKey] != "" // Kafka can have other directories.
		v.Balances = v.Balances || b.settings[balancerKey] == "true"
	}
	for i := range v.Partitions {
		p := &v.Partitions[i]
		p.state.CaughtUp = p.InSync
		if leader := v.Broker(p.Leader); leader != nil {
			running := leader.State == Up || leader.State == Fenced && leader.Problem == ""
			p.leaderDown = !running || len(p.InSync) == 0
			if state, ok := leader.replicas[p.Name]; ok {
				p.state = state
			}
			if p.inheritsMinISR && leader.minISR() > 0 {
				p.minISR = leader.minISR()
			}
		}
	}
}
