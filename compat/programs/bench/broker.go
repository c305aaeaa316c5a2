package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// broker is one process of a system. Both kinds are started by the command line that argv holds, so
// that the time from exec to the first answer is measured alike.
type broker struct {
	name    string
	address string
	http    string // address of the profiles, ours alone
	far     string // address of a listener behind the link, with -distances
	argv    []string
	format  []string // the command that prepares an empty data directory, if it needs one
	env     []string
	output  string
	child   *exec.Cmd
}

func (b *broker) pid() int { return b.child.Process.Pid }

// launch executes the broker.
func (b *broker) launch() error {
	free, err := net.Listen("tcp", b.address) // Otherwise the load would go to another process that has the port.
	if err != nil {
		return fmt.Errorf("%s: %w", b.name, err)
	}
	free.Close()
	out, err := os.OpenFile(b.output, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer out.Close()
	b.child = exec.Command(b.argv[0], b.argv[1:]...)
	b.child.Env = append(os.Environ(), b.env...)
	b.child.Stdout, b.child.Stderr = out, out
	b.child.SysProcAttr = process.EndWithParent()
	if err := b.child.Start(); err != nil {
		b.child = nil
		return err
	}
	return nil
}

// startWithin is much: three JVMs on a busy machine take their time.
const startWithin = 10 * time.Minute

// await waits until the broker answers an ApiVersions request.
func (b *broker) await() error {
	for began := time.Now(); time.Since(began) < startWithin; time.Sleep(time.Millisecond) {
		if askVersions(b.address) == nil {
			return nil
		}
		if state, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", b.pid())); err != nil || strings.Contains(string(state), ") Z ") {
			return fmt.Errorf("%s: it ended, see %s", b.name, b.output)
		}
	}
	return fmt.Errorf("%s: no answer within %s, see %s", b.name, startWithin, b.output)
}

// signal sends s to the broker, if it runs.
func (b *broker) signal(s syscall.Signal) {
	if b.child != nil {
		_ = b.child.Process.Signal(s) // it may have ended by itself
	}
}

// stopWithin is how long a broker may take to stop in order: the last of Kafka's wait for a quorum.
const stopWithin = 20 * time.Second

// reap waits for the end of the process, and sees to it in the end.
func (b *broker) reap() {
	if b.child == nil {
		return
	}
	late := time.AfterFunc(stopWithin, func() { _ = b.child.Process.Kill() })
	_ = b.child.Wait() // how it ended is in its output
	late.Stop()
	b.child = nil
}

// askVersions sends ApiVersions v0 on a new connection and waits for the answer.
func askVersions(address string) error {
	c, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	request := binary.BigEndian.AppendUint32(nil, 10)
	request = append(request, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff) // key, version, correlation id, null client id
	if _, err := c.Write(request); err != nil {
		return err
	}
	head := make([]byte, 10)
	if _, err := io.ReadFull(c, head); err != nil {
		return err
	}
	if code := binary.BigEndian.Uint16(head[8:]); code != 0 {
		return fmt.Errorf("ApiVersions: error %d", code)
	}
	return nil
}
