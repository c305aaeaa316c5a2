package isolate

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	// nameVar tells a test process which test it runs in a bubble.
	nameVar = "SLUICE_BUBBLE"
	// finished is printed by a test process whose bubble has ended.
	finished = "the bubble has ended after "
	// stalledAfter is the real time for which the bubble's clock may stand still.
	stalledAfter = time.Minute
	// stalledVar replaces stalledAfter for a run at idle priority, in which one step can wait for the CPU much longer.
	stalledVar = "SLUICE_STALLED_AFTER"
	// longest bounds a test, by the bubble's clock.
	longest = time.Hour
	tick    = 100 * time.Millisecond
)

// Test runs body in a bubble, in parallel with other tests. The code of t's test before the call runs twice.
// Without the build tag synctests, or with SLUICE_REAL_TIME=1, it calls body on real time in this process.
func Test(t *testing.T, body func(t *testing.T)) {
	t.Helper()
	switch name := os.Getenv(nameVar); {
	case name == t.Name():
		run(t, body)
	case name != "":
		t.Fatalf("this process belongs to %s", name)
	case !tagged || os.Getenv("SLUICE_REAL_TIME") != "":
		t.Parallel()
		body(t)
	default:
		t.Parallel()
		spawn(t)
	}
}

// Virtual reports whether this process runs a test's body in a bubble.
func Virtual() bool { return os.Getenv(nameVar) != "" }

// extension is added to longest. A process runs one test.
var extension atomic.Int64

// Extend lets the test in this bubble run for more virtual time than the usual hour.
func Extend(by time.Duration) { extension.Store(int64(by)) }

// spawn runs one test in a new process of this test binary.
func spawn(t *testing.T) {
	t.Helper()
	levels := strings.Split(t.Name(), "/")
	for i, level := range levels {
		levels[i] = "^" + regexp.QuoteMeta(level) + "$"
	}
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), os.Args[0], slices.Concat(os.Args[1:], []string{
		"-test.run=" + strings.Join(levels, "/"), "-test.count=1", "-test.testlogfile=", fmt.Sprint("-test.v=", testing.Verbose()),
	})...)
	cmd.Env = append(os.Environ(), nameVar+"="+t.Name(), "TMPDIR="+dir, "GOTMPDIR="+dir, "SLUICE_ARTIFACTS="+artifactsDir())
	cmd.SysProcAttr, cmd.WaitDelay = endWithParent(), time.Second
	out, err := cmd.CombinedOutput()
	switch {
	case !bytes.Contains(out, []byte(finished)):
		t.Errorf("the test did not finish (%v):\n%s", err, out)
		Keep(t, dir)
	case !cmd.ProcessState.Success():
		t.Errorf("%s", out)
	case testing.Verbose():
		t.Logf("%.2f s of CPU\n%s", (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), out)
	}
}

func run(t *testing.T, body func(t *testing.T)) {
	debug.SetGCPercent(400) // The process is small and short-lived.
	blockFinalizers()
	var ticks atomic.Int64
	go watch(&ticks) // It ends with the process.
	began := time.Unix(time.Now().Unix()+1, 0)
	defer func() {
		// Killed processes may leave goroutines behind, as real ones do.
		if p := recover(); p != nil && !strings.Contains(fmt.Sprint(p), "main bubble goroutine has exited") {
			panic(p)
		}
		fmt.Printf("%s%v\n", finished, time.Duration(ticks.Load())*tick)
	}()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began))
		go func() {
			for range time.Tick(tick) {
				if limit := longest + time.Duration(extension.Load()); time.Duration(ticks.Add(1))*tick > limit {
					abort(fmt.Sprint("the test is still running after ", limit))
				}
			}
		}()
		defer func() {
			if t.Skipped() {
				t.Error("a test in a bubble has no reason to skip itself")
			}
		}()
		body(t)
	})
}

// blockFinalizers occupies the runtime's only finalizer goroutine permanently. That goroutine is outside the bubble, so
// franz-go's finalizer, which closes a channel of its zstd decoder, would end the process.
func blockFinalizers() {
	blocked := make(chan struct{})
	runtime.SetFinalizer(new(*int), func(**int) {
		close(blocked)
		select {}
	})
	runtime.GC()
	<-blocked
}

// watch runs outside the bubble, and ends the process if the bubble's clock stops. It counts its own sleeps, so that a
// suspended machine does not set it off.
func watch(ticks *atomic.Int64) {
	limit, err := time.ParseDuration(os.Getenv(stalledVar))
	if err != nil {
		limit = stalledAfter
	}

	last, still := int64(-1), time.Duration(0)
	for still < limit {
		time.Sleep(time.Second)
		if now := ticks.Load(); now != last {
			last, still = now, 0
		} else {
			still += time.Second
		}
	}
	abort(fmt.Sprint("the bubble's clock has stood still for ", limit, "; these goroutines hold it"))
}

// abort prints the goroutines that are not durably blocked, and ends the process.
func abort(reason string) {
	dump := make([]byte, 64<<20)
	var holding, blocked []string
	for stack := range strings.SplitSeq(string(dump[:runtime.Stack(dump, true)]), "\n\n") {
		if head, _, _ := strings.Cut(stack, "\n"); strings.Contains(head, "synctest bubble") && !strings.Contains(head, "(durable)") {
			holding = append(holding, stack)
		} else {
			blocked = append(blocked, stack)
		}
	}
	// The others are thousands of lines, so they go to the directory that the parent keeps.
	_ = os.WriteFile(os.TempDir()+"/goroutines.txt", []byte(strings.Join(blocked, "\n\n")), 0o644)
	fmt.Printf("%s (the others are in goroutines.txt):\n\n%s\n", reason, strings.Join(holding, "\n\n"))
	os.Exit(2)
}
