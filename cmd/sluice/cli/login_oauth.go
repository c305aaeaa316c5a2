package cli

import (
	"cmp"
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
)

// oauthLogin returns a mechanism that gets a current token for each login, so that a consumer outlives its first token.
func (e *env) oauthLogin(props properties, jaas map[string]string) (sasl.Mechanism, error) {
	source, err := e.tokenSource(props, jaas)
	if err != nil {
		return nil, err
	}
	if token, err := source(); err != nil || token == "" {
		return nil, cmp.Or(err, usagef("the OAuth token is empty"))
	}
	return bearerMechanism{oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		token, err := source()
		return oauth.Auth{Token: token}, err
	})}, nil
}

func (e *env) tokenSource(props properties, jaas map[string]string) (func() (string, error), error) {
	const prefix = "sasl.oauthbearer."
	endpoint := props.get(prefix+"token.endpoint.url", "")
	switch file, isFile := strings.CutPrefix(endpoint, "file:"); {
	case e.login.tokenFile == "" && e.getenv("SLUICE_TOKEN") != "":
		return func() (string, error) { return e.getenv("SLUICE_TOKEN"), nil }, nil
	case e.login.tokenFile != "" || isFile:
		return func() (string, error) { return readSecret(cmp.Or(e.login.tokenFile, file)) }, nil
	}
	grant := clientcredentials.Config{
		TokenURL:     endpoint,
		ClientID:     props.get(prefix+"client.credentials.client.id", props.get(prefix+"client.id", jaas["clientId"])),
		ClientSecret: props.get(prefix+"client.credentials.client.secret", props.get(prefix+"client.secret", jaas["clientSecret"])),
		Scopes:       strings.Fields(props.get(prefix+"scope", jaas["scope"])),
	}
	if endpoint == "" || grant.ClientID == "" {
		return nil, usagef("no OAuth token: set SLUICE_TOKEN, --token-file, or %stoken.endpoint.url with a client id and secret", prefix)
	}
	httpClient, err := authn.ProviderClient(e.surroundings.Network, jaas)
	if err != nil {
		return nil, usagef("%s: %w", props.name, err)
	}
	tokens := grant.TokenSource(context.WithValue(e.ctx, oauth2.HTTPClient, httpClient))
	return func() (string, error) {
		token, err := tokens.Token()
		if err != nil {
			return "", failf(exitDenied, "get an OAuth token: %w", err)
		}
		return token.AccessToken, nil
	}, nil
}

// bearerMechanism gives a rejected token Kafka's error code. The client library reports it as an untyped error.
type bearerMechanism struct{ sasl.Mechanism }

// Authenticate implements sasl.Mechanism.
func (m bearerMechanism) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, message, err := m.Mechanism.Authenticate(ctx, host)
	return m, message, err
}

// Challenge implements sasl.Session. A server sends a challenge only to reject the token.
func (bearerMechanism) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if len(challenge) > 0 {
		return false, nil, kerr.SaslAuthenticationFailed
	}
	return true, nil, nil
}
