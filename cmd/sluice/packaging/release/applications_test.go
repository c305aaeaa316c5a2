//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const bootstrapService = "sluice.test.svc.cluster.local:9092"

// applications write numbers and read them back with real clients at their defaults. The Go clients are those of compat/suites/drill.
type applications struct {
	k       *kubelet
	workers sync.WaitGroup
	running []*exec.Cmd

	mu      sync.Mutex
	written []time.Time // by number
	tallies map[string]*tally
	// measureFrom is the first number whose wait counts. Earlier ones have waited for the start of a group.
	measureFrom int
}

// tally is what one application has seen.
type tally struct {
	read    map[int]bool
	longest time.Duration // from a write to its read
	failed  int
}

// underLoad runs the applications before, during and after an action. Each must go on, and those with acks=all must lose nothing.
func (k *kubelet) underLoad(round string, action func()) {
	a := &applications{k: k, tallies: map[string]*tally{}}
	program := k.dir + "/clients"
	tool(k.t, "go", "-C", checkout.root+"/compat/suites/clients/go", "build", "-o", program, "./drill")

	args, kcatTopic := []string{program, bootstrapService}, "kcat-"+round
	for _, topic := range []string{"franz-go", "sarama", "kafka-go", kcatTopic} {
		name := strings.TrimSuffix(topic, "-"+round)
		a.tallies[name] = &tally{read: map[int]bool{}}
		k.latest["sluice-0"].host.run("sluice", "topic", "create", topic, "-p3", "--timeout=1m")
		if name == topic {
			args = append(args, name+","+name+"-"+round)
			defer func() { k.latest["sluice-0"].host.run("sluice", "topic", "delete", topic, "--yes", "--timeout=1m") }()
		}
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer a.stop(cancel)
	goClients := a.start(args...)
	kcat := a.start("kcat", "-b", bootstrapService, "-t", kcatTopic, "-P", "-K:")
	a.start("kcat", "-b", bootstrapService, "-t", kcatTopic, "-C", "-quo", "beginning", "-f", `kcat read %k\n`)
	a.workers.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			a.mu.Lock()
			a.written = append(a.written, time.Now())
			a.mu.Unlock()
			fmt.Fprintln(goClients, n)
			fmt.Fprintf(kcat, "%d:%2000s\n", n, "") // kcat waits until its buffer is full.
			time.Sleep(100 * time.Millisecond)
		}
	})

	a.awaitProgress()
	first := a.beginMeasuring()
	action()
	last := a.awaitProgress()
	k.until("the applications with acks=all have read all records", func() bool {
		return a.hasRead("franz-go", first, last) && a.hasRead("kcat", first, last)
	})

	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(a.tallies)) {
		t := a.tallies[name]
		k.t.Logf("%s: %s waited at most %s, and %d of %d sends failed", round, name, t.longest.Round(100*time.Millisecond), t.failed, last-first)
	}
}

// start runs a program with the clients' name server, and returns its input.
func (a *applications) start(args ...string) io.Writer {
	resolver := a.k.dir + "/resolv.conf"
	write(a.k.t, resolver, "nameserver "+clientNameServer+"\n")
	prefix := []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec env "$@"`, resolver}
	cmd := a.k.command(slices.Concat(prefix, a.k.clientEnv, args)...)
	input, err := cmd.StdinPipe()
	check(a.k.t, err)
	output, err := cmd.StdoutPipe()
	check(a.k.t, err)
	var log strings.Builder
	cmd.Stderr = &log
	check(a.k.t, cmd.Start())

	a.running = append(a.running, cmd)
	a.workers.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			a.note(strings.Fields(lines.Text()))
		}
		if err := cmd.Wait(); cmd.ProcessState.Exited() { // stop ends it with a signal.
			a.k.t.Errorf("%s has exited: %v", args[0], err)
		}
		if text := log.String(); a.k.t.Failed() {
			a.k.t.Logf("end of the log of %s:\n%s", args[0], text[max(len(text)-2000, 0):])
		}
	})
	return input
}

func (a *applications) stop(cancel func()) {
	cancel()
	for _, cmd := range a.running {
		cmd.Process.Kill()
	}
	a.workers.Wait()
}

func (a *applications) beginMeasuring() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.measureFrom = len(a.written)
	for _, t := range a.tallies {
		t.longest = 0
	}
	return a.measureFrom
}

// note takes a line "NAME EVENT NUMBER".
func (a *applications) note(words []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(words) < 3 || a.tallies[words[0]] == nil {
		return
	}

	t := a.tallies[words[0]]
	switch n, _ := strconv.Atoi(words[2]); {
	case words[1] == "failed":
		t.failed++
		if t.failed == 1 {
			a.k.t.Log(strings.Join(words, " "))
		}
	case words[1] == "read" && !t.read[n]:
		t.read[n] = true
		if n >= a.measureFrom {
			t.longest = max(t.longest, time.Since(a.written[n]))
		}
	}
}

func (a *applications) hasRead(name string, from, to int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for n := from; n < to; n++ {
		if !a.tallies[name].read[n] {
			return false
		}
	}
	return true
}

// awaitProgress waits until each application has read three new records in a row, and returns the next number at the time of the call.
func (a *applications) awaitProgress() int {
	next := func() int {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.written)
	}

	from := next()
	for name := range a.tallies {
		a.k.until(name+" reads new records", func() bool {
			for n := from; n < next(); n++ {
				if a.hasRead(name, n, n+3) {
					return true
				}
			}
			return false
		})
	}
	return from
}
