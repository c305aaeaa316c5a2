package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// Cmd is an exec.Cmd for sluice.
type Cmd struct {
	// Program is the binary, after any program that runs it. A World ignores it.
	Program []string
	Args    []string
	// Env is added to the environment.
	Env            []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// DataDir is set for a broker. In a World it names the broker's machine.
	DataDir string

	ctx     context.Context
	running Running
	done    chan struct{}
	err     error // set before done is closed
}

// Command returns a command that is killed when ctx ends.
func Command(ctx context.Context, program []string, args ...string) *Cmd {
	return &Cmd{Program: program, Args: args, ctx: ctx}
}

// ExitError is how a command of a World ends unless its status is 0. The status is -1 if it was killed.
type ExitError int

func (e ExitError) Error() string {
	if e < 0 {
		return "signal: killed"
	}
	return fmt.Sprint("exit status ", int(e))
}

// ExitCode returns the status.
func (e ExitError) ExitCode() int { return int(e) }

// Status returns the exit status in the error of a command or broker, or -1 if it has none.
func Status(err error) int {
	var exit interface{ ExitCode() int }
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.ExitCode()
	}
	return -1
}

// Start starts the command without waiting for it.
func (c *Cmd) Start() error {
	if world != nil {
		c.running = world.Start(c)
	} else {
		cmd := exec.Command(c.Program[0], slices.Concat(c.Program[1:], c.Args)...)
		cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = append(os.Environ(), c.Env...), c.Stdin, c.Stdout, c.Stderr
		cmd.SysProcAttr = EndWithParent()
		cmd.WaitDelay = time.Second // Wait fails if a child outlives the command and keeps its output open.
		if err := cmd.Start(); err != nil {
			return err
		}
		c.running = child{cmd}
	}
	c.done = make(chan struct{})
	go func() {
		defer close(c.done)
		defer context.AfterFunc(c.ctx, func() { _ = c.Kill() })()
		c.err = c.running.Wait()
	}()
	return nil
}

type child struct{ *exec.Cmd }

func (c child) Signal(s syscall.Signal) error { return c.Process.Signal(s) }
func (c child) PID() int                      { return c.Process.Pid }

// Done is closed when the started command has ended.
func (c *Cmd) Done() <-chan struct{} { return c.done }

// Wait returns how the started command ended. It may be called more than once.
func (c *Cmd) Wait() error {
	<-c.done
	return c.err
}

// ExitCode waits for the command, and returns its status, or -1 if it did not start or was killed.
func (c *Cmd) ExitCode() int {
	if c.done == nil {
		return -1
	}
	return Status(c.Wait())
}

// Signal sends SIGTERM, SIGINT, SIGHUP, SIGKILL, SIGSTOP or SIGCONT. It fails if the command has ended, and Done is then closed.
func (c *Cmd) Signal(s syscall.Signal) error {
	err := c.running.Signal(s)
	if errors.Is(err, os.ErrProcessDone) {
		<-c.done
	}
	return err
}

// Kill sends SIGKILL.
func (c *Cmd) Kill() error { return c.Signal(syscall.SIGKILL) }

// PID identifies the started command. In a World it is no process id.
func (c *Cmd) PID() int { return c.running.PID() }

// Run starts the command and waits for it.
func (c *Cmd) Run() error {
	if err := c.Start(); err != nil {
		return err
	}
	return c.Wait()
}

// CombinedOutput is Run that returns standard output and standard error, in the order written.
func (c *Cmd) CombinedOutput() ([]byte, error) {
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, &out
	err := c.Run()
	return out.Bytes(), err
}
