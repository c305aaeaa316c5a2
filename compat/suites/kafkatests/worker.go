package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The time for one test. Those of Streams and Connect start several applications, and some wait for minutes.
const (
	brokerTimeLimit    = 4 * time.Minute
	frameworkTimeLimit = 10 * time.Minute
)

// eventPrefix marks the lines of a JVM's output that are events. Their fields are separated by tabs:
//
//	started   TEST  DESCRIPTION
//	result    TEST  OUTCOME  NOTES  DETAIL
//	finished  METHOD
//	done
const eventPrefix = "@@\t"

// namespaces are the arguments of unshare. Tests use fixed ports and made-up addresses, so each JVM gets a network
// without a route out. Its brokers and its files cannot outlive it.
var namespaces = []string{
	"--user", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
	"sh", "-c", `ip link set lo up && mount -t tmpfs tmpfs "$0" && cd "$0" && exec "$@"`,
}

var workerFlags = slices.Concat(cheapJVM, []string{
	"-Xms192m", "-Xmx2g", "-XX:+ExitOnOutOfMemoryError", "-XX:ReservedCodeCacheSize=200m",
	"-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",
	"-Djava.net.preferIPv4Stack=true",
	"--add-opens=java.base/java.io=ALL-UNNAMED",
	"--add-opens=java.base/java.lang=ALL-UNNAMED",
	"--add-opens=java.base/java.nio=ALL-UNNAMED",
	"--add-opens=java.base/java.time=ALL-UNNAMED",
	"--add-opens=java.base/java.util=ALL-UNNAMED",
	"--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED",
})

var errWorkerEnded = errors.New("the JVM ended, or was killed because it made no progress")

// A worker is a JVM that runs Worker.java.
type worker struct {
	section section
	limit   time.Duration
	cmd     *exec.Cmd
	kill    context.CancelFunc
	input   io.WriteCloser
	output  *bufio.Reader
}

func startWorker(ctx context.Context, r *run, s section) (*worker, error) {
	w := &worker{section: s, limit: frameworkTimeLimit}
	if s.Suite == brokerSuite {
		w.limit = brokerTimeLimit
	}

	args := slices.Concat(namespaces, []string{r.path(dataDir), "java"}, workerFlags, w.properties(r))
	// Mockito would otherwise attach to its JVM by the process id, which is the same in every namespace.
	args = append(args, "-javaagent:"+r.installed.agents[s.Version])
	args = append(args, "-cp", r.installed.classPaths[s.Version], "harness.Worker")
	ctx, w.kill = context.WithCancel(ctx)
	w.cmd = exec.CommandContext(ctx, "unshare", args...)
	// An interrupt from the terminal must not reach the brokers, or it would fail the tests that are running.
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	if err := w.start(); err != nil {
		w.kill()
		return nil, err
	}
	return w, nil
}

// properties are what Options.java and the logger's configuration read.
func (w *worker) properties(r *run) []string {
	properties := []string{
		"-Djava.io.tmpdir=" + r.path(dataDir),
		fmt.Sprintf("-Dharness.seconds=%.0f", w.limit.Seconds()),
		fmt.Sprintf("-Dharness.replicated=%t", r.options.Replicated),
	}
	if !r.options.Kafka {
		properties = append(properties, "-Dharness.binary="+r.path(binaryFile))
	}
	if r.options.debug {
		properties = append(properties, "-Dharness.logger=DEBUG", "-Dharness.appender=DEBUG")
	}
	return properties
}

func (w *worker) start() (err error) {
	if w.input, err = w.cmd.StdinPipe(); err != nil {
		return err
	}
	output, err := w.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	w.cmd.Stderr = w.cmd.Stdout
	w.output = bufio.NewReader(output)
	return w.cmd.Start()
}

// run runs a batch. It copies the JVM's output to the transcript, and passes the fields of each event to handle.
func (w *worker) run(b batch, transcript io.Writer, handle func(event []string) error) error {
	// The JVM interrupts a test at its limit. This is for a test that ignores that.
	patience := w.limit + time.Minute
	watchdog := time.AfterFunc(patience, w.kill)
	defer watchdog.Stop()

	// If the JVM has ended, this fails, and its output says why.
	fmt.Fprintf(w.input, "%s\t%s\n", b.Class, strings.Join(b.methods, "\t"))

	for {
		line, readErr := w.output.ReadString('\n')
		if _, err := io.WriteString(transcript, line); err != nil {
			return err
		}
		if readErr != nil {
			return errWorkerEnded
		}

		event, isEvent := strings.CutPrefix(strings.TrimSuffix(line, "\n"), eventPrefix)
		if !isEvent {
			continue
		}
		if event == "done" {
			return nil
		}
		watchdog.Reset(patience)
		if err := handle(strings.Split(event, "\t")); err != nil {
			return err
		}
	}
}

// stop ends the JVM, and returns the CPU time that it and its brokers have used.
func (w *worker) stop() time.Duration {
	defer w.kill()
	timeout := time.AfterFunc(10*time.Second, w.kill)
	defer timeout.Stop()

	w.input.Close()
	// The results say how the tests ended, so the exit status adds nothing.
	_, _ = io.Copy(io.Discard, w.output)
	_ = w.cmd.Wait()
	return w.cmd.ProcessState.UserTime() + w.cmd.ProcessState.SystemTime()
}
