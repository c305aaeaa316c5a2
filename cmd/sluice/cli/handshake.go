package cli

import (
	"crypto/tls"
	"errors"
)

// handshakeError means that a seed has accepted a connection, but none has completed the TLS handshake.
type handshakeError struct {
	attempts string
	// rejected is true if isTLSRejection holds for one of the attempts.
	rejected bool
}

func (e *handshakeError) Error() string { return errHandshake.Error() + " with " + e.attempts }
func (e *handshakeError) Unwrap() error { return errHandshake }

// isTLSRejection reports whether one side has refused the other's certificate or parameters. A connection that is closed
// or hangs is no rejection.
func isTLSRejection(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || tlsAlert(err) != nil
}
