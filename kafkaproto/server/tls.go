package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// tlsCheckInterval is the least time between two looks at the files' times.
const tlsCheckInterval = time.Second

// TLSFiles names the PEM files of an SSL listener.
type TLSFiles struct {
	// Cert is the chain, leaf first. Cert and Key may be one file. The key must not be encrypted.
	Cert, Key string
	// CA verifies client certificates; empty when ClientAuth asks for none.
	CA string
	// CertText, KeyText and CAText are the same as PEM text; what is set stands for the file.
	CertText, KeyText, CAText string
	// ClientAuth is ssl.client.auth: tls.NoClientCert, VerifyClientCertIfGiven (requested) or
	// RequireAndVerifyClientCert (required).
	ClientAuth tls.ClientAuthType
	// MinVersion is the oldest TLS version taken, 0 being TLS 1.2; MaxVersion the newest, 0 being Go's.
	MinVersion, MaxVersion uint16
	// Ciphers are the suites of TLS 1.2; none: Go's choice.
	Ciphers []uint16
}

// LoadTLS reads the files and gives a configuration that reads them again when they change. A
// reload that fails keeps what was there and logs why.
//
// A client that shows a certificate can't resume a session: it would go on with the authority it
// was verified by, after that is gone.
func LoadTLS(f TLSFiles, logger *slog.Logger) (*tls.Config, error) {
	l, err := newTLSLoader(f, logger)
	if err != nil {
		return nil, fmt.Errorf("tls: %w", err)
	}
	return l.config(), nil
}

func newTLSLoader(f TLSFiles, logger *slog.Logger) (*tlsLoader, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	stamp, err := f.stamp()
	if err != nil {
		return nil, err
	}
	conf, err := f.load()
	if err != nil {
		return nil, err
	}
	l := &tlsLoader{files: f, logger: logger}
	l.mu.stamp, l.mu.conf, l.mu.checked = stamp, conf, time.Now()
	return l, nil
}

// config is what a listener is given: it asks for the newest at each handshake.
func (l *tlsLoader) config() *tls.Config {
	outer := l.mu.conf.Clone()
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return l.current(), nil
	}
	return outer
}

// tlsLoader keeps the newest configuration that could be read.
type tlsLoader struct {
	files  TLSFiles
	logger *slog.Logger

	mu struct {
		sync.Mutex
		stamp   tlsStamp
		failed  *tlsStamp // the files that could not be read, when that was logged
		conf    *tls.Config
		checked time.Time
	}
}

// fileStamp tells a changed file from the one that was read.
type fileStamp struct {
	modified time.Time
	size     int64
}

type tlsStamp [3]fileStamp

// current gives the configuration for the next handshake.
func (l *tlsLoader) current() *tls.Config {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.mu.checked) < tlsCheckInterval {
		return l.mu.conf
	}
	l.mu.checked = now
	stamp, err := l.files.stamp()
	if err == nil && stamp == l.mu.stamp {
		return l.mu.conf
	}
	var conf *tls.Config
	if err == nil {
		conf, err = l.files.load()
	}
	if err != nil {
		// The stamp stays old, so a certificate and key that are replaced one after the other are
		// read once both are there. Each state of the files is logged once.
		if l.mu.failed == nil || *l.mu.failed != stamp {
			l.mu.failed = &stamp
			l.logger.Error("failed to reload changed TLS files; the previous certificates stay in use until the files are fixed", "error", err)
		}
		return l.mu.conf
	}
	l.mu.stamp, l.mu.conf, l.mu.failed = stamp, conf, nil
	l.logger.Info("reloaded changed TLS files", "cert", l.files.Cert)
	return conf
}

// source is PEM text, or the file that it is read from.
type source struct{ text, file string }

func (s source) read() ([]byte, error) {
	if s.text != "" || s.file == "" {
		return []byte(s.text), nil
	}
	return os.ReadFile(s.file)
}

func (s source) String() string {
	if s.text != "" {
		return "given as text"
	}
	return s.file
}

func (f *TLSFiles) sources() (cert, key, ca source) {
	return source{f.CertText, f.Cert}, source{f.KeyText, f.Key}, source{f.CAText, f.CA}
}

func (f *TLSFiles) stamp() (s tlsStamp, err error) {
	cert, key, ca := f.sources()
	for i, from := range [...]source{cert, key, ca} {
		if from.text != "" || from.file == "" {
			continue
		}
		st, err := os.Stat(from.file)
		if err != nil {
			return s, err
		}
		s[i] = fileStamp{st.ModTime(), st.Size()}
	}
	return s, nil
}

func (f *TLSFiles) load() (*tls.Config, error) {
	certFrom, keyFrom, caFrom := f.sources()
	chain, err := certFrom.read()
	if err != nil {
		return nil, err
	}
	key, err := keyFrom.read()
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s, key %s: %w", certFrom, keyFrom, err)
	}
	conf := &tls.Config{
		Certificates: []tls.Certificate{cert},
		ClientAuth:   f.ClientAuth,
		MinVersion:   max(f.MinVersion, tls.VersionTLS12),
		MaxVersion:   f.MaxVersion,
		CipherSuites: f.Ciphers,
	}
	if f.ClientAuth != tls.NoClientCert {
		conf.SessionTicketsDisabled = true
	}
	pem, err := caFrom.read()
	switch {
	case err != nil:
		return nil, err
	case len(pem) == 0 && caFrom.file == "":
		if f.ClientAuth >= tls.VerifyClientCertIfGiven {
			return nil, errors.New("client certificates can't be verified without a CA file")
		}
		return conf, nil
	}
	conf.ClientCAs = x509.NewCertPool()
	if !conf.ClientCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("no certificate in %s", caFrom)
	}
	return conf, nil
}
