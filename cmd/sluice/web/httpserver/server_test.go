package httpserver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener whose clients choose their address.
type pipes struct {
	t        *testing.T
	accepted chan net.Conn
	failures chan error
	closed   chan struct{}
	once     sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case err := <-p.failures:
		return nil, err
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

type fromAddr struct {
	net.Conn
	addr netip.Addr
}

func (c fromAddr) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.addr, 1))
}

// send opens a connection from 192.0.2.host and sends a request, which may have further header lines after a newline.
func (p *pipes) send(host byte, request string) net.Conn {
	near, far := net.Pipe()
	p.t.Cleanup(func() { near.Close() })
	p.accepted <- fromAddr{far, netip.AddrFrom4([4]byte{192, 0, 2, host})}
	line, headers, _ := strings.Cut(request, "\n")
	go fmt.Fprintf(near, "%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n", line, headers)
	synctest.Wait()
	return near
}

// status reads a whole response. It returns 0 if the connection ends first.
func status(c net.Conn) int {
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return 0
	}
	return resp.StatusCode
}

func start(t *testing.T, o Options) *pipes {
	large := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 4*writeChunk)) })
	probes, mux := http.NewServeMux(), http.NewServeMux()
	probes.HandleFunc("/livez", func(http.ResponseWriter, *http.Request) {})
	probes.Handle("/metrics", Slots(4, large))
	mux.Handle("/large", large)
	mux.HandleFunc("/read", func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) })
	mux.HandleFunc("/work", func(http.ResponseWriter, *http.Request) { time.Sleep(time.Minute) })
	o.Logger = slog.New(slog.DiscardHandler)
	s, p := New(o), &pipes{t: t, accepted: make(chan net.Conn), failures: make(chan error), closed: make(chan struct{})}
	s.serve(p, false, Site{Probes: probes, Handler: mux, Reject: func(w http.ResponseWriter, status int, message string) {
		http.Error(w, message, status)
	}})
	t.Cleanup(func() {
		if err := s.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return p
}

func TestListenerSurvivesAcceptErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var results []error
		p := start(t, Options{Accepted: func(_ net.Addr, err error) { results = append(results, err) }})
		p.failures <- syscall.ENOBUFS
		p.failures <- syscall.ENOMEM

		if got := status(p.send(1, "GET /livez")); got != http.StatusOK {
			t.Errorf("status %d after the errors", got)
		}
		if want := []error{syscall.ENOBUFS, syscall.ENOMEM, nil}; !slices.Equal(results, want) {
			t.Errorf("reported %v, want %v", results, want)
		}
	})
}

func TestFullPortServesOtherAddresses(t *testing.T) {
	for _, request := range []string{
		"POST /read\nContent-Length: 10\r\n", "POST /livez\nContent-Length: 10\r\n", "GET /large", "GET /work", "GET /livez\nUnfinished: ",
	} {
		synctest.Test(t, func(t *testing.T) {
			p := start(t, Options{MaxConns: 8})
			working := p.send(1, "GET /work")
			for range 20 {
				p.send(2, request)
			}
			probe := p.send(3, "GET /livez")
			for range 20 {
				p.send(2, request)
			}
			if probed, worked := status(probe), status(working); probed != 200 || worked != 200 {
				t.Errorf("during %q the probe got %d, and the earlier request %d", request, probed, worked)
			}
		})
	}
}

func TestFullPortClosesWaitingConnectionFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, Options{MaxConns: 2})
		working, stalled := p.send(1, "GET /work"), p.send(1, "POST /read\nContent-Length: 10\r\n")
		time.Sleep(time.Second)
		if got := [...]int{status(p.send(1, "GET /livez")), status(stalled), status(working)}; got != [...]int{200, 0, 200} {
			t.Errorf("the probe, the stalled request and the working one got %v", got)
		}
	})
}

func TestOnlyConnectionsInUseAreReportedAsEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		evicted := make(chan netip.Addr, 2)
		p := start(t, Options{MaxConns: 1, Evicted: func(addr netip.Addr) { evicted <- addr }})
		status(p.send(1, "GET /livez"))
		synctest.Wait()
		p.send(2, "POST /read\nContent-Length: 10\r\n")
		time.Sleep(time.Second)
		status(p.send(3, "GET /livez"))
		if len(evicted) != 1 || (<-evicted).String() != "192.0.2.2" {
			t.Error("want one report, of the stalled request")
		}
	})
}

func TestWriteTimeoutSparesClientThatReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, Options{WriteTimeout: 30 * time.Second})
		stopped, slow := p.send(1, "GET /large"), p.send(1, "GET /large")
		for range 4 {
			time.Sleep(20 * time.Second)
			if _, err := io.CopyN(io.Discard, slow, writeChunk); err != nil {
				t.Fatalf("a client that reads slowly was disconnected: %v", err)
			}
		}
		if got := status(stopped); got != 0 {
			t.Errorf("a client that stopped reading got %d", got)
		}
	})
}

func TestUnreadScrapesDoNotStarveOthers(t *testing.T) {
	for name, c := range map[string]struct {
		request         string
		unread, scraper byte
	}{
		"same address": {"GET /metrics", 4, 1}, "other address": {"GET /metrics", 100, 2},
		"missing body": {"GET /metrics\nContent-Length: 10\r\n", 4, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := start(t, Options{})
			for range c.unread {
				p.send(1, c.request)
			}
			began := time.Now()
			if got := status(p.send(c.scraper, "GET /metrics")); got != 200 || time.Since(began) > slotPatience+time.Second {
				t.Errorf("%s: got %d after %v", name, got, time.Since(began))
			}
		})
	}
}

func TestLimitsPerAddressSpareProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, Options{
			AddressLimit:    func(netip.Addr) (int, bool) { return 1, true },
			ThrottleAddress: func(addr netip.Addr) (time.Duration, bool) { return 0, addr.As4()[3] != 2 },
		})
		working := p.send(1, "GET /work")
		expect := func(host byte, request string, want int) {
			t.Helper()
			if got := status(p.send(host, request)); got != want {
				t.Errorf("%s from host %d: got %d, want %d", request, host, got, want)
			}
		}
		for _, host := range []byte{1, 2} {
			expect(host, "GET /read", 429)
			expect(host, "GET /livez", 200)
			expect(host, "GET /metrics", 200)
		}
		expect(3, "GET /read", 200)
		status(working)
		expect(1, "GET /read", 200)
	})
}

func TestFailedLoginsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, proxy, errWrong := NewLogins(10), netip.MustParseAddr("192.0.2.1"), errors.New("wrong password")
		accepts := func(addr netip.Addr, user string) bool {
			wait, err := l.Try(addr, user, "right", func() error { return nil })
			return wait == 0 && err == nil
		}
		// try sends 100 wrong logins in parallel, and counts the results. Each # stands for the number of the attempt.
		try := func(user, password string) int64 {
			var results atomic.Int64
			var guesses sync.WaitGroup
			for i := range 100 {
				guesses.Go(func() {
					numbered := strings.NewReplacer("#", fmt.Sprint(i)).Replace
					if wait, _ := l.Try(proxy, numbered(user), numbered(password), func() error { time.Sleep(time.Millisecond); return errWrong }); wait == 0 {
						results.Add(1)
					}
				})
			}
			guesses.Wait()
			return results.Load()
		}
		for i := range 20 {
			if try(fmt.Sprint("stale", i), "old") != 10 {
				t.Fatal("a name does not get exactly 10 results")
			}
		}
		if try("admin", "#") != 10 || accepts(proxy, "admin") || !accepts(proxy, "alice") {
			t.Fatal("stale passwords and guesses must block their own names, and no other")
		}
		if try("user#", "common") != 10 || accepts(proxy, "bob") {
			t.Error("an address does not get exactly 40 different guesses")
		}
		if !accepts(proxy, "alice") || !accepts(proxy.Next(), "admin") {
			t.Error("the guesses lock out a known user or another address")
		}
		if try("alice", "#") != 10 || accepts(proxy, "alice") {
			t.Error("the password of a known user can be guessed without a limit")
		}
		if time.Sleep(7 * time.Second); !accepts(proxy, "admin") {
			t.Error("the allowance does not recover")
		}
		addr := proxy
		for range 2 * maxLoginEntries {
			addr = addr.Next()
			l.Try(addr, "admin", "wrong", func() error { return errWrong })
		}
		if len(l.entries) > maxLoginEntries+1 || accepts(addr.Next(), "admin") {
			t.Errorf("many addresses evade the limit, or fill %d entries", len(l.entries))
		}
	})
}
