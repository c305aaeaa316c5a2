//go:build !cgo

package timerslack

import (
	"errors"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func prepare(t *testing.T, processors int, slack time.Duration) {
	t.Helper()
	before := runtime.GOMAXPROCS(processors)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })

	if err := set(slack); err != nil {
		t.Fatal(err)
	}
}

func TestRaise(t *testing.T) {
	for _, c := range []struct {
		name         string
		processors   int
		before, want time.Duration
	}{
		{name: "the kernel's default", processors: 2, before: 50 * time.Microsecond, want: 500 * time.Microsecond},
		{name: "one processor", processors: 1, before: 50 * time.Microsecond, want: 50 * time.Microsecond},
		{name: "an operator's lower slack", processors: 2, before: 49 * time.Microsecond, want: 49 * time.Microsecond},
		{name: "an operator's higher slack", processors: 2, before: 2 * time.Millisecond, want: 2 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			prepare(t, c.processors, c.before)
			if err := Raise(); err != nil {
				t.Fatal(err)
			}

			// The runtime ends the process if the threads return different values.
			got, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_GET_TIMERSLACK, 0, 0)
			if errno != 0 {
				t.Fatal(errno)
			}
			if time.Duration(got) != c.want {
				t.Errorf("the timer slack is %s, want %s", time.Duration(got), c.want)
			}
		})
	}
}

func TestRaiseFailsIfSignalsCannotQueue(t *testing.T) {
	prepare(t, 2, kernelDefault)

	var before unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_SIGPENDING, &before); err != nil {
		t.Fatal(err)
	}

	for _, limit := range []uint64{0, 1, 4} {
		if err := unix.Setrlimit(unix.RLIMIT_SIGPENDING, &unix.Rlimit{Cur: limit, Max: before.Max}); err != nil {
			t.Fatal(err)
		}
		if err := Raise(); !errors.Is(err, unix.EAGAIN) {
			t.Errorf("with a limit of %d, Raise returned %v, want EAGAIN", limit, err)
		}
	}
	if err := unix.Setrlimit(unix.RLIMIT_SIGPENDING, &before); err != nil {
		t.Fatal(err)
	}
}

func TestSignalQueueMustFitAllThreads(t *testing.T) {
	for fields, fits := range map[string]bool{
		"Threads:\t8\nSigQ:\t0/64":                   true,
		"Threads:\t8\nSigQ:\t3/18446744073709551615": true,
		"Threads:\t8\nSigQ:\t0/1":                    false,
		"Threads:\t8\nSigQ:\t63/64":                  false,
		"Threads:\t8\nSigQ:\t70/64":                  false,
		"Threads:\t64\nSigQ:\t0/64":                  false,
		"Threads:\t8":                                false,
		"SigQ:\t0/64":                                false,
	} {
		if err := checkSignalQueue("Name:\tsluice\n"+fields+"\nSigPnd:\t0\n", 2); (err == nil) != fits {
			t.Errorf("%q: %v", fields, err)
		}
	}
}
