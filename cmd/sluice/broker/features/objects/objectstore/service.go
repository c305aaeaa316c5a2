package objectstore

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
	"github.com/sluicelog/sluice/log/bucket"
)

const (
	// throttledPause follows status 429, because Google allows one write per second to an object.
	throttledPause = time.Second
	clocksDisagree = "the clocks of this machine and the server disagree"
)

// service is what the clients of all protocols share.
type service struct {
	settings config.Remote
	bucket   string // or container
	prefix   string // empty, or ends in a slash
	endpoint string
	keys     *keyCache
}

// rejection is a response that reports a failure.
type rejection struct {
	status int
	// missing means that the store itself has said that the object does not exist. Status 404 alone does not (C1).
	missing bool
	// staleKeys means that the store does not know the keys or their token. Status 401 always does.
	staleKeys bool
	// full means that the store has no space for a write.
	full bool
	// diagnosis names the setting that is probably wrong, if any.
	diagnosis string
	// text is the server's own, and may repeat a credential.
	text string
}

func (r *rejection) Error() string { return r.diagnosis }

// attempt runs one operation with valid keys, and explains its failure.
func (s *service) attempt(ctx context.Context, op, key string, do func() error) error {
	if err := s.keys.await(ctx); err != nil {
		return fmt.Errorf("%s %s: no keys from sluice.remote.credentials=%s: %w", op, key, s.settings.Credentials, err)
	}
	used := s.keys.current()
	err := do()
	var r *rejection
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s %s: no response from sluice.remote.endpoint %s: %w", op, key, s.endpoint, context.Cause(ctx))
	case !errors.As(err, &r):
		if urlErr := new(*url.Error); errors.As(err, urlErr) {
			err = (*urlErr).Err
		}
		if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
			err = fmt.Errorf("%w; set sluice.remote.ca.file to the certificate of its CA", err)
		}
		return fmt.Errorf("%s %s at sluice.remote.endpoint %s: %w", op, key, s.endpoint, err)
	case r.missing && r.status == http.StatusNotFound && op == "get":
		return fmt.Errorf("%s: %w", key, bucket.ErrNotFound)
	case r.missing && r.status == http.StatusNotFound && op == "delete":
		return nil
	case r.full:
		return fmt.Errorf("%s %s: %w; raise its quota (%.200q)", op, key, bucket.ErrFull, s.keys.current().redact(used.redact(r.text)))
	case r.diagnosis == "":
		r.diagnosis = fmt.Sprintf("status %d from sluice.remote.endpoint %s", r.status, s.endpoint)
	}
	err = fmt.Errorf("%s %s: %s (%.200q)", op, key, r.diagnosis, s.keys.current().redact(used.redact(r.text)))
	switch {
	case r.status == http.StatusUnauthorized || r.staleKeys:
		s.keys.rejected()
	case r.status == http.StatusTooManyRequests:
		_ = task.Sleep(ctx, clock.System, throttledPause) // the request has failed either way
	}
	return err
}

// get implements Get. The argument of fetch is the value of a Range header, or empty for the whole object.
func (s *service) get(ctx context.Context, key string, offset, length int64, fetch func(string) (io.ReadCloser, http.Header, error)) (io.ReadCloser, error) {
	var span string
	switch {
	case length >= 0:
		span = fmt.Sprintf("bytes=%d-%d", offset, offset+max(length, 1)-1)
	case offset > 0:
		span = fmt.Sprintf("bytes=%d-", offset)
	}
	var result io.ReadCloser
	err := s.attempt(ctx, "get", key, func() error {
		body, header, err := fetch(span)
		if r := new(*rejection); errors.As(err, r) && (*r).status == http.StatusRequestedRangeNotSatisfiable && span != "" {
			result = http.NoBody
			return nil
		} else if err != nil {
			return err
		}
		if result, err = rangeOf(body, header, offset, length); err != nil {
			body.Close()
		}
		return err
	})
	return result, err
}

// rangeOf checks the range of a response, because callers take an early end for a truncated object.
func rangeOf(body io.ReadCloser, header http.Header, offset, length int64) (io.ReadCloser, error) {
	var first, last, size int64
	_, _ = fmt.Sscanf(header.Get("Content-Range"), "bytes %d-%d/%d", &first, &last, &size) // a whole object leaves them 0
	r := &rangeReader{Closer: body, Reader: body, due: size - offset}
	if length >= 0 {
		r.Reader, r.due = io.LimitReader(body, length), min(r.due, length)
	}
	if first != offset && header.Get("Content-Length") != "0" {
		return nil, errors.New("the server ignored the requested range")
	}
	return r, nil
}

// rangeReader fails if a response ends before the bytes that the object has in the requested range.
type rangeReader struct {
	io.Closer
	io.Reader
	due int64
}

func (r *rangeReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.due -= int64(n); errors.Is(err, io.EOF) && r.due > 0 {
		err = fmt.Errorf("the response lacks the last %d bytes of the requested range", r.due)
	}
	return n, err
}
