package httpserver

import (
	"errors"
	"net"
)

// persistentListener marks every error but its closing as temporary, so that net/http logs it and retries with a backoff.
// net/http would otherwise close the listener after an error such as ENOBUFS or ENOMEM.
type persistentListener struct {
	net.Listener
	report func(net.Addr, error) // may be nil
}

func (l persistentListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if errors.Is(err, net.ErrClosed) {
		return nil, err
	}

	if l.report != nil {
		l.report(l.Addr(), err)
	}
	if err != nil {
		return nil, temporaryError{error: err}
	}
	return c, nil
}

// temporaryError implements net.Error.
type temporaryError struct{ error }

func (temporaryError) Temporary() bool { return true }

func (temporaryError) Timeout() bool { return false }
