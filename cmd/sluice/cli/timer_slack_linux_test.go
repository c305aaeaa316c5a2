//go:build !cgo

package cli

import (
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestServeRaisesTimerSlack(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))

	const kernelDefault = 50 * time.Microsecond
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(kernelDefault), 0); errno != 0 {
		t.Fatal(errno)
	}

	f := offline(t)
	r := f.background(nil, "serve", "--data", filepath.Join(f.dir, "data"),
		"--override", "listeners=PLAINTEXT://127.0.0.1:0", "--override", "sluice.http.listeners=127.0.0.1:0")
	readyLine(t, r)

	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(slack) <= kernelDefault {
		t.Errorf("the timer slack is %s (%v), want more than %s", time.Duration(slack), err, kernelDefault)
	}
	if code := r.stop(); code != 0 {
		t.Fatalf("exit %d\n%s", code, r.errOut.String())
	}
}
