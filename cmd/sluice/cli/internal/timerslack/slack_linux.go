//go:build !cgo

package timerslack

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	kernelDefault = 50 * time.Microsecond
	// raised also sets how long the runtime takes to reassign the processor of a goroutine that waits for the disk: up
	// to two sleeps of the monitor thread.
	raised = 500 * time.Microsecond
)

// Raise sets the timer slack of every thread, and new threads inherit it. It keeps a slack other than the kernel's
// default, which the operator has chosen.
//
// Raise stops the process until each thread has handled a signal, so call it before any may wait for a disk.
func Raise() error {
	if runtime.GOMAXPROCS(0) == 1 { // Every sync would stop the broker until the monitor thread wakes.
		return nil
	}

	current, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return fmt.Errorf("read the timer slack: %w", err)
	}
	if time.Duration(current) != kernelDefault {
		return nil
	}

	if err := probeSignals(); err != nil {
		return fmt.Errorf("queue a signal: %w", err)
	}

	status, err := os.ReadFile("/proc/self/status")
	if err == nil {
		err = checkSignalQueue(string(status), runtime.GOMAXPROCS(0))
	}
	if err != nil {
		return fmt.Errorf("check the signal queue: %w", err)
	}
	return set(raised)
}

// checkSignalQueue fails unless the process's status, in the format of proc_pid_status(5), leaves space for a signal to
// every thread at once. The runtime ignores a signal that the kernel does not queue, and waits forever for its thread.
func checkSignalQueue(status string, processors int) error {
	var threads, queued, limit uint64
	_, text, _ := strings.Cut(status, "\nThreads:")
	if _, err := fmt.Sscanf(text, "%d", &threads); err != nil {
		return fmt.Errorf("read Threads: %w", err)
	}
	_, text, _ = strings.Cut(status, "\nSigQ:")
	if _, err := fmt.Sscanf(text, "%d/%d", &queued, &limit); err != nil {
		return fmt.Errorf("read SigQ: %w", err)
	}

	// Each processor may still start a thread, and each thread may also have a preemption signal pending.
	needed := 2 * (threads + uint64(processors))
	if queued+needed > limit {
		return fmt.Errorf("RLIMIT_SIGPENDING is %d, and %d are needed: %w", limit, queued+needed, unix.EAGAIN)
	}
	return nil
}

// probeSignals fails if the runtime cannot signal its threads, for which it would then wait forever. That happens when
// RLIMIT_SIGPENDING is exhausted, and under old versions of QEMU.
func probeSignals() error {
	const perThreadSignal = 33 // The runtime ignores it outside of AllThreadsSyscall.

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return unix.Tgkill(unix.Getpid(), unix.Gettid(), perThreadSignal)
}

// set changes all threads, because changing the monitor thread alone needs CAP_SYS_NICE.
func set(slack time.Duration) error {
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(slack), 0)
	if errno != 0 {
		return fmt.Errorf("set the timer slack: %w", errno)
	}
	return nil
}
