package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// ticks per second of /proc/PID/stat: USER_HZ, which is 100 on every Linux that Go runs on.
const ticks = 100

// cpuOf is the time that processes have spent so far, together; pids are their numbers with commas.
func cpuOf(pids string) (sum float64, err error) {
	for pid := range strings.SplitSeq(pids, ",") {
		if pid == "" {
			continue
		}
		n, err := strconv.Atoi(pid)
		if err != nil {
			return 0, err
		}
		t, err := cpuSeconds(n)
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

// cpuSeconds is the time that a process has spent so far, in user and system mode, its threads
// together.
func cpuSeconds(pid int) (float64, error) {
	t, err := processTime(pid)
	return t.total(), err
}

// cpuTime is seconds in each mode.
type cpuTime struct{ user, system float64 }

func (t cpuTime) total() float64 { return t.user + t.system }

func processTime(pid int) (cpuTime, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return cpuTime{}, err
	}
	return statTime(text)
}

// statTime is the CPU time in the stat file of a process or a thread.
func statTime(text []byte) (cpuTime, error) {
	// The second field is the program's name in brackets and may hold anything.
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(fields) < 13 {
		return cpuTime{}, fmt.Errorf("the stat file %q has only %d fields", text, len(fields))
	}
	user, err := strconv.ParseFloat(fields[11], 64)
	if err != nil {
		return cpuTime{}, err
	}
	system, err := strconv.ParseFloat(fields[12], 64)
	return cpuTime{user: user / ticks, system: system / ticks}, err
}

// residentMB is a process's resident memory in megabytes of 1e6 bytes.
func residentMB(pid int) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if kb, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			n, err := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(kb), "kB")), 64)
			return n * 1024 / 1e6, err
		}
	}
	return 0, fmt.Errorf("no VmRSS of process %d", pid)
}
