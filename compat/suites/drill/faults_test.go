package drill

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicelog/sluice/compat/rigs/netns"
)

type fault struct {
	name string
	// begin returns the function that ends the fault.
	begin      func(*rig) (end func())
	requires   []requirement
	needsSpare bool
	needsDisk  bool
	// needsLogDisk gives the write-ahead log a volume of its own.
	needsLogDisk bool
}

var faults = []fault{
	{name: "stop", begin: stop, requires: []requirement{continues, noSendFails}},
	{name: "kill", begin: kill, requires: []requirement{continues, noWorseThanKafka}},
	{name: "pause", begin: pause, requires: []requirement{continues, noSendFails}},
	{name: "isolate", begin: cut([]int{faulty}, 1, 2), requires: []requirement{continues, noSendFails}},
	{name: "link", begin: cut([]int{faulty}, 1), requires: []requirement{continues}},
	{name: "reassign", begin: reassign, requires: []requirement{continues, noSendFails}, needsSpare: true},
	{name: "drain", begin: drain, requires: []requirement{continues, noSendFails}, needsSpare: true},
	{name: "full-disk", begin: fillDisk, requires: []requirement{continues}, needsDisk: true},
	{name: "hung-disk", begin: hangDisk, requires: []requirement{continues}, needsDisk: true},
	{name: "hung-log", begin: underLoad(hangDisk), requires: []requirement{quick}, needsLogDisk: true},
	{name: "slow-disk", begin: underLoad(slowDisk), requires: []requirement{continues}, needsDisk: true},
	{name: "freeze", begin: freeze},
	{name: "vanish", begin: cut([]int{faulty}, 1, 2, netns.Clients), requires: []requirement{quickIfTuned}},
	{name: "rack", begin: cut([]int{faulty, spare}, 1, 2, netns.Clients), requires: []requirement{quickIfTuned}, needsSpare: true},
}

// revive starts the faulty broker if it has exited.
func (r *rig) revive() {
	if !r.victim.Running() {
		must(r.t, r.victim.Launch())
	}
}

func stop(r *rig) func() {
	must(r.t, r.victim.Stop())
	return r.revive
}

func kill(r *rig) func() {
	r.victim.Kill()
	return r.revive
}

func freeze(r *rig) func() {
	r.victim.Signal(syscall.SIGSTOP)
	return func() { r.victim.Signal(syscall.SIGCONT) }
}

// pause freezes the broker a few times, for so long that its peers doubt it, but mostly elect no other leader.
func pause(r *rig) func() {
	for _, length := range []time.Duration{600 * time.Millisecond, 800 * time.Millisecond, time.Second} {
		resume := freeze(r)
		time.Sleep(length)
		resume()
		time.Sleep(2 * time.Second)
	}
	return func() {}
}

// cut drops all packets between some brokers and other ends of the network.
func cut(brokers []int, others ...int) func(*rig) func() {
	eachLink := func(change func(from, to int)) {
		for _, b := range brokers {
			for _, other := range others {
				change(b, other)
				change(other, b)
			}
		}
	}
	return func(r *rig) func() {
		eachLink(r.net.Cut)
		return func() { eachLink(r.net.Heal) }
	}
}

// reassign removes the followers that consumers in the faulty broker's rack read. No leader changes.
func reassign(r *rig) func() {
	return r.moveToSpare(func(p kadm.PartitionDetail) bool { return p.Replicas[0] != faulty })
}

func drain(r *rig) func() {
	if r.isKafka {
		return r.moveToSpare(func(kadm.PartitionDetail) bool { return true })
	}

	enable := kadm.AlterConfig{Name: "sluice.balancer.enable", Value: new("true")}
	_, err := r.admin.AlterBrokerConfigs(r.t.Context(), []kadm.AlterConfig{enable})
	must(r.t, err)
	r.sluice("cluster", "drain", fmt.Sprint(faulty), "--wait", "--timeout", patience.String())
	return func() {}
}

// moveToSpare replaces the faulty broker in some partitions, and waits until it has left them.
func (r *rig) moveToSpare(selected func(kadm.PartitionDetail) bool) func() {
	remains := func(p kadm.PartitionDetail) bool { return selected(p) && slices.Contains(p.Replicas, faulty) }

	var moves kadm.AlterPartitionAssignmentsReq
	for _, p := range r.partitions() {
		if remains(p) {
			replicas := slices.Clone(p.Replicas)
			replicas[slices.Index(replicas, faulty)] = spare
			moves.Assign(p.Topic, p.Partition, replicas)
		}
	}
	results, err := r.admin.AlterPartitionAssignments(r.t.Context(), moves)
	must(r.t, errors.Join(err, results.Error()))

	r.eventually(func() error {
		if slices.ContainsFunc(r.partitions(), remains) {
			return errors.New("the reassignment has not finished")
		}
		return nil
	})
	return func() {}
}

func fillDisk(r *rig) func() {
	filler := filepath.Join(r.disk, "filler")
	if err := os.WriteFile(filler, make([]byte, diskMiB<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		r.t.Fatalf("filling the disk returned %v", err)
	}

	return func() {
		must(r.t, os.Remove(filler))
		r.revive()
	}
}

// hangDisk blocks every write. A blocked process cannot be killed, so the shell thaws the disk even if the test dies.
func hangDisk(r *rig) func() {
	const script = `trap '' INT TERM QUIT; mountpoint -q "$0" && fsfreeze -f "$0" && { echo; read -r; fsfreeze -u "$0"; }`
	shell := exec.Command("bash", "-c", script, r.disk)
	shell.Stderr = os.Stderr
	input, err := shell.StdinPipe()
	must(r.t, err)
	output, err := shell.StdoutPipe()
	must(r.t, err)

	must(r.t, shell.Start())
	if !bufio.NewScanner(output).Scan() {
		r.t.Fatalf("failed to freeze the disk: %v", shell.Wait())
	}

	return func() {
		must(r.t, errors.Join(input.Close(), shell.Wait()))
		r.revive()
	}
}
