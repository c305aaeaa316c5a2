package httpbudget

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const poolBytes = memory.DefaultLimit / 8

// echo responds with the body, or with ?n= bytes.
var echo = Wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, "bad body", http.StatusBadRequest)
		return
	}
	var n int
	if _, err := fmt.Sscan(r.URL.Query().Get("n"), &n); err == nil {
		body = make([]byte, n)
	}
	w.WriteHeader(http.StatusAccepted)
	w.Write(body)
}), nil)

func occupy(t *testing.T, halves int) {
	for range halves {
		h := memory.HTTP.NewHold()
		h.Set(poolBytes / 2)
		t.Cleanup(h.Release)
	}
}

func TestFullPoolRejectsOnlyLargeRequests(t *testing.T) {
	large := strings.Repeat("x", 1<<20)
	for _, c := range []struct {
		halves               int
		method, target, body string
		status               int
	}{
		{0, "POST", "/", large, 202},
		{2, "POST", "/", large, 503},
		{4, "POST", "/", "small", 202},
		{2, "GET", "/?n=1000000", "", 202},
		{4, "GET", "/?n=1000000", "", 503},
		{4, "POST", "/?n=1000000", "", 202},
		{4, "GET", "/?n=100", "", 202},
	} {
		for _, body := range []io.Reader{strings.NewReader(c.body), io.MultiReader(strings.NewReader(c.body))} {
			synctest.Test(t, func(t *testing.T) {
				occupy(t, c.halves)
				w := httptest.NewRecorder()
				echo.ServeHTTP(w, httptest.NewRequest(c.method, c.target, body))
				got := w.Body.String()
				if w.Code != c.status || c.status == 503 && got != memory.ErrFull.Error()+"\n" || c.status == 202 && c.body != "" && got != c.body {
					t.Errorf("%s %s with %d bytes and %d halves in use: %d %.80q", c.method, c.target, len(c.body), c.halves, w.Code, got)
				}
			})
		}
	}
	if n := memory.HTTP.Used(); n != 0 {
		t.Errorf("%d bytes are still charged", n)
	}
}

func TestOversizedBodyIsRejectedWithoutWaiting(t *testing.T) {
	occupy(t, 2)
	Wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		LimitBody(w, r, 100)
		if _, err := io.ReadAll(r.Body); !errors.As(err, new(*http.MaxBytesError)) {
			t.Errorf("got %v", err)
		}
	}), nil).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/", bytes.NewReader(make([]byte, 1<<20))))
}

// oneConn is a listener that accepts one connection.
type oneConn struct{ net.Conn }

func (l *oneConn) Accept() (net.Conn, error) {
	c := l.Conn
	if l.Conn = nil; c == nil {
		return nil, io.EOF
	}
	return c, nil
}
func (*oneConn) Close() error   { return nil }
func (*oneConn) Addr() net.Addr { return &net.TCPAddr{} }

func TestStalledClientLosesItsMemory(t *testing.T) {
	for _, request := range []string{
		"GET /?n=1000000 HTTP/1.1\r\nHost: h\r\n\r\n",
		"POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 1000000\r\n\r\npart",
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			defer client.Close()
			http.Serve(&oneConn{server}, echo)
			io.WriteString(client, request)
			time.Sleep(time.Minute)
			if memory.HTTP.Used() < 900_000 {
				t.Errorf("%q holds %d bytes", request, memory.HTTP.Used())
			}
			occupy(t, 2)
			time.Sleep(time.Second)
			memory.HTTP.Full() // the next request
			synctest.Wait()
			if got, _ := io.ReadAll(client); memory.HTTP.Used() != poolBytes || bytes.Contains(got, []byte("202")) {
				t.Errorf("%q holds %d bytes of a full pool, and got %.40q", request, memory.HTTP.Used()-poolBytes, got)
			}
		})
	}
}
