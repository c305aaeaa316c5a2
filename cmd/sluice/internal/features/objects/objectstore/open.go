package objectstore

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/log/bucket"
)

// Open returns the configured store, or nil if there is none, and a function that closes its idle connections. It
// sends no request, so it fails only for a bad setting.
func Open(static *config.Static) (store bucket.Store, closeIdle func(), err error) {
	settings := config.NewResolver(static).Broker().Remote
	if settings.URL == "" {
		return nil, func() {}, nil
	}
	u, err := url.Parse(settings.URL)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", config.RemoteURLKey, err)
	}
	if u.Scheme == "file" {
		return bucket.Dir(u.Path), func() {}, nil
	}
	transport, err := newTransport(settings.CAFile)
	if err != nil {
		return nil, nil, err
	}
	id, secret := static.RemoteKeys()
	c := &client{settings: settings, bucket: u.Host, prefix: strings.TrimPrefix(strings.TrimSuffix(u.Path, "/")+"/", "/")}
	c.keys = &keyCache{fetch: keySource(settings, keys{id: id, secret: secret})}
	if err := c.connect(transport); err != nil {
		return nil, nil, err
	}
	return c, transport.CloseIdleConnections, nil
}

func newTransport(caFile string) (*http.Transport, error) {
	t := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second, KeepAlive: 15 * time.Second}).DialContext,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 32,
		IdleConnTimeout:     15 * time.Second,
		DisableCompression:  true,
	}
	if caFile == "" {
		return t, nil
	}
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return nil, fmt.Errorf("sluice.remote.ca.file: %w", err)
	}
	if t.TLSClientConfig.RootCAs = x509.NewCertPool(); !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("sluice.remote.ca.file: %s holds no PEM certificate", caFile)
	}
	return t, nil
}
