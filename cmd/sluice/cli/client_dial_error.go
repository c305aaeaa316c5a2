package cli

import "errors"

// dialError is a failed connection attempt. It has the address as it was advertised; a net.OpError has only the resolved one.
type dialError struct {
	addr  string
	cause error
}

func (e *dialError) Error() string { return e.cause.Error() }

func (e *dialError) Unwrap() error { return e.cause }

// unreachable returns the address that made a request fail with err, and the cause. The last failed attempt is only a
// fallback, because a later connection to any other broker replaces it.
func (d *dialer) unreachable(err error) (string, error) {
	if failed, ok := errors.AsType[*dialError](err); ok {
		return failed.addr, failed.cause
	}

	return d.failed()
}
