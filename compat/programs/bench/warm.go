package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// keepCompilerThreads stops the JVM from ending an idle compiler thread, whose CPU time would then count as the broker's.
const keepCompilerThreads = "-XX:-UseDynamicNumberOfCompilerThreads"

// The compilers are idle once those of all brokers together have used less than idleCores for idleWindow.
const (
	idleCores  = 0.05
	idleWindow = time.Minute
)

// compilerSeconds is the CPU time of the brokers' JIT compiler threads. Sluice has none.
func (s *system) compilerSeconds() (float64, error) {
	total := 0.0
	for _, b := range s.brokers {
		used, err := compilerTimeIn(fmt.Sprintf("/proc/%d/task", b.pid()))
		if err != nil {
			return 0, err
		}
		total += used.total()
	}
	return total, nil
}

func compilerTimeIn(tasks string) (cpuTime, error) {
	threads, err := compilerThreadsIn(tasks)

	var total cpuTime
	for _, used := range threads {
		total.user += used.user
		total.system += used.system
	}
	return total, err
}

// compilerThreadsIn returns the CPU time of each compiler thread of a process, by the thread's id.
func compilerThreadsIn(tasks string) (map[int]cpuTime, error) {
	threads, err := os.ReadDir(tasks)
	if err != nil {
		return nil, err
	}

	compilers := make(map[int]cpuTime)
	for _, thread := range threads {
		stat, err := os.ReadFile(filepath.Join(tasks, thread.Name(), "stat"))
		if err != nil { // The thread has ended.
			continue
		}
		if !bytes.Contains(stat, []byte(" CompilerThre)")) { // Linux truncates "C2 CompilerThread0".
			continue
		}

		id, idErr := strconv.Atoi(thread.Name())
		used, err := statTime(stat)
		if err := errors.Join(idErr, err); err != nil {
			return nil, err
		}
		compilers[id] = used
	}
	return compilers, nil
}

// niceCompilers sets the nice value of the brokers' compiler threads. Lowering it needs root.
func (s *system) niceCompilers(nice int) error {
	for _, b := range s.brokers {
		threads, err := compilerThreadsIn(fmt.Sprintf("/proc/%d/task", b.pid()))
		if err != nil {
			return err
		}
		for id := range threads {
			if err := syscall.Setpriority(syscall.PRIO_PROCESS, id, nice); err != nil {
				return err
			}
		}
	}
	return nil
}

// compilerSample is the compilers' CPU time at a time of the warm-up.
type compilerSample struct {
	at      time.Duration
	seconds float64
}

// judgeWarmUp looks at the last samples that span idleWindow, or at all if they span less.
func judgeWarmUp(samples []compilerSample) warmUpResult {
	newest := samples[len(samples)-1]
	oldest := samples[0]
	for _, s := range samples {
		if newest.at-s.at >= idleWindow {
			oldest = s
		}
	}

	result := warmUpResult{Seconds: newest.at.Seconds()}
	if span := newest.at - oldest.at; span > 0 {
		result.CompilerCores = (newest.seconds - oldest.seconds) / span.Seconds()
		result.Idle = span >= idleWindow && result.CompilerCores < idleCores
	}
	return result
}

// warmUpStep runs one load without measuring it. A load of a fixed duration lasts no longer than the limit.
type warmUpStep func(limit time.Duration) error

// warmUpSpell is short, so that every load has its turn within about one idleWindow.
const warmUpSpell = 6 * time.Second

// warmUpSteps has a step for each load.
func warmUpSteps(sys *system, loads []loadOptions) (steps []warmUpStep) {
	for _, o := range loads {
		if o.Kind != "share" { // Share consumers wait for their assignments.
			o.Warm = 0
		}

		steps = append(steps, func(limit time.Duration) error {
			o.Spell = min(warmUpSpell, limit)
			return runUnmeasured(sys, []loadOptions{o})
		})
	}
	return steps
}

// warmUntilCompiled repeats the steps until each has run and the compilers are idle, or until the limit.
func warmUntilCompiled(sys *system, steps []warmUpStep, limit time.Duration) (*warmUpResult, error) {
	if len(steps) == 0 {
		return &warmUpResult{}, nil
	}

	progress("warming Kafka up until its compilers are idle, for at most %s", limit)
	began := time.Now()

	var samples []compilerSample
	for done := 0; ; done++ {
		seconds, err := sys.compilerSeconds()
		if err != nil {
			return nil, err
		}
		if seconds == 0 {
			return nil, fmt.Errorf("found no thread of HotSpot's compilers in the processes %s", sys.pids())
		}
		samples = append(samples, compilerSample{at: time.Since(began), seconds: seconds})

		result := judgeWarmUp(samples)
		result.Idle = result.Idle && done >= len(steps)
		left := limit - time.Since(began)
		if result.Idle || left < time.Second {
			progress("%s", result)
			return &result, nil
		}
		if done > 0 {
			progress("warm-up at %.0f s: the compilers use %.2f cores", result.Seconds, result.CompilerCores)
		}

		if err := steps[done%len(steps)](left / 2); err != nil { // A cold Kafka may fail a load that a warm one sustains.
			progress("a step of the warm-up failed: %v", err)
		}
	}
}
