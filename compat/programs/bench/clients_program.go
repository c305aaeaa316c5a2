package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
	"github.com/sluicelog/sluice/compat/rigs/process"
)

const (
	// builtProgramsVar names the directory in which the drill's script has built the programs.
	builtProgramsVar = "DRILL_BUILD"
	// clientPatience limits the life of a program, and a wait for its records.
	clientPatience = 2 * time.Minute
)

// clientPrograms are the built programs of compat/suites/drill/apps, whose script start describes their input and output.
type clientPrograms struct{ dir string }

func drillScript(name string) string {
	return filepath.Join(cluster.Root(), "compat/suites/drill/apps", name)
}

// installClientPrograms builds the programs in dir, unless the environment names a build.
func installClientPrograms(dir string) (clientPrograms, error) {
	if built := os.Getenv(builtProgramsVar); built != "" {
		return clientPrograms{dir: built}, nil
	}

	progress("building the clients' programs")
	dir, err := filepath.Abs(dir)
	if err != nil {
		return clientPrograms{}, err
	}
	out, err := command(drillScript("install"), dir)
	if _, reason, skipped := strings.Cut(out, "skip: "); skipped {
		return clientPrograms{}, errors.New(reason)
	}
	return clientPrograms{dir: dir}, err
}

// clientProgram is a running producer or consumer.
type clientProgram struct {
	child    *exec.Cmd
	input    io.Writer
	output   *bufio.Scanner
	log      *os.File
	watchdog *time.Timer
}

// start runs a client against a system. The arguments are a topic, and for a consumer its group.
func (p clientPrograms) start(client string, sys *system, arguments ...string) (*clientProgram, error) {
	child := exec.Command(drillScript("start"), append([]string{"load", client, sys.addresses()}, arguments...)...)
	child.Env = append(os.Environ(), builtProgramsVar+"="+p.dir)
	child.SysProcAttr = process.EndWithParent()

	input, inputErr := child.StdinPipe()
	output, outputErr := child.StdoutPipe()
	log, logErr := os.CreateTemp("", "sluice-bench-client-")
	if err := errors.Join(inputErr, outputErr, logErr); err != nil {
		return nil, err
	}

	child.Stderr = log
	if err := errors.Join(os.Remove(log.Name()), child.Start()); err != nil {
		return nil, errors.Join(err, log.Close())
	}

	c := &clientProgram{child: child, input: input, output: bufio.NewScanner(output), log: log}
	c.watchdog = time.AfterFunc(clientPatience, c.kill)
	return c, nil
}

func (c *clientProgram) kill() {
	_ = c.child.Process.Kill() // It may have ended.
}

func (c *clientProgram) stop() {
	c.watchdog.Stop()
	c.kill()
	_ = c.child.Wait() // It was killed.
	_ = c.log.Close()  // Nothing reads it again.
}

// send starts a producer's round.
func (c *clientProgram) send(d time.Duration, rate int) error {
	_, err := fmt.Fprintln(c.input, d.Milliseconds(), rate)
	return err
}

// count waits for the program's next report.
func (c *clientProgram) count() (int64, error) {
	for c.output.Scan() {
		var n int64
		if _, err := fmt.Sscanf(c.output.Text(), "count %d", &n); err == nil {
			return n, nil
		}
		if _, err := fmt.Fprintln(c.log, c.output.Text()); err != nil { // Some clients log to standard output.
			return 0, err
		}
	}

	const shown = 4 << 10
	logged, err := io.ReadAll(io.NewSectionReader(c.log, 0, shown))
	return 0, errors.Join(fmt.Errorf("the client has failed, or was killed after %s: %s", clientPatience, logged), err)
}

// readUntil waits until a consumer reports at least so many records, or until it reports after the deadline. It returns that count.
func (c *clientProgram) readUntil(records int64, deadline time.Time) (int64, error) {
	for {
		n, err := c.count()
		if err != nil || n >= records || time.Now().After(deadline) {
			return n, err
		}
	}
}

// awaitRead waits until a consumer has read so many records.
func (c *clientProgram) awaitRead(records int64) (int64, error) {
	n, err := c.readUntil(records, time.Now().Add(clientPatience))
	if err == nil && n < records {
		return n, fmt.Errorf("the group has read only %d of %d records", n, records)
	}
	return n, err
}
