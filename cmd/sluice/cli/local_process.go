package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// process names a process of this machine for good: a number alone comes back for another program.
type process struct {
	PID   int    `json:"pid"` // 0: none
	Began string `json:"began"`
}

// alive tells whether the process is there still: it, not one that was given its number later.
func (p process) alive() bool {
	if p.PID <= 0 || p.Began == "" {
		return false
	}
	began, ok := beganOf(p.PID)
	return ok && began == p.Began
}

// signal sends a signal to the process, and to no other: the handle is taken before the check.
func (p process) signal(s syscall.Signal) error {
	h, err := os.FindProcess(p.PID)
	if err != nil {
		return nil // it is gone
	}
	defer func() { _ = h.Release() }()
	if !p.alive() {
		return nil
	}
	if err := h.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %v to process %d: %w", s, p.PID, err)
	}
	return nil
}

// beganOf tells when a process began, in whatever words the system has for it. A process that has ended
// and that nobody has waited for is not there.
func beganOf(pid int) (string, bool) {
	if _, err := os.Stat("/proc/self/stat"); err != nil {
		return beganByPS(pid)
	}
	stat, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if err != nil {
		return "", false
	}
	// The name in parentheses may hold anything; state is the first behind it, the start the 20th.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 20 || fields[0] == "Z" || fields[0] == "X" {
		return "", false
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", false
	}
	return strings.TrimSpace(string(boot)) + ":" + fields[19], true
}

// beganByPS is beganOf where there is no /proc.
func beganByPS(pid int) (string, bool) {
	out, err := exec.Command("ps", "-o", "stat=,lstart=", "-p", strconv.Itoa(pid)).Output()
	state, began, ok := strings.Cut(strings.TrimSpace(string(out)), " ")
	if err != nil || !ok || strings.HasPrefix(state, "Z") {
		return "", false
	}
	return strings.TrimSpace(began), true
}

// launch starts a broker's process in a session of its own, and notes it in local.json.
func (e *env) launch(l *local, b *localBroker) error {
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the sluice executable: %w", err)
	}
	output, err := os.OpenFile(l.log(b), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("open the log file of broker %d: %w", b.Broker, err)
	}
	defer output.Close()
	command := exec.Command(binary, l.arguments(b)...)
	command.Stdout, command.Stderr, command.Dir = output, output, l.dir
	// What is set for another broker must not reach these; --override does.
	command.Env = slices.DeleteFunc(slices.Clone(e.environ), func(v string) bool {
		return strings.HasPrefix(v, "KAFKA_") || strings.HasPrefix(v, "NOTIFY_SOCKET=")
	})
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := command.Start(); err != nil {
		return fmt.Errorf("start broker %d: %w", b.Broker, err)
	}
	pid := command.Process.Pid
	began, ok := beganOf(pid)
	if !ok {
		_ = command.Wait() // it has ended
		return l.ended(b)
	}
	b.Process = process{PID: pid, Began: began}
	err = l.save()
	if err != nil { // nobody could find it again
		err = errors.Join(err, command.Process.Kill())
	}
	return errors.Join(err, command.Process.Release())
}

// arguments is the command line of a broker. The founders name each other, in the same words on each
// start; who came later names the founders.
func (l *local) arguments(b *localBroker) []string {
	var seeds []string
	for i := range l.state.Founders {
		seeds = append(seeds, l.state.Brokers[i].peer())
	}
	overrides := []string{
		fmt.Sprint("default.replication.factor=", min(l.state.Founders, 3)),
		"sluice.schema.registry.listeners=" + l.registryListener(b), "sluice.schema.registry.port.fallback=true",
		"sluice.data.ephemeral=true",
	}
	if n := l.state.InternalPartitions; n > 0 {
		for _, topic := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
			overrides = append(overrides, fmt.Sprint(topic, ".num.partitions=", n))
		}
	}
	for _, given := range l.state.Overrides { // The broker would warn of a default that stays beside the user's value.
		key, _, _ := strings.Cut(given, "=")
		overrides = slices.DeleteFunc(overrides, func(o string) bool { return strings.HasPrefix(o, key+"=") })
	}
	overrides = append(overrides, l.state.Overrides...)
	overrides = append(overrides, fmt.Sprint("node.id=", b.Broker), "listeners=PLAINTEXT://"+b.address(),
		"sluice.peer.listener="+b.peer(), "sluice.http.listeners="+b.http())
	args := []string{"serve", "--data", l.data(b), "--seeds", strings.Join(seeds, ",")}
	for _, o := range overrides {
		args = append(args, "--override", o)
	}
	return args
}

// ended is the error about a broker that ended by itself, with its last words.
func (l *local) ended(b *localBroker) error {
	last := "no output"
	if text, err := os.ReadFile(l.log(b)); err == nil {
		if lines := strings.Split(strings.TrimSpace(string(text)), "\n"); lines[0] != "" {
			last = lines[len(lines)-1]
		}
	}
	return failf(exitFailed, "broker %d exited during startup: %s; see %s", b.Broker, last, l.log(b))
}

// end signals brokers and waits until they are gone; who is not within the bound is killed.
func (l *local) end(brokers []*localBroker, s syscall.Signal, bound time.Duration) error {
	var errs []error
	for _, b := range brokers {
		errs = append(errs, b.Process.signal(s))
	}
	gone := func() bool {
		return !slices.ContainsFunc(brokers, func(b *localBroker) bool { return b.Process.alive() })
	}
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	for !gone() && pause(ctx, lookAgain) {
	}
	if !gone() && s != syscall.SIGKILL {
		return errors.Join(append(errs, l.end(brokers, syscall.SIGKILL, killBound))...)
	}
	for _, b := range brokers {
		if b.Process.alive() {
			errs = append(errs, failf(exitUnreachable, "broker %d (process %d) did not exit", b.Broker, b.Process.PID))
			continue
		}
		b.Process = process{}
	}
	return errors.Join(append(errs, l.save())...)
}

// killBound is how long the system may take to end a process that was killed.
const killBound = 5 * time.Second

// lookAgain is how long a verb waits before it looks again whether something has happened on this machine.
const lookAgain = 20 * time.Millisecond

// pause waits; false: ctx has ended.
func pause(ctx context.Context, d time.Duration) bool { return task.Sleep(ctx, clock.System, d) == nil }
