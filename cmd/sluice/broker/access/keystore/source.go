package keystore

import (
	"crypto/tls"
	"errors"
	"os"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicelog/sluice/controller/config"
)

// Source holds the current key material of one listener. Handshakes never wait for a reload.
type Source struct {
	current atomic.Pointer[loaded]
	used    usedAuthorities

	mu sync.Mutex
	// The inputs and the result of the last attempt to load.
	settings config.TLS
	files    []os.FileInfo
	failed   atomic.Bool
	unread   bool // a file could not be read, which may pass without a change of it
}

type loaded struct {
	material *Material
	server   *tls.Config
}

// NewSource loads the stores that t names.
func NewSource(t config.TLS) (*Source, error) {
	s := &Source{}
	if _, err := s.Refresh(t, true); err != nil {
		return nil, err
	}
	return s, nil
}

// Refresh loads the stores if force is set, or if the settings or files have changed since the last attempt.
// It also repeats an attempt that could not read a file, but returns that error only once.
func (s *Source) Refresh(t config.TLS, force bool) (reloaded bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, chain := keystoreFiles(t.KeystoreFile)
	files := make([]os.FileInfo, 3)
	for i, name := range []string{key, chain, t.TruststoreFile} {
		files[i], _ = os.Stat(name) // Load reports the error.
	}
	repeated := !force && reflect.DeepEqual(t, s.settings) && slices.EqualFunc(files, s.files, unchanged)
	if repeated && !s.unread {
		return false, nil
	}
	s.settings, s.files = t, files
	m, err := Load(t)
	if err == nil {
		err = t.Validate()
	}
	s.failed.Store(err != nil)
	s.unread = errors.As(err, new(*os.PathError))
	if repeated && s.unread {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	server := serverConfig(t, m)
	server.VerifyConnection = func(state tls.ConnectionState) error {
		s.used.note(state.VerifiedChains, m.Trusted)
		return nil
	}
	s.current.Store(&loaded{material: m, server: server})
	return true, nil
}

func unchanged(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size() && a.Mode() == b.Mode()
}

func serverConfig(t config.TLS, m *Material) *tls.Config {
	c := baseConfig(t, m)
	c.RootCAs = m.Roots()
	c.ClientCAs = poolOf(m.Trusted) // Never nil: the system's CAs must not authenticate clients.
	switch t.ClientAuth {
	case "required":
		c.ClientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		c.ClientAuth = tls.VerifyClientCertIfGiven
	}
	c.SessionTicketsDisabled = c.ClientAuth != tls.NoClientCert
	return c
}

// Material returns the keys and CAs in use.
func (s *Source) Material() *Material { return s.current.Load().material }

// Failed reports whether the last attempt to reload failed.
func (s *Source) Failed() bool { return s.failed.Load() }

// ServerConfig returns a configuration that uses the current key material for each handshake.
func (s *Source) ServerConfig() *tls.Config {
	c := s.current.Load().server.Clone()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.current.Load().server, nil }
	return c
}
