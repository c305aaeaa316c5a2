package objectstore

import (
	"cmp"
	"context"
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
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/log/bucket"
)

// host is how a store reaches the machine's surroundings. Tests replace it.
type host struct {
	getenv func(string) string
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
	// metadata replaces the URL of the cloud's metadata service.
	metadata string
}

// Open returns the configured store, or nil if there is none, and a function that closes its idle connections. It
// sends no request, so it fails only for a bad setting.
func Open(static *config.Static, n network.Network) (store bucket.Store, closeIdle func(), err error) {
	return host{getenv: os.Getenv, dial: func(ctx context.Context, _, address string) (net.Conn, error) {
		return network.Dial(ctx, n, net.Dialer{Timeout: 10 * time.Second, KeepAlive: 15 * time.Second}, address)
	}}.open(static)
}

func (h host) open(static *config.Static) (store bucket.Store, closeIdle func(), err error) {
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
	transport, err := h.transport(settings.CAFile)
	if err != nil {
		return nil, nil, err
	}
	fetch, err := h.keySource(u.Scheme, settings, static)
	if err != nil {
		return nil, nil, err
	}
	s := service{settings: settings, bucket: u.Host, prefix: strings.TrimPrefix(strings.TrimSuffix(u.Path, "/")+"/", "/"), keys: &keyCache{fetch: fetch}}
	switch u.Scheme {
	case "azblob":
		s.endpoint = cmp.Or(settings.Endpoint, "https://"+settings.Account+".blob.core.windows.net")
		return &azure{service: s, transport: transport}, transport.CloseIdleConnections, nil
	case "gs":
		s.settings.Endpoint, s.settings.Region, s.settings.PathStyle = cmp.Or(settings.Endpoint, "https://storage.googleapis.com"), "auto", "true"
	}
	c := &client{service: s, announcesOnWrite: u.Scheme == "s3"}
	if err := c.connect(transport); err != nil {
		return nil, nil, err
	}
	return c, transport.CloseIdleConnections, nil
}

// keySource returns the one source of credentials that the settings name.
func (h host) keySource(scheme string, settings config.Remote, static *config.Static) (keySource, error) {
	switch {
	case settings.Credentials == "static":
		id, secret := static.RemoteKeys()
		return func(context.Context) (keys, error) {
			return keys{id: cmp.Or(id, settings.Account), secret: secret}, nil
		}, nil
	case scheme == "s3":
		return h.awsKeys(settings), nil
	case settings.Endpoint != "" && !isPrivate(settings.Endpoint):
		return nil, fmt.Errorf("sluice.remote.endpoint must use https with sluice.remote.credentials=%s, because it receives a token", settings.Credentials)
	case settings.Credentials == "workload-identity":
		return h.azureWorkload()
	case settings.Credentials == "file":
		_, err := readGoogleKey(settings.CredentialsFile)
		return h.googleKey(settings.CredentialsFile), err
	case scheme == "gs":
		return h.metadataToken("/computeMetadata/v1/instance/service-accounts/default/token", "Metadata-Flavor", "Google"), nil
	}
	query := url.Values{"api-version": {"2018-02-01"}, "resource": {azureResource}}
	if id := h.getenv("AZURE_CLIENT_ID"); id != "" {
		query.Set("client_id", id)
	}
	return h.metadataToken("/metadata/identity/oauth2/token?"+query.Encode(), "Metadata", "true"), nil
}

func (h host) transport(caFile string) (*http.Transport, error) {
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := h.dial(ctx, network, address)
			return bulkConn{c}, err
		},
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 32,
		IdleConnTimeout:     15 * time.Second,
		DisableCompression:  true,
	}
	if caFile == "" {
		return t, nil
	}
	pem, err := textfile.ReadFile(caFile)
	if err != nil {
		return nil, fmt.Errorf("sluice.remote.ca.file: %w", err)
	}
	if t.TLSClientConfig.RootCAs = x509.NewCertPool(); !t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("sluice.remote.ca.file: %s holds no PEM certificate", caFile)
	}
	return t, nil
}
