//go:build !cgo

package timerslack

import (
	"fmt"
	"runtime"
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
	return set(raised)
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
