package mirror

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/hostwatch"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

const (
	// sourceTimeout bounds connecting to a source broker. It holds over 30 round trips
	// of 150 ms, and a handshake with TLS takes three.
	sourceTimeout = 5 * time.Second
	// maxResponseBytes leaves room for the largest batch that can be replicated.
	maxResponseBytes = 130 << 20
)

// connect returns a client for a source. It reads no file and opens no connection.
func connect(n network.Network, vanished *hostwatch.Memory, name string, s mirrors.Source) (source, error) {
	if len(s.Brokers) == 0 {
		return source{}, errors.New("no source broker is given")
	}
	for _, address := range s.Brokers {
		host, port, _ := net.SplitHostPort(address)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
			return source{}, fmt.Errorf("source broker %.100q is not HOST:PORT", address)
		}
	}

	retryFor := sourceTimeout
	if len(s.Brokers) > 1 { // A dial that times out must leave time for another broker.
		retryFor *= 2
	}
	opts := []kgo.Opt{
		kgo.MaxVersions(ask.Versions()),
		kgo.SeedBrokers(s.Brokers...), kgo.ClientID(uses.MirrorClientIDPrefix + name), kgo.DisableClientMetrics(),
		kgo.RetryTimeout(retryFor), kgo.RequestRetries(3),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.BrokerMaxReadBytes(maxResponseBytes),
	}
	var config *tls.Config
	if s.TLS != nil {
		var err error
		if config, err = keystore.Inline(*s.TLS).ClientConfig(); err != nil {
			return source{}, err
		}
	}
	watched := vanished.Watch(n)
	opts = append(opts, kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		return dial(ctx, watched, config, address)
	}))
	if s.SASL != nil {
		mechanism, err := mechanismOf(n, s.SASL)
		if err != nil {
			return source{}, err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	client, err := kgo.NewClient(opts...)
	return source{client}, err
}

// dial opens a connection to a source broker, with TLS unless config is nil.
func dial(ctx context.Context, n network.Network, config *tls.Config, address string) (net.Conn, error) {
	conn, err := network.Dial(ctx, n, net.Dialer{Timeout: sourceTimeout}, address)
	if err != nil || config == nil {
		return conn, err
	}

	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address)
	secured := tls.Client(conn, keystore.ForHost(config, host))
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return secured, nil
}

func mechanismOf(n network.Network, login *mirrors.SASL) (sasl.Mechanism, error) {
	if login.User == "" || login.Password == "" {
		return nil, errors.New("SASL needs a user and a password, or an OAuth client id and secret")
	}
	auth := scram.Auth{User: login.User, Pass: login.Password, IsToken: login.DelegationToken}
	switch login.Mechanism {
	case authn.Plain:
		return plain.Auth{User: login.User, Pass: login.Password}.AsMechanism(), nil
	case scramkey.SHA256:
		return auth.AsSha256Mechanism(), nil
	case scramkey.SHA512:
		return auth.AsSha512Mechanism(), nil
	case kerberos.Mechanism:
		return kerberos.Import(login.User, login.Password, n, clock.System)
	case authn.OAuthBearer:
		return clientCredentials(n, login)
	}
	return nil, fmt.Errorf("SASL mechanism %.40q is not supported: use SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER or GSSAPI", login.Mechanism)
}

func clientCredentials(n network.Network, login *mirrors.SASL) (sasl.Mechanism, error) {
	if !strings.HasPrefix(login.TokenURL, "https://") && !strings.HasPrefix(login.TokenURL, "http://") {
		return nil, errors.New("sasl.oauthbearer.token.endpoint.url must be an HTTP or HTTPS URL")
	}
	grant := clientcredentials.Config{
		TokenURL: login.TokenURL, ClientID: login.User, ClientSecret: login.Password, Scopes: strings.Fields(login.Scope),
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: network.ForHTTP(n), DisableKeepAlives: true}
	client := &http.Client{Transport: authn.TimedTransport{Next: transport}}
	tokens := grant.TokenSource(context.WithValue(context.Background(), oauth2.HTTPClient, client))
	return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, err := tokens.Token()
		if err != nil { // the library's error quotes the response body, which may repeat the secret
			return oauth.Auth{}, errors.New("the OAuth token endpoint is unreachable or rejected the client id and secret")
		}
		return oauth.Auth{Token: token.AccessToken}, nil
	}), nil
}
