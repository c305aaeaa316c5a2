package kerberos

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

// maxSkew is the tolerated difference between clocks.
const maxSkew = 5 * time.Minute

// maxServiceBytes bounds the only list that is decoded before a ticket is verified.
const maxServiceBytes = 1024

// The bits of a ticket's flags.
const (
	flagInvalid        = 7
	flagTransitChecked = 12
	flagAnonymous      = 16
)

// Acceptor verifies the tickets for one service. It is safe for concurrent use.
type Acceptor struct {
	service Principal
	keytab  string
	paths   map[path][]string
	logger  *slog.Logger

	lastRead   atomic.Pointer[keyTable]
	unreadable atomic.Bool
}

// NewAcceptor fails unless the keytab has a key of the service. Only logins use the logger.
func NewAcceptor(service Principal, keytab string, config Config, logger *slog.Logger) (*Acceptor, error) {
	table, err := readKeytab(keytab)
	if err != nil {
		return nil, err
	}
	if _, err := table.keysOf(service); err != nil {
		return nil, fmt.Errorf("%s: %w", keytab, err)
	}

	a := &Acceptor{service: service, keytab: keytab, paths: config.paths, logger: logger}
	a.lastRead.Store(&table)
	return a, nil
}

// keys reads the keytab for each login. The previous keys bridge the time in which the file is being replaced.
func (a *Acceptor) keys() ([]key, error) {
	table, err := readKeytab(a.keytab)
	if err == nil {
		a.lastRead.Store(&table)
		a.unreadable.Store(false)
		return table.keysOf(a.service)
	}

	if !a.unreadable.Swap(true) {
		a.logger.Warn("failed to read the keytab; its previous keys stay in use, but a restart would fail", "error", err)
	}
	return a.lastRead.Load().keysOf(a.service)
}

// open decrypts a ticket, which proves that the KDC has issued it for this service. It also returns the key.
// The service's name is not encrypted, and only explains a failure: all names of an account in Active Directory share its keys.
func (a *Acceptor) open(encoded []byte) (ticketBody, key, error) {
	sealed, err := decode[sealedTicket](encoded, tagTicket)
	if err != nil || len(sealed.Service.Bytes) > maxServiceBytes {
		return ticketBody{}, key{}, errMalformed
	}
	name, err := decode[types.PrincipalName](sealed.Service.Bytes, untagged)
	if err != nil {
		return ticketBody{}, key{}, err
	}

	if err := checkType(sealed.Body.EType); err != nil {
		return ticketBody{}, key{}, fmt.Errorf("ticket: %w", err)
	}

	keys, err := a.keys()
	if err != nil {
		return ticketBody{}, key{}, err
	}
	plain, used, ok := decryptWithAny(keys, sealed.Body, keyusage.KDC_REP_TICKET)
	if service := principalOf(name, sealed.Realm); !ok && !service.equalFold(a.service) {
		return ticketBody{}, key{}, fmt.Errorf("the ticket is for another service, %.200q, and no key of %q decrypts it", service, a.service)
	}
	if !ok {
		return ticketBody{}, key{}, explainKeys(keys, sealed.Body)
	}
	body, err := decode[ticketBody](plain, tagTicketBody)
	return body, used, err
}

// explainKeys says why none of the keys decrypts a ticket.
func explainKeys(keys []key, ticket types.EncryptedData) error {
	var versions []uint32
	for _, k := range keys {
		if k.KeyType == ticket.EType {
			versions = append(versions, k.version)
		}
	}

	switch version := uint32(ticket.KVNO); {
	case len(versions) == 0:
		return fmt.Errorf("the keytab has no key of the ticket's encryption type, %s", keyTypes[ticket.EType].name)
	case !slices.Contains(versions, version):
		return fmt.Errorf("the ticket needs key version %d, but the keytab has %d", version, versions)
	default:
		return fmt.Errorf("key version %d does not decrypt the ticket: the keytab differs from the KDC, or the ticket is corrupt", version)
	}
}

func (t ticketBody) check(now time.Time) error {
	start := t.Start
	if start.IsZero() {
		start = t.Issued
	}

	switch {
	case t.Flags.At(flagInvalid) == 1:
		return errors.New("the ticket is postdated, and the KDC has not validated it")
	case t.Flags.At(flagAnonymous) == 1:
		return errors.New("the ticket is anonymous")
	case start.After(now.Add(maxSkew)):
		return fmt.Errorf("the ticket is not valid before %s: check the clocks", start.UTC().Format(time.RFC3339))
	case t.End.Before(now.Add(-maxSkew)):
		return fmt.Errorf("the ticket expired at %s: renew it, or check the clocks", t.End.UTC().Format(time.RFC3339))
	}
	return nil
}
