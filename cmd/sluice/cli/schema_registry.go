package cli

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/manifest"
	"github.com/sluicelog/sluice/cmd/sluice/ops/schemas"
)

// registryFlags select a schema registry. Without a URL it is the cluster's.
type registryFlags struct {
	url, ca  string
	loginVar string // the variable that holds user:password
}

// withRegistry calls fn with the registry at a URL, or with the cluster's if the URL is empty.
func (e *env) withRegistry(url string, fn func(*schemas.Registry) error) error {
	r, err := e.openRegistry(registryFlags{url: url, ca: e.login.ca, loginVar: registryUserInfoVar})
	if err != nil {
		return err
	}
	defer r.Close()
	return fn(r)
}

// openRegistry sends the cluster's credentials to the cluster's own registry only.
func (e *env) openRegistry(o registryFlags) (_ *schemas.Registry, err error) {
	endpoint, clusterID := schemas.Endpoint{URLs: []string{o.url}}, ""
	if o.url == "" {
		endpoint, clusterID, err = e.clusterRegistry()
	} else {
		endpoint.TLS, err = properties{}.tls(o.ca)
	}
	if userInfo := e.getenv(o.loginVar); userInfo != "" && err == nil {
		endpoint.Login, err = schemas.BasicLogin(userInfo)
	}
	if err != nil {
		return nil, err
	}
	endpoint.Timeout, endpoint.Network = e.timeout, e.surroundings.Network
	r, err := schemas.Open(endpoint)
	if err != nil || clusterID == "" {
		return r, err
	}
	if err := r.CheckCluster(e.ctx, clusterID); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (e *env) clusterRegistry() (endpoint schemas.Endpoint, clusterID string, err error) {
	err = e.admin(func(ctx context.Context, c *client) (err error) {
		endpoint.TLS = c.dialer.tls
		endpoint.URLs, clusterID, err = schemas.Discover(ctx, c.service())
		return err
	})
	if err != nil {
		return endpoint, "", err
	}
	props, err := e.clientProperties()
	if err != nil {
		return endpoint, "", err
	}
	authorize, err := e.httpLogin(props)
	if authorize != nil {
		endpoint.Login = func(req *http.Request) error {
			if host := req.URL.Hostname(); req.URL.Scheme == "http" && host != "localhost" && !net.ParseIP(host).IsLoopback() {
				return usagef("the registry does not use TLS, so the login is not sent; to send a password in clear text, set %s",
					registryUserInfoVar)
			}
			return authorize(req)
		}
	}
	return endpoint, clusterID, err
}

// httpLogin returns the function that adds the credentials of the Kafka login to a request, or nil without a login.
func (e *env) httpLogin(props properties) (func(*http.Request) error, error) {
	mechanisms, err := e.mechanisms(props, true)
	if err != nil || len(mechanisms) == 0 || isKerberos(mechanisms[0].Name()) { // HTTP accepts no tickets.
		return nil, err
	}
	if !props.usesSASL() {
		props = properties{}
	}
	jaas, err := e.clientJAAS(props)
	if err != nil {
		return nil, err
	}
	if mechanisms[0].Name() == authn.OAuthBearer {
		source, err := e.tokenSource(props, jaas.Options)
		return func(req *http.Request) error {
			token, err := source()
			req.Header.Set("Authorization", "Bearer "+token)
			return err
		}, err
	}
	auth, err := e.passwordLogin(props, jaas.Options)
	return func(req *http.Request) error {
		req.SetBasicAuth(auth.User, auth.Pass)
		return nil
	}, err
}

// lazyRegistry connects to the cluster's registry at the first call of open.
func (e *env) lazyRegistry() (open func() (*schemas.Registry, error), closeRegistry func()) {
	var r *schemas.Registry
	open = sync.OnceValues(func() (_ *schemas.Registry, err error) {
		r, err = e.openRegistry(registryFlags{loginVar: registryUserInfoVar})
		return r, err
	})
	return open, func() {
		if r != nil {
			r.Close()
		}
	}
}

// optionalRegistry lets an export succeed on a cluster that has no registry.
func (e *env) optionalRegistry(open func() (*schemas.Registry, error)) func() (*schemas.Registry, error) {
	return func() (*schemas.Registry, error) {
		r, err := open()
		if err == nil {
			return r, nil
		}
		if ops.KindOf(err) != ops.NotFound {
			others := slices.DeleteFunc(slices.Clone(manifest.Sections), func(s string) bool { return s == "schemas" })
			return nil, fmt.Errorf("%w; to export without the schemas, add --only %s", err, strings.Join(others, ","))
		}
		return nil, manifest.ErrNoRegistry
	}
}
