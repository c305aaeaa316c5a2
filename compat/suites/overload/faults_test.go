//go:build synctests

package overload

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/bubble"
)

// fault is one of package drill, on broker 3. The loss of a rack is like that of one machine here.
type fault struct {
	name string
	// begin returns the function that ends the fault.
	begin      func(*faultRig) (end func())
	needsSpare bool
	// isSilent means that no connection is closed, so that only the clients' own timeouts end their waits.
	isSilent bool
	// inCI applies to the first layout. The other takes three times the CPU time.
	inCI bool
}

var faults = []fault{
	{name: "stop", begin: stop},
	{name: "kill", begin: kill, inCI: true},
	{name: "pause", begin: pause},
	{name: "isolate", begin: cut(1, 2)},
	{name: "link", begin: cut(1)},
	{name: "reassign", begin: reassign, needsSpare: true},
	{name: "drain", begin: drain, needsSpare: true},
	{name: "full-disk", begin: fillDisk},
	{name: "hung-disk", begin: hangDisk, inCI: true},
	{name: "hung-log", begin: hangLog, inCI: true},
	{name: "slow-disk", begin: slowDisk},
	{name: "freeze", begin: freeze, isSilent: true},
	{name: "vanish", begin: vanish, isSilent: true},
}

func (r *faultRig) revive() {
	if !r.victim.Running() {
		r.Start(3)
		bubble.UseVolume(r.victim, r.volume)
	}
}

func stop(r *faultRig) func() {
	r.Stop(3)
	return r.revive
}

func kill(r *faultRig) func() {
	r.victim.Kill()
	return r.revive
}

func freeze(r *faultRig) func() {
	r.victim.Signal(syscall.SIGSTOP)
	return func() { r.victim.Signal(syscall.SIGCONT) }
}

func pause(r *faultRig) func() {
	for _, length := range []time.Duration{600 * time.Millisecond, 800 * time.Millisecond, time.Second} {
		resume := freeze(r)
		time.Sleep(length)
		resume()
		time.Sleep(2 * time.Second)
	}
	return func() {}
}

func cut(others ...int) func(*faultRig) func() {
	return func(r *faultRig) func() {
		var heal []func()
		for _, other := range others {
			heal = append(heal, bubble.Cut(r.victim, r.Brokers[other-1]))
		}

		return func() {
			for _, f := range heal {
				f()
			}
		}
	}
}

func vanish(r *faultRig) func() {
	bubble.Vanish(r.victim)
	return func() {}
}

// reassign moves the victim's replicas of the load to the broker that lacks one.
func reassign(r *faultRig) func() {
	topics, err := r.admin.ListTopics(r.T.Context(), "bulk")
	r.Must(err)

	var moves kadm.AlterPartitionAssignmentsReq
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if slices.Contains(p.Replicas, 3) {
			moves.Assign(p.Topic, p.Partition, []int32{1, 2, 4})
		}
	})
	results, err := r.admin.AlterPartitionAssignments(r.T.Context(), moves)
	r.Must(errors.Join(err, results.Error()))
	return func() {}
}

func drain(r *faultRig) func() {
	r.Sluice("config set broker sluice.balancer.enable=true")
	r.Sluice("cluster drain 3")
	return func() {}
}

func fillDisk(r *faultRig) func() {
	const capacity = 1 << 30
	bubble.SetDisk(r.victim, capacity, capacity)

	return func() {
		bubble.SetDisk(r.victim, 100*capacity, 0)
		r.revive()
	}
}

func (r *faultRig) replaceVolume(v bubble.Volume) func() {
	bubble.UseVolume(r.victim, v)
	return func() { bubble.UseVolume(r.victim, r.volume) }
}

func slowDisk(r *faultRig) func() {
	slow := r.volume
	slow.BytesPerSecond /= 8
	slow.IOPS /= 8
	return r.replaceVolume(slow)
}

// hangLog blocks the commit rounds, while the disk probe succeeds.
func hangLog(r *faultRig) func() {
	hung := r.volume
	hung.Latency = faultLimit
	return r.replaceVolume(hung)
}

func hangDisk(r *faultRig) func() {
	bubble.SlowProbe(r.victim, faultLimit)
	hangLog(r)

	return func() {
		r.victim.Kill() // It exits by itself after 20 s.
		r.revive()
	}
}
