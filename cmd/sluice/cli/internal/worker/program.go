package worker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// RejectStatus is the exit status that rejects a job: EX_DATAERR of sysexits.h.
	RejectStatus = 65
	envPrefix    = "SLUICE_JOB_"
	// killAfter is the time between SIGTERM and SIGKILL, while the job has its lock.
	killAfter = 2 * time.Second
)

// Program returns a handler that runs a command in a process group of its own, so that Ctrl-C lets it finish.
// The writers must be safe for concurrent use.
func Program(args, environ []string, stdout, stderr io.Writer) (Handler, error) {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return nil, err
	}
	environ = slices.DeleteFunc(slices.Clone(environ), func(v string) bool { return strings.HasPrefix(v, envPrefix) })
	return func(ctx context.Context, j Job) (Outcome, error) {
		if err := j.checkSize(false); err != nil {
			return Reject, err
		}
		cmd := exec.CommandContext(ctx, path, args[1:]...)
		cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = slices.Clone(environ), bytes.NewReader(j.Value), stdout, stderr
		if j.output != nil {
			cmd.Stderr = io.MultiWriter(j.output, stderr)
		}
		for name, value := range j.fields(false) {
			cmd.Env = append(cmd.Env, envPrefix+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
		}
		cmd.SysProcAttr, cmd.WaitDelay = processAttributes(), killAfter
		cmd.Cancel = func() error {
			if j.locked.Err() != nil { // A SIGTERM could start the job's clean-up before the kill arrives.
				return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			}
			return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		}
		runtime.LockOSThread() // Linux sends the parent's death signal when this thread ends
		defer runtime.UnlockOSThread()
		if err := cmd.Start(); ctx.Err() != nil && err != nil {
			return Release, err
		} else if err != nil {
			return Release, FatalError{err}
		}
		kill := func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // The group may have ended.
		defer context.AfterFunc(j.locked, kill)()
		err := cmd.Wait()
		if ctx.Err() != nil { // also if the program has exited with 0 on the signal
			kill() // its children
			return Release, errors.Join(err, ctx.Err())
		}
		switch cmd.ProcessState.ExitCode() {
		case 0:
			return Accept, nil
		case RejectStatus:
			return Reject, err
		}
		return Release, err
	}, nil
}
