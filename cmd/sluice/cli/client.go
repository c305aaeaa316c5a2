package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/hostwatch"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/cmd/sluice/cli/internal/spare"
	"github.com/sluicelog/sluice/cmd/sluice/ops/cluster"
	"github.com/sluicelog/sluice/cmd/sluice/ops/records"
	"github.com/sluicelog/sluice/cmd/sluice/ops/retry"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

// defaultPort is what an address without a port means.
const defaultPort = "9092"

// client is a connection to a cluster. The dialler remembers what could not be reached, because the
// protocol's client retries until time is up and then tells only that.
type client struct {
	*kgo.Client
	adm    *kadm.Client
	dialer *dialer
	// connectOpts are the options that only reach the cluster.
	connectOpts []kgo.Opt
	timeout     time.Duration
	reached     int // the index of the seed that accepted the first connection
	warn        func(text string)
	// spares are closed with the client. They are nil near the cluster, and after a successor has taken them over.
	spares *spare.Pool
}

// dialer opens connections for the client.
type dialer struct {
	network network.Network
	tls     *tls.Config
	seeds   []string
	login   loginDetector
	silence silence
	members members
	spares  *spare.Pool // nil near the cluster
	own     *shortcut   // nil outside a container
	// rejections has the reasons for which brokers have rejected records.
	rejections records.Rejections
	// lost is told of connections that fail, when it is set.
	lost func(addr string, err error)
	// abort is that of the env.
	abort func(cause error)

	mu struct {
		sync.Mutex
		addr string // the last that failed; "" after a success
		err  error
		// missed is true once any address has failed.
		missed bool
		// hangsUp has the addresses that have been reported for closing connections. It is nil without reportOutages.
		hangsUp map[string]bool
	}
}

// seeds are the addresses to start from, with ports.
func (e *env) seeds(props properties) []string {
	given := e.bootstrap
	if len(given) == 0 {
		given = props.list("bootstrap.servers")
	}
	if len(given) == 0 {
		given = e.containerSeeds(props)
	}
	if len(given) == 0 {
		given = append([]string{"localhost"}, e.localSeeds()...)
	}
	var out []string
	for _, s := range given {
		if s = strings.TrimSpace(s); s == "" && len(out) > 0 {
			continue
		}
		if _, addr, ok := strings.Cut(s, "://"); ok { // Kafka's clients ignore the listener name too.
			s = addr
		}
		if _, _, err := net.SplitHostPort(s); err != nil {
			s = net.JoinHostPort(strings.Trim(s, "[]"), defaultPort)
		}
		out = append(out, s)
	}
	return out
}

// connect reaches a broker within ctx and makes a client on it. A broker that is down is found at
// once, not when the client's retries end.
func (e *env) connect(ctx context.Context, opts ...kgo.Opt) (*client, error) {
	if e.timeout <= 0 {
		return nil, usagef("invalid --timeout %v: must be positive", e.timeout)
	}
	props, err := e.clientProperties()
	if err != nil {
		return nil, err
	}
	d := &dialer{seeds: e.seeds(props), silence: silence{limit: e.silenceLimit()}, abort: e.abort}
	d.network = hostwatch.WatchWith(e.surroundings.Network, d.dropped)
	if d.tls, err = props.tls(e.login.ca); err != nil {
		return nil, err
	}
	mechanisms, err := e.mechanisms(props, d.tls != nil)
	if err != nil {
		return nil, err
	}
	conn, reached, err := d.probe(ctx)
	if err != nil {
		return nil, err
	}
	d.own = e.newShortcut(conn)
	d.own.note(conn)

	self := spare.Client{ID: props.get("client.id", "sluice"), Software: "sluice", Version: softwareVersion(version())}
	if roundtrip.Far(ctx) {
		d.spares = spare.NewPool(d.open, self, roundtrip.Of(ctx))
		d.spares.Keep(d.seeds[reached], conn)
	} else if err := conn.Close(); err != nil {
		return nil, err
	}

	base := []kgo.Opt{
		kgo.SeedBrokers(d.seeds...), d.rejections.Dialer(d.dial), kgo.ClientID(self.ID),
		kgo.RetryTimeout(e.timeout), kgo.SoftwareNameAndVersion(self.Software, self.Version),
		kgo.MaxVersions(ask.Versions()), kgo.WithHooks(&d.login, &d.members),
	}
	if e.verbose {
		base = append(base, kgo.WithLogger(kgo.BasicLogger(logLineWriter{e.stderr}, kgo.LogLevelInfo, nil)))
	}

	first := &client{dialer: d, timeout: e.timeout, reached: reached, spares: d.spares, warn: e.serialWarnings()}
	defer func() { first.spares.Close() }()
	if first.connectOpts, err = e.logIn(ctx, base, mechanisms); err != nil {
		return nil, err
	}
	d.own.learn(ctx, first, e.silenceLimit())
	c, err := first.successor(opts...)
	if err == nil && d.spares != nil {
		d.spares.Discover(c.SeedBrokers()[reached])
	}
	return c, err
}

// successor returns a client with other options, which repeats neither the probe nor the choice of a login. It takes over the spares.
func (c *client) successor(opts ...kgo.Opt) (*client, error) {
	next := *c
	var err error
	if next.Client, err = kgo.NewClient(slices.Concat(c.connectOpts, opts)...); err != nil {
		return nil, usagef("%w", err)
	}
	next.adm = kadm.NewClient(next.Client)
	next.adm.SetTimeoutMillis(units.Millis32(c.timeout))

	c.spares = nil
	return &next, nil
}

// Close closes the client's connections, after it has left its group.
func (c *client) Close() {
	c.Client.Close()
	c.spares.Close()
}

// admin runs fn with a client and a bound on its time, and explains what went wrong.
func (e *env) admin(fn func(ctx context.Context, c *client) error) error {
	return e.adminFor(e.timeout, fn)
}

// adminFor is admin with another bound; 0: as long as it takes.
func (e *env) adminFor(bound time.Duration, fn func(ctx context.Context, c *client) error) error {
	ctx, cancel := e.ctx, context.CancelFunc(func() {})
	if bound > 0 {
		ctx, cancel = context.WithTimeout(ctx, bound)
	}
	defer cancel()
	c, err := e.connect(ctx, kgo.RequestTimeoutOverhead(e.requestOverhead()))
	if err != nil {
		return err
	}
	defer c.Close()
	return c.explain(fn(ctx, c))
}

// requestOverhead bounds the wait for one broker, so that a hanging broker leaves time to try another.
func (e *env) requestOverhead() time.Duration {
	return min(max(e.timeout/4, 100*time.Millisecond), 10*time.Second)
}

// probe tries the seeds in turn. It returns a connection to the first that accepts, and its index.
func (d *dialer) probe(ctx context.Context) (net.Conn, int, error) {
	var errs, handshakes []string
	rejected := false
	for i, addr := range d.seeds {
		conn, took, err := d.openTimed(ctx, addr)
		if err == nil {
			roundtrip.Note(ctx, took)
			return conn, i, nil
		}
		if ctx.Err() != nil && errors.Is(ctx.Err(), context.Canceled) {
			return nil, 0, ctx.Err()
		}
		errs = append(errs, fmt.Sprintf("%s: %s", addr, why(err)))
		if errors.Is(err, errHandshake) {
			handshakes = append(handshakes, errs[len(errs)-1])
			rejected = rejected || isTLSRejection(err)
		}
	}
	if len(handshakes) > 0 {
		return nil, 0, &exitError{code: exitUnreachable, err: &handshakeError{attempts: strings.Join(handshakes, "; "), rejected: rejected}}
	}
	return nil, 0, &exitError{code: exitUnreachable, err: &noBrokerError{attempts: strings.Join(errs, "; ")}}
}

// noBrokerError means that no seed has accepted a connection.
type noBrokerError struct{ attempts string }

func (e *noBrokerError) Error() string {
	return "cannot connect to a broker at " + e.attempts + `; start one with "sluice serve", or specify another with -b host:port`
}

// dial is the client's way to open a connection.
func (d *dialer) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if d.login.confirmed() {
		return nil, errors.New("the listener may require a login (--user) or Kerberos (--sasl-mechanism GSSAPI)") // This error is not retriable.
	}
	if err := d.silence.check(addr); err != nil {
		return nil, err
	}
	var err error
	conn := d.spares.Take(ctx, addr)
	if conn == nil {
		conn, err = d.open(ctx, addr)
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) { // The client no longer needs the connection.
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.addr == "" && err != nil && d.lost != nil {
		d.lost(addr, err)
	}
	d.mu.addr, d.mu.err = addr, err
	d.mu.missed = d.mu.missed || err != nil
	if err != nil {
		return nil, &dialError{addr: addr, cause: err}
	}

	d.mu.addr = ""
	conn = &releaseCheck{Conn: conn, addr: addr, abort: d.abort}
	return &watchedConn{Conn: conn, silence: &d.silence, addr: addr, firstRead: d.noteFirstRead}, nil
}

func (d *dialer) open(ctx context.Context, addr string) (net.Conn, error) {
	conn, _, err := d.openTimed(ctx, addr)
	return conn, err
}

// openTimed also returns the time that TCP took.
func (d *dialer) openTimed(caller context.Context, addr string) (net.Conn, time.Duration, error) {
	limit := 10 * time.Second // TCP and TLS take at most three round trips.
	if len(d.seeds) > 1 {     // Leave time for the others.
		limit = d.silence.of(addr).limit
	}
	ctx, cancel := context.WithTimeout(caller, limit)
	defer cancel()
	defer func() {
		if ctx.Err() != nil && caller.Err() == nil {
			d.silence.note(addr, limit)
		}
	}()
	began := time.Now()
	conn, err := network.Dial(ctx, d.network, net.Dialer{}, d.own.route(addr))
	took := time.Since(began)
	if err == nil {
		d.own.note(conn)
	}
	if err != nil || d.tls == nil {
		return conn, took, err
	}
	host, _, _ := net.SplitHostPort(addr)
	secured := tls.Client(conn, keystore.ForHost(d.tls, host))
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, took, fmt.Errorf("%w: %w", errHandshake, err)
	}
	return secured, took, nil
}

// errHandshake marks a failure after the TCP connection was established.
var errHandshake = errors.New("TLS handshake failed")

// failed gives the last address that could not be reached, and why.
func (d *dialer) failed() (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.addr, d.mu.err
}

// explain turns the end of the client's patience into the cause: an advertised address that is no
// good from here, or a listener that speaks another protocol.
func (c *client) explain(err error) error {
	if err != nil && !errors.Is(err, context.Canceled) && c.dialer.login.required() {
		return failf(exitUnreachable, "%s closed the connection; the listener may require a login (--user) or Kerberos (--sasl-mechanism GSSAPI)",
			strings.Join(c.dialer.seeds, ","))
	}
	if err == nil || codeOf(err) != exitUnreachable && !errors.Is(err, kgo.ErrClientClosed) && !errors.Is(err, errHandshake) {
		return closedEarly(c, err)
	}
	addr, cause := c.dialer.unreachable(err)
	switch {
	case errors.Is(err, retry.ErrIncomplete) && addr != "":
		return failf(exitUnreachable, "%w: the broker at %s is unreachable (%s)", retry.ErrIncomplete, addr, why(cause))
	case tlsAlert(err) != nil: // a client's certificate is judged after its connection is made
		return failf(exitUnreachable, "%s: %s", strings.Join(c.dialer.seeds, ","), why(err))
	case errors.Is(cause, errHandshake):
		return failf(exitUnreachable, "%w with %s: %s", errHandshake, addr, why(cause))
	case addr == "":
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
			advice := "increase --timeout, or check the broker log"
			if c.lacksController() {
				advice = noControllerAdvice
			}
			return failf(exitUnreachable, "request to %s timed out; %s: %w", strings.Join(c.dialer.seeds, ","), advice, err)
		}
		return err
	}
	for _, s := range c.dialer.seeds {
		if s == addr {
			return failf(exitUnreachable, "lost the connection to %s: %s", addr, why(cause))
		}
	}
	if c.lacksController() { // Such a broker also lists the brokers that are down.
		return failf(exitUnreachable, "the broker at %s is unreachable (%s); %s", addr, why(cause), noControllerAdvice)
	}
	return failf(exitUnreachable, "the broker at %s advertises %s, which is unreachable from this host (%s); %s",
		strings.Join(c.dialer.seeds, ","), addr, why(cause), cluster.AdvertisedRemedy)
}

// closedEarly explains a broker that hung up at once.
func closedEarly(c *client, err error) error {
	var first *kgo.ErrFirstReadEOF
	if !errors.As(err, &first) {
		return err
	}
	if reason := c.dialer.whyBlocked(); reason != "" {
		return failf(exitDenied, "%s", reason)
	}
	hint := "the listener may require TLS: set --tls-ca, or security.protocol in a --command-config file"
	if c.dialer.tls != nil {
		hint = "the listener may require a client certificate, or may not use TLS"
	}
	return failf(exitUnreachable, "%s closed the connection immediately; %sor %s%s",
		strings.Join(c.dialer.seeds, ","), notListeningYet, hint, orProxyHeader)
}

// notListeningYet is the usual cause on a port that a container publishes: Docker's proxy accepts a connection, and then closes it.
const notListeningYet = "behind a published port or a proxy, the broker may not be listening yet, " +
	"or its listeners may name localhost, which a container's published port does not reach; "

// orProxyHeader is another cause of a connection that a broker closes without a response. A client cannot tell them apart.
const orProxyHeader = "; or a load balancer may send a PROXY header, which Sluice does not support; the broker logs the cause if the connection reached it"

// why is the cause of a connection that failed, in a few words.
func why(err error) string {
	var dns *net.DNSError
	var record tls.RecordHeaderError
	var verify *tls.CertificateVerificationError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.As(err, &dns):
		return "no such host"
	case errors.Is(err, io.EOF), errors.Is(err, errHandshake) && errors.Is(err, syscall.ECONNRESET):
		return "the connection was closed; " + notListeningYet +
			"if the listener does not use TLS, remove security.protocol=SSL or --tls-ca" + orProxyHeader
	case errors.As(err, &record):
		return "the listener does not use TLS; remove security.protocol=SSL or --tls-ca"
	case errors.As(err, &verify) && errors.As(err, new(x509.HostnameError)):
		return verify.Err.Error() + "; connect to a name in the certificate, or clear ssl.endpoint.identification.algorithm"
	case errors.As(err, &verify) && errors.As(err, new(x509.CertificateInvalidError)):
		return verify.Err.Error() + "; replace the broker's certificate"
	case errors.As(err, &verify):
		return verify.Err.Error() + "; set ssl.truststore.location to the broker's CA certificate, or use --tls-ca"
	case tlsAlert(err) != nil && strings.Contains(err.Error(), "protocol version"):
		return tlsAlert(err).Error() + "; check ssl.enabled.protocols"
	case tlsAlert(err) != nil:
		return "the broker rejected the TLS handshake (" + tlsAlert(err).Error() + "); set ssl.keystore.location to a " +
			"client certificate that the broker trusts"
	case errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	case err == nil:
		return "unknown"
	}
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err.Error()
	}
	return err.Error()
}

// tlsAlert is the alert that the other side sent, if err is one.
func tlsAlert(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "remote error" {
		return op.Err
	}
	return nil
}

// softwareVersion spells a version as KIP-511 lets clients name theirs: letters, digits, '.' and
// '-', with none of the latter at the ends.
func softwareVersion(v string) string {
	v = strings.Map(func(r rune) rune {
		switch {
		case r >= '0' && r <= '9', r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r == '.':
			return r
		}
		return '-'
	}, v)
	if v = strings.Trim(v, "-."); v == "" {
		return "devel"
	}
	return v
}
