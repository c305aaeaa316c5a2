package main

import (
	"errors"
	"fmt"
	"os"
	"time"
)

// cpuAccounts are seconds of CPU time.
type cpuAccounts struct {
	brokers   float64 // without the JIT compilers
	kernel    float64 // the part of the brokers' time in system mode
	compilers float64
	clients   float64
	idle      float64 // of the machine, including waits for a disk
}

// clientSample is the state of a run at one time.
type clientSample struct {
	at      time.Time
	records int64
	used    cpuAccounts
}

// clientResult is the difference of two samples.
type clientResult struct {
	took    time.Duration
	records int64
	used    cpuAccounts
}

func (s clientSample) since(before clientSample) clientResult {
	return clientResult{
		took:    s.at.Sub(before.at),
		records: s.records - before.records,
		used: cpuAccounts{
			brokers:   s.used.brokers - before.used.brokers,
			kernel:    s.used.kernel - before.used.kernel,
			compilers: s.used.compilers - before.used.compilers,
			clients:   s.used.clients - before.used.clients,
			idle:      s.used.idle - before.used.idle,
		},
	}
}

func (c clientResult) rate() float64                 { return float64(c.records) / c.took.Seconds() }
func (c clientResult) cores(seconds float64) float64 { return seconds / c.took.Seconds() }
func (c clientResult) kernelPercent() float64        { return 100 * c.used.kernel / c.used.brokers }
func (c clientResult) millisPerRecord() float64      { return 1e3 * c.used.brokers / float64(c.records) }

func (c clientResult) cpuPerGB() float64 {
	return c.used.brokers / (float64(c.records*clientRecordBytes) / 1e9)
}

// sampleClients reads the CPU time of a system and its clients, which have handled so many records.
func sampleClients(sys *system, clients []*clientProgram, records int64) (clientSample, error) {
	s := clientSample{at: time.Now(), records: records}
	var errs []error

	for _, b := range sys.brokers {
		all, allErr := processTime(b.pid())
		compilers, compilersErr := compilerTimeIn(fmt.Sprintf("/proc/%d/task", b.pid()))
		s.used.brokers += all.total() - compilers.total()
		s.used.kernel += all.system - compilers.system
		s.used.compilers += compilers.total()
		errs = append(errs, allErr, compilersErr)
	}

	for _, c := range clients {
		seconds, err := cpuSeconds(c.child.Process.Pid)
		s.used.clients += seconds
		errs = append(errs, err)
	}

	idle, err := idleSeconds()
	s.used.idle = idle
	return s, errors.Join(append(errs, err)...)
}

// idleSeconds is the time for which the machine's cores have had nothing to run.
func idleSeconds() (float64, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}

	var user, nice, system, idle, waiting int64
	_, err = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &waiting)
	return float64(idle+waiting) / ticks, err
}
