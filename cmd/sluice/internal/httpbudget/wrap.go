package httpbudget

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const (
	// freeBytes is the size up to which a body or a write is not charged. The connection limit bounds their sum.
	freeBytes = 16 << 10
	// bodyCopies allows for the growth of a read buffer and for the decoded form of a body.
	bodyCopies = 4
	// firstCharge is how much of a body is charged at first. Handlers reject longer ones, so a larger Content-Length
	// is not believed until the bytes arrive.
	firstCharge = 4 << 20
	pieceBytes  = 64 << 10
)

// Reject writes a response with status 503 in the error format of a listener.
type Reject func(w http.ResponseWriter, r *http.Request, reason error)

// Wrap charges the requests of next to memory.HTTP. The request's context carries its memory.Hold. A nil reject
// responds in plain text.
func Wrap(next http.Handler, reject Reject) http.Handler {
	if reject == nil {
		reject = func(w http.ResponseWriter, _ *http.Request, reason error) {
			http.Error(w, reason.Error(), http.StatusServiceUnavailable)
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hold := memory.HTTP.NewHold()
		defer hold.Release()
		r = r.WithContext(memory.WithHold(r.Context(), hold))
		x := &exchange{ResponseWriter: w, request: r, hold: hold, reject: reject}
		defer x.end()
		if r.Body != nil && r.Body != http.NoBody {
			r.Body = &body{ReadCloser: r.Body, x: x, ctx: r.Context(), length: r.ContentLength, covered: freeBytes}
		}
		next.ServeHTTP(x, r)
		x.begin()
	})
}

// LimitBody is http.MaxBytesReader, except that a longer Content-Length fails the first read and takes no memory.
func LimitBody(w http.ResponseWriter, r *http.Request, limit int64) {
	if r.ContentLength > limit {
		r.Body = oversized{r.Body, limit}
	} else {
		r.Body = http.MaxBytesReader(w, r.Body, limit)
	}
}

type oversized struct {
	io.Closer
	limit int64
}

func (o oversized) Read([]byte) (int, error) { return 0, &http.MaxBytesError{Limit: o.limit} }

// exchange is the response writer of one request. It delays the status until the first write shows the response's size.
type exchange struct {
	http.ResponseWriter
	request *http.Request
	hold    *memory.Hold
	reject  Reject

	status   int
	begun    bool
	rejected bool

	mu           sync.Mutex // The pool calls disconnect from other goroutines.
	ended        bool
	disconnected bool
}

// Unwrap supports http.ResponseController.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (x *exchange) WriteHeader(status int) { x.status = cmp.Or(x.status, status) }

// begin sends the status, or the rejection.
func (x *exchange) begin() {
	if x.begun {
		return
	}
	x.begun = true
	switch h := x.Header(); {
	case x.rejected:
		for _, name := range []string{"Content-Disposition", "Content-Encoding", "Content-Length", "ETag", "Location", "Trailer"} {
			h.Del(name)
		}
		h.Set("Retry-After", "1")
		x.reject(x.ResponseWriter, x.request, memory.ErrFull)
	case x.status != 0:
		x.ResponseWriter.WriteHeader(x.status)
	}
}

// Write implements http.ResponseWriter.
func (x *exchange) Write(p []byte) (written int, err error) {
	if held := x.hold.Bytes(); len(p) > max(held, freeBytes) {
		// The result of a change is never dropped, because the client could not ask for it again.
		if !x.begun && len(p) > pieceBytes && x.request.Method == http.MethodGet && memory.HTTP.Overdrawn(x.hold.Owner()) {
			x.rejected = true
		} else {
			x.hold.Set(len(p))
		}
	}
	if x.begin(); x.rejected {
		return 0, memory.ErrFull
	}
	for {
		n, err := x.transfer(x.ResponseWriter.Write, p[written:min(written+pieceBytes, len(p))])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
	}
}

// FlushError supports http.ResponseController.
func (x *exchange) FlushError() error {
	x.begin()
	_, err := x.transfer(func([]byte) (int, error) { return 0, http.NewResponseController(x.ResponseWriter).Flush() }, nil)
	return err
}

// transfer makes a call that waits for the client.
func (x *exchange) transfer(call func([]byte) (int, error), p []byte) (int, error) {
	x.mu.Lock()
	disconnected := x.disconnected
	x.mu.Unlock()
	if disconnected {
		return 0, fmt.Errorf("the client has stalled: %w", memory.ErrFull)
	}
	x.hold.AwaitClient(x.disconnect)
	defer x.hold.AwaitClient(nil)
	return call(p)
}

// disconnect fails the blocked read or write, after which net/http closes the connection.
func (x *exchange) disconnect() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.ended {
		x.disconnected = true
		x.expire()
	}
}

func (x *exchange) expire() {
	c, past := http.NewResponseController(x.ResponseWriter), time.Unix(1, 0)
	_, _ = c.SetReadDeadline(past), c.SetWriteDeadline(past) // An error means that the connection is closed.
}

// end keeps disconnect away from the connection's next request.
func (x *exchange) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ended = true; x.disconnected {
		x.expire() // A handler that moved the deadline must not complete a truncated response.
	}
}

// body charges a request body before it is read.
type body struct {
	io.ReadCloser
	x             *exchange
	ctx           context.Context
	length        int64 // -1 if unknown
	read, covered int64
}

func (b *body) Read(p []byte) (int, error) {
	if b.x.rejected {
		return 0, memory.ErrFull
	}
	if want := max(min(b.length, firstCharge), b.read); want > b.covered {
		if b.read > 0 {
			want *= 2
		}
		if err := b.x.hold.Wait(b.ctx, int(want-b.covered)*bodyCopies); err != nil {
			b.x.rejected = !b.x.begun
			return 0, err
		}
		b.covered = want
	}
	// Filling p makes a client that sends a few bytes at a time count as stalled.
	n, err := b.x.transfer(b.fill, p[:min(len(p), pieceBytes)])
	b.read += int64(n)
	return n, err
}

func (b *body) fill(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var m int
		m, err = b.ReadCloser.Read(p[n:])
		n += m
	}
	return n, err
}
