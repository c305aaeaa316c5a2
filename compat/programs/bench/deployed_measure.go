package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

func applicationScript() string {
	return filepath.Join(cluster.Root(), "compat/programs/bench/apps/start")
}

// installClients downloads what the rows need, before anything is measured.
func installClients(rows []deployedRow) error {
	installed := map[clientLibrary]bool{franzGo: true}
	for _, r := range rows {
		if installed[r.client] {
			continue
		}
		if _, err := command(applicationScript(), "install", string(r.client)); err != nil {
			return fmt.Errorf("install %s: %w", r.client, err)
		}
		installed[r.client] = true
	}
	return nil
}

func (c clientLibrary) command(o loadOptions) (*exec.Cmd, error) {
	if c == franzGo {
		options, err := json.Marshal(o)
		program := exec.Command(os.Args[0], "application")
		program.Stdin = bytes.NewReader(options)
		return program, err
	}

	args := []string{string(c), o.Login.Address, o.Login.Truststore, securedUser, securedPassword, o.Topic}
	for _, n := range []int{o.Partitions, o.Producers, o.Members, o.Size, o.Rate, int(o.Records)} {
		args = append(args, strconv.Itoa(n))
	}
	return exec.Command(applicationScript(), args...), nil
}

// measure runs the row on a new topic. Unless profiles is empty, it is the prefix for the brokers' CPU profiles.
func (r deployedRow) measure(sys *system, profiles string) (deployedResult, error) {
	result := deployedResult{System: sys.name, Row: r.name, Rate: r.load.Rate, Charted: r.charted}
	var config map[string]string
	if r.backlog {
		config = map[string]string{"retention.ms": "-1"}
	}

	err := sys.withTopic(r.load.Partitions, config, func(topic string) error {
		o := r.load.against(sys, topic)
		o.Records = int64((o.Warm + o.Spell).Seconds() * float64(o.Rate))

		during := func() error {
			time.Sleep(o.Spell)
			return nil
		}
		if r.backlog {
			b, err := fillBacklog(sys, o)
			if err != nil {
				return err
			}
			during = func() (err error) {
				end := time.Now().Add(o.Spell)
				result.DrainedMBps, err = b.drainWhileDeleting()
				time.Sleep(time.Until(end)) // A faster system is measured for as long as a slower one.
				return err
			}
		}

		app, err := startApplication(r.client, o)
		if err != nil {
			return err
		}
		defer app.stop()

		if profiles != "" {
			var profiling sync.WaitGroup
			defer profiling.Wait()
			profiling.Go(func() { sys.profile(profiles, o.Warm, o.Spell) })
		}
		return app.observe(sys, during, &result)
	})
	return result, err
}

// runningApplication is the process of an application.
type runningApplication struct {
	load    loadOptions
	program *exec.Cmd
	started time.Time

	read     chan struct{} // closed when the next two fields are final
	arrivals *arrivals
	readErr  error
}

// startApplication returns when the application's schedule has started.
func startApplication(client clientLibrary, o loadOptions) (*runningApplication, error) {
	program, err := client.command(o)
	if err != nil {
		return nil, err
	}
	program.SysProcAttr = process.EndWithParent()
	program.Stderr = os.Stderr
	output, err := program.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := program.Start(); err != nil {
		return nil, err
	}

	a := &runningApplication{load: o, program: program, read: make(chan struct{}), arrivals: newArrivals(o.Records, o.Rate)}
	started := make(chan time.Time, 1)
	go func() {
		defer close(a.read)
		a.readErr = a.arrivals.read(output, func() { started <- time.Now() }, os.Stderr)
	}()

	select {
	case a.started = <-started:
		return a, nil
	case <-a.read:
		err = errors.Join(errors.New("the application ended before its first record"), a.readErr)
	case <-time.After(givenUp):
		err = fmt.Errorf("the group has no assignment after %s", givenUp)
	}
	a.stop()
	return nil, err
}

func (a *runningApplication) stop() {
	_ = a.program.Process.Kill() // It may have ended.
	<-a.read
	_ = a.program.Wait()
}

// observe measures while during runs, and then waits for the remaining records.
func (a *runningApplication) observe(sys *system, during func() error, result *deployedResult) error {
	time.Sleep(time.Until(a.started.Add(a.load.Warm)))
	before, err := a.cpuTimes(sys)
	if err != nil {
		return err
	}

	from := time.Since(a.started)
	if err := during(); err != nil {
		return err
	}
	to := time.Since(a.started)

	after, err := a.cpuTimes(sys)
	if err != nil {
		return err
	}
	result.Cores = after.perSecondSince(before, to-from)

	select {
	case <-a.read:
	case <-time.After(givenUp):
	}
	ended := time.Since(a.started)
	a.stop()
	if a.readErr != nil {
		return a.readErr
	}

	scheduled := a.load.Warm + a.load.Spell
	if from >= scheduled {
		return fmt.Errorf("the measurement began %s after the last record was due; lengthen -spell", from-scheduled)
	}
	result.Delivery = a.arrivals.summarize(from, min(to, scheduled), ended)
	if a.arrivals.missing > 0 {
		return fmt.Errorf("%d of %d records had not arrived after %.0f s", a.arrivals.missing, a.load.Records, ended.Seconds())
	}
	return nil
}

// cpuTimes counts the driver among the clients, because it reads the application's output and drains a backlog.
func (a *runningApplication) cpuTimes(sys *system) (cpuUse, error) {
	brokers, brokersErr := cpuOf(sys.pids())
	compilers, compilersErr := sys.compilerSeconds()
	clients, clientsErr := cpuOf(fmt.Sprintf("%d,%d", a.program.Process.Pid, os.Getpid()))

	use := cpuUse{Brokers: brokers - compilers, Compilers: compilers, Clients: clients}
	return use, errors.Join(brokersErr, compilersErr, clientsErr)
}

func (u cpuUse) perSecondSince(before cpuUse, d time.Duration) cpuUse {
	return cpuUse{
		Brokers:   (u.Brokers - before.Brokers) / d.Seconds(),
		Compilers: (u.Compilers - before.Compilers) / d.Seconds(),
		Clients:   (u.Clients - before.Clients) / d.Seconds(),
	}
}
