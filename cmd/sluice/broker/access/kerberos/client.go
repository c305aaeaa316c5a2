package kerberos

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"
)

// Mechanism is the name of Kerberos in SASL.
const Mechanism = "GSSAPI"

const (
	// renewalMargin is the remaining life at which a client replaces a ticket.
	renewalMargin = time.Minute
	// rejectedAfter is how long a client keeps using a ticket that the broker has not accepted. A mechanism is not
	// notified of a rejection, and the broker's key may have changed.
	rejectedAfter = 5 * time.Second
)

// ErrNoTicket marks the failures of a Client that precede the broker's response.
var ErrNoTicket = errors.New("cannot get a Kerberos ticket")

// Client is a SASL mechanism for franz-go. It is safe for concurrent use.
type Client struct {
	service     string
	kdc         *kdcClient
	credentials func(now time.Time) (credentials, error)

	mu         sync.Mutex
	tickets    map[string]ticket    // by host
	unanswered map[string]time.Time // by host: the first use of the ticket since it was last accepted
}

func newClient(service string, kdc *kdcClient, read func(time.Time) (credentials, error)) *Client {
	return &Client{service: service, kdc: kdc, credentials: read, tickets: map[string]ticket{}, unanswered: map[string]time.Time{}}
}

// Name implements sasl.Mechanism.
func (*Client) Name() string { return Mechanism }

// Authenticate implements sasl.Mechanism. It takes the host name as it is, because DNS is not authenticated.
func (c *Client) Authenticate(ctx context.Context, address string) (_ sasl.Session, _ []byte, err error) {
	defer contain(&err)

	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	t, err := c.ticketFor(ctx, host)
	if err != nil { // A wrapped network error would look like one of the broker.
		return nil, nil, fmt.Errorf("%w for %s/%s: %s", ErrNoTicket, c.service, host, err.Error())
	}

	// The broker authenticates itself by signing its offer with this new key, which saves the round trip of an AP-REP.
	subkey := t.session
	subkey.KeyValue = make([]byte, len(t.session.KeyValue))
	_, _ = rand.Read(subkey.KeyValue) // It never fails.

	options := [gssChecksumBytes]byte{0: gssBindingBytes, gssFlagsAt: gssIntegrity}
	proof := types.Authenticator{
		Cksum: types.Checksum{CksumType: gssChecksumType, Checksum: options[:]}, SubKey: subkey.EncryptionKey, SeqNumber: nonce(),
	}
	session := &clientSession{client: c, host: host, key: subkey, sequence: uint32(proof.SeqNumber)}
	return session, frame(requestPrefix, t.present(proof, keyusage.AP_REQ_AUTHENTICATOR, c.kdc.clock.Now())), nil
}

// Waiting returns an error that names the KDCs while the client waits for one. It explains a caller's timeout.
func (c *Client) Waiting() error {
	if addresses := c.kdc.awaited.Load(); addresses != nil {
		return fmt.Errorf("%w: no response from the KDC at %.500s; check krb5.conf, or increase --timeout", ErrNoTicket, *addresses)
	}
	return nil
}

func (c *Client) ticketFor(ctx context.Context, host string) (ticket, error) {
	now := c.kdc.clock.Now()
	c.mu.Lock()
	cached := c.tickets[host]
	if c.unanswered[host].IsZero() {
		c.unanswered[host] = now
	}
	rejected := now.Sub(c.unanswered[host]) >= rejectedAfter
	c.mu.Unlock()
	if !rejected && cached.end.After(now.Add(renewalMargin)) {
		return cached, nil
	}

	var fresh ticket
	own, err := c.credentials(now)
	if err == nil {
		fresh, err = c.kdc.serviceTicket(ctx, own, c.service, host)
	}
	if err != nil && cached.end.After(now) {
		return cached, nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.tickets[host] = fresh
	c.unanswered[host] = now
	return fresh, err
}

type clientSession struct {
	client   *Client
	host     string
	key      key
	sequence uint32
}

// Challenge implements sasl.Session.
func (s *clientSession) Challenge(token []byte) (done bool, response []byte, err error) {
	defer contain(&err)

	offer, err := unwrap(s.key, fromAcceptor, token)
	if err != nil {
		return false, nil, fmt.Errorf("the broker failed to authenticate itself: %w", err)
	}
	if len(offer) != len(noLayer) || offer[0]&noLayer[0] == 0 {
		return false, nil, errors.New("the broker requires a GSSAPI security layer, which is not supported")
	}

	s.client.mu.Lock()
	delete(s.client.unanswered, s.host)
	s.client.mu.Unlock()
	return true, wrap(s.key, fromClient, s.sequence, []byte(noLayer)), nil
}
