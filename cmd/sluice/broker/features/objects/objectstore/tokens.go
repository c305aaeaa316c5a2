package objectstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/jwt"

	"github.com/sluicelog/sluice/kafkaproto/textfile"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const (
	// metadataService has this address on both Azure and Google Cloud.
	metadataService = "http://169.254.169.254"
	azureResource   = "https://storage.azure.com/"
	googleScope     = "https://www.googleapis.com/auth/devstorage.read_write"
)

// isPrivate reports whether a token may be sent to a URL.
func isPrivate(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http" && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()))
}

// tokenClient follows no redirect. It uses a proxy only for HTTPS, which no metadata service speaks (C3).
func (h host) tokenClient() *http.Client {
	proxy := func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" {
			return nil, nil
		}
		return http.ProxyFromEnvironment(r)
	}
	return &http.Client{
		Timeout: refreshTimeout, Transport: &http.Transport{Proxy: proxy, DialContext: h.dial, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// tokenResponse is that of OAuth 2.0. Azure's metadata service puts its numbers in quotes.
type tokenResponse struct {
	Token       string      `json:"access_token"`
	ExpiresIn   json.Number `json:"expires_in"`
	ExpiresOn   json.Number `json:"expires_on"`
	Error       string      `json:"error"`
	Description string      `json:"error_description"`
}

var anyJWT = regexp.MustCompile(`eyJ[\w.-]+`)

// noToken quotes only the fields that describe an error, and removes the request's assertion from them.
func noToken(resp *http.Response, body []byte) error {
	var r tokenResponse
	_ = json.Unmarshal(body, &r) // the status is enough
	return fmt.Errorf("no token in a response with status %d from %s (%.300q)", resp.StatusCode, resp.Request.URL.Host,
		anyJWT.ReplaceAllString(strings.TrimSpace(r.Error+" "+r.Description), "[hidden]"))
}

func (h host) requestToken(ctx context.Context, method, address, header, value string, form url.Values) (keys, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form.Encode()))
	if err != nil {
		return keys{}, err
	}
	req.Header.Set(header, value)
	sent := time.Now()
	resp, err := h.tokenClient().Do(req)
	if err != nil {
		return keys{}, err
	}
	defer resp.Body.Close()
	var r tokenResponse
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	malformed := json.Unmarshal(body, &r)
	seconds, _ := r.ExpiresIn.Int64()
	if err != nil || malformed != nil || resp.StatusCode != http.StatusOK || r.Token == "" || seconds <= 0 {
		return keys{}, cmp.Or(err, noToken(resp, body))
	}
	k := keys{bearer: r.Token, expires: sent.Add(units.Duration(seconds, time.Second))}
	if on, err := r.ExpiresOn.Int64(); err == nil && on > sent.Unix() && on < k.expires.Unix() { // the service has cached the token
		k.expires = time.Unix(on, 0)
	}
	return k, nil
}

// metadataToken returns the tokens of the machine's identity.
func (h host) metadataToken(path, header, value string) keySource {
	return func(ctx context.Context) (keys, error) {
		return h.requestToken(ctx, http.MethodGet, cmp.Or(h.metadata, metadataService)+path, header, value, nil)
	}
}

// azureWorkload exchanges the token of the pod's service account. It reads the file each time, because Kubernetes replaces it.
func (h host) azureWorkload() (keySource, error) {
	for _, name := range []string{"AZURE_CLIENT_ID", "AZURE_TENANT_ID", "AZURE_AUTHORITY_HOST", "AZURE_FEDERATED_TOKEN_FILE"} {
		if h.getenv(name) == "" {
			return nil, fmt.Errorf("sluice.remote.credentials=workload-identity needs %s, which AKS sets in a pod with the label "+
				"azure.workload.identity/use=true whose service account has the annotation azure.workload.identity/client-id", name)
		}
	}
	address := strings.TrimRight(h.getenv("AZURE_AUTHORITY_HOST"), "/") + "/" + url.PathEscape(h.getenv("AZURE_TENANT_ID")) + "/oauth2/v2.0/token"
	if !isPrivate(address) {
		return nil, errors.New("sluice.remote.credentials=workload-identity needs an https URL in AZURE_AUTHORITY_HOST")
	}
	return func(ctx context.Context) (keys, error) {
		assertion, err := textfile.ReadFile(h.getenv("AZURE_FEDERATED_TOKEN_FILE"))
		if err != nil {
			return keys{}, fmt.Errorf("AZURE_FEDERATED_TOKEN_FILE: %w", err)
		}
		return h.requestToken(ctx, http.MethodPost, address, "Content-Type", "application/x-www-form-urlencoded", url.Values{
			"grant_type": {"client_credentials"}, "client_id": {h.getenv("AZURE_CLIENT_ID")}, "scope": {azureResource + ".default"},
			"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"},
			"client_assertion":      {strings.TrimSpace(assertion)},
		})
	}, nil
}

// readGoogleKey rejects the other types of credential file, some of which name a program to run.
func readGoogleKey(file string) (*jwt.Config, error) {
	data, err := textfile.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("sluice.remote.credentials.file: %w", err)
	}
	var key struct {
		Type     string `json:"type"`
		Email    string `json:"client_email"`
		ID       string `json:"private_key_id"`
		PEM      string `json:"private_key"`
		TokenURL string `json:"token_uri"`
	}
	if json.Unmarshal([]byte(data), &key) != nil || key.Type != "service_account" || key.Email == "" || key.PEM == "" || !isPrivate(key.TokenURL) {
		return nil, fmt.Errorf("sluice.remote.credentials.file: %s is not a JSON key of type service_account with an https token_uri", file)
	}
	return &jwt.Config{Email: key.Email, PrivateKeyID: key.ID, PrivateKey: []byte(key.PEM), TokenURL: key.TokenURL, Scopes: []string{googleScope}}, nil
}

// googleKey returns the tokens of a service account. It reads the file each time, so that the key can be rotated.
func (h host) googleKey(file string) keySource {
	return func(ctx context.Context) (keys, error) {
		key, err := readGoogleKey(file)
		if err != nil {
			return keys{}, err
		}
		token, err := key.TokenSource(context.WithValue(ctx, oauth2.HTTPClient, h.tokenClient())).Token()
		if rejected := new(*oauth2.RetrieveError); errors.As(err, rejected) {
			return keys{}, noToken((*rejected).Response, (*rejected).Body)
		} else if err != nil {
			return keys{}, err
		}
		return keys{bearer: token.AccessToken, expires: token.Expiry}, nil
	}
}
