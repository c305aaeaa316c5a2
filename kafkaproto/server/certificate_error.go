package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// handshakeReason describes a failed TLS handshake. The names of a rejected certificate and its CA come first, because
// reports truncate the text.
func handshakeReason(err error) string {
	rejected, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(rejected.UnverifiedCertificates) == 0 {
		return err.Error()
	}

	cert := rejected.UnverifiedCertificates[0]
	text := fmt.Sprintf("tls: failed to verify certificate: %.60q", cert.Subject)
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	if invalid.Cert != nil && !cert.Equal(invalid.Cert) {
		return fmt.Sprintf("%s depends on the authority certificate %.60q: %v", text, invalid.Cert.Subject, invalid)
	}
	return fmt.Sprintf("%s, issued by %.60q: %v", text, cert.Issuer, rejected.Err)
}
