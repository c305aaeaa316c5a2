package chaos

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

// proxies is a network of this process's: each listener of a broker is reached through one of ours, which
// holds back the bytes of a direction that is cut and sends them on when it heals.
//
//	broker 1 ──▶ 127.0.0.1:front of 2 ──▶ gate 1→2 ──▶ 127.0.0.1:listener of 2
//	         ◀────────────────────────── gate 2→1 ◀──
//
// Who dials is found out by the process that owns the socket.
type proxies struct {
	t     testing.TB
	pid   func(broker int) int
	sites []site
	wg    sync.WaitGroup

	mu    sync.Mutex
	gates map[[2]int]chan struct{} // of directions that are cut; closed when they heal
	open  map[net.Conn]struct{}
	done  chan struct{}
}

func newProxies(t testing.TB, n int, pid func(int) int) *proxies {
	p := &proxies{t: t, pid: pid, sites: make([]site, n+1), gates: map[[2]int]chan struct{}{},
		open: map[net.Conn]struct{}{}, done: make(chan struct{})}
	t.Cleanup(p.close)
	for i := 1; i <= n; i++ {
		s := site{client: cluster.FreeAddress(t), peer: cluster.FreeAddress(t)}
		s.toClient, s.toPeer = p.front(i, s.client), p.front(i, s.peer)
		p.sites[i] = s
	}
	return p
}

func (p *proxies) site(n int) site { return p.sites[n] }

func (p *proxies) cut(from, to int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if way := [2]int{from, to}; p.gates[way] == nil {
		p.gates[way] = make(chan struct{})
	}
}

func (p *proxies) heal(from, to int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if way := [2]int{from, to}; p.gates[way] != nil {
		close(p.gates[way])
		delete(p.gates, way)
	}
}

// pass waits until a direction is open; false when the test is over.
func (p *proxies) pass(from, to int) bool {
	for {
		p.mu.Lock()
		gate := p.gates[[2]int{from, to}]
		p.mu.Unlock()
		if gate == nil {
			return true
		}
		select {
		case <-gate:
		case <-p.done:
			return false
		}
	}
}

// front opens the listener through which others reach one of broker n's.
func (p *proxies) front(n int, behind string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		p.t.Fatal(err)
	}
	p.wg.Go(func() {
		<-p.done
		l.Close()
	})
	p.wg.Go(func() {
		for {
			c, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil && p.keep(c) {
				p.wg.Go(func() { p.serve(c, n, behind) })
			}
		}
	})
	return l.Addr().String()
}

// keep notes a connection for close; false, and it is closed, when the test is over.
func (p *proxies) keep(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.done:
		c.Close()
		return false
	default:
		p.open[c] = struct{}{}
		return true
	}
}

func (p *proxies) end(c net.Conn) {
	p.mu.Lock()
	delete(p.open, c)
	p.mu.Unlock()
	c.Close()
}

// serve connects who dialled with broker n. A connection takes both directions.
func (p *proxies) serve(c net.Conn, n int, behind string) {
	defer p.end(c)
	from := p.dialler(c)
	if !p.pass(from, n) || !p.pass(n, from) {
		return
	}
	b, err := net.DialTimeout("tcp", behind, time.Second)
	if err != nil {
		_ = c.(*net.TCPConn).SetLinger(0) // nobody is there: a reset says it sooner than an end
		return
	}
	if !p.keep(b) {
		return
	}
	defer p.end(b)
	var back sync.WaitGroup
	back.Go(func() { p.carry(c, b, n, from) })
	p.carry(b, c, from, n)
	back.Wait()
}

// carry copies what from sends to to. The end of a connection is a message, too, and waits like the others.
func (p *proxies) carry(dst, src net.Conn, from, to int) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := src.Read(buffer)
		if !p.pass(from, to) {
			break
		}
		if n > 0 {
			if _, werr := dst.Write(buffer[:n]); werr != nil {
				err = werr
			}
		}
		if err != nil {
			break
		}
	}
	dst.Close()
}

func (p *proxies) close() {
	p.mu.Lock()
	close(p.done)
	for c := range p.open {
		c.Close()
	}
	p.mu.Unlock()
	p.wg.Wait()
}

// dialler is the broker whose process is at the other end of c; clients when it is none.
func (p *proxies) dialler(c net.Conn) int {
	inode, err := socketOf(c.RemoteAddr().(*net.TCPAddr).Port, c.LocalAddr().(*net.TCPAddr).Port)
	if err != nil {
		return clients // its process is gone
	}
	for n := 1; n < len(p.sites); n++ {
		fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.pid(n)))
		for _, fd := range fds {
			if at, err := os.Readlink(fd); err == nil && at == "socket:["+inode+"]" {
				return n
			}
		}
	}
	return clients
}

// socketOf finds the inode of the socket on loopback that is bound to one port and connected to another.
func socketOf(local, remote int) (string, error) {
	table, err := os.ReadFile("/proc/self/net/tcp")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line) // sl, local, remote, state, queues, timer, retransmits, uid, timeout, inode
		if len(f) > 9 && strings.HasSuffix(f[1], fmt.Sprintf(":%04X", local)) &&
			strings.HasSuffix(f[2], fmt.Sprintf(":%04X", remote)) {
			return f[9], nil
		}
	}
	return "", io.EOF
}
