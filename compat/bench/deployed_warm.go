package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
		seconds, err := compilerSecondsIn(fmt.Sprintf("/proc/%d/task", b.pid()))
		if err != nil {
			return 0, err
		}
		total += seconds
	}
	return total, nil
}

func compilerSecondsIn(tasks string) (float64, error) {
	threads, err := os.ReadDir(tasks)
	if err != nil {
		return 0, err
	}

	total := 0.0
	for _, thread := range threads {
		stat, err := os.ReadFile(filepath.Join(tasks, thread.Name(), "stat"))
		if err != nil { // The thread has ended.
			continue
		}
		if !bytes.Contains(stat, []byte(" CompilerThre)")) { // Linux truncates "C2 CompilerThread0".
			continue
		}

		seconds, err := statSeconds(stat)
		if err != nil {
			return 0, err
		}
		total += seconds
	}
	return total, nil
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

// warmUpRows alternates the rows with a load of many small requests. Under a light load alone, methods reach the JVM's
// thresholds so slowly that the compilers would seem idle.
func warmUpRows(rows []deployedRow) []deployedRow {
	busy := usualRow(franzGo, 2000)
	busy.load.Partitions = 24
	busy.load.Linger = 0

	var all []deployedRow
	for pair := range slices.Chunk(rows, 2) {
		all = append(all, busy)
		all = append(all, pair...)
	}
	return all
}

// warmUntilCompiled repeats the rows until each has run and the compilers are idle, or until the limit.
func warmUntilCompiled(sys *system, rows []deployedRow, limit time.Duration) (*warmUpResult, error) {
	progress("warming Kafka up until its compilers are idle, for at most %s", limit)
	loads := warmUpRows(rows)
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
		result.Idle = result.Idle && done >= len(loads)
		left := limit - time.Since(began)
		if result.Idle || left < time.Second {
			progress("%s", result)
			return &result, nil
		}
		if done > 0 {
			progress("warm-up at %.0f s: the compilers use %.2f cores", result.Seconds, result.CompilerCores)
		}

		row := loads[done%len(loads)].within(left / 2)
		if _, err := row.measure(sys, ""); err != nil { // A cold Kafka may fail a load that a warm one sustains.
			progress("warm-up with %s failed: %v", row.name, err)
		}
	}
}
