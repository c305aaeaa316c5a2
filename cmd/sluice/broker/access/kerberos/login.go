package kerberos

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// Login names a client's credentials. As in Java, a usable ticket file precedes the keytab.
type Login struct {
	Principal  string // if empty, the owner of the ticket file, or the first principal of the keytab
	TicketFile string
	Keytab     string
	Service    string // the first component of the brokers' principals
	Config     Config
}

// credentials are either keys or tickets.
type credentials struct {
	owner   Principal
	keys    []key
	tickets []ticket
}

// Client checks the files. The client reads them again whenever it needs a ticket.
func (l Login) Client(n network.Network, c clock.Clock) (*Client, error) {
	if _, err := l.read(c.Now()); err != nil {
		return nil, err
	}
	return newClient(l.Service, newKDCClient(l.Config, n, c), l.read), nil
}

func (l Login) read(now time.Time) (credentials, error) {
	if l.TicketFile == "" {
		return l.readKeys()
	}

	found, err := readTicketFile(l.TicketFile, now)
	if err == nil && l.Principal != "" && !found.owner.equal(l.principal(found.owner)) {
		err = fmt.Errorf("the tickets in %s belong to %q, not to %q: run kinit", l.TicketFile, found.owner, l.principal(found.owner))
	}
	if err != nil && l.Keytab != "" {
		return l.readKeys()
	}
	return found, err
}

// principal completes the login's name with the default realm, or else from the name in a file.
func (l Login) principal(inFile Principal) Principal {
	if l.Principal == "" {
		return inFile
	}
	return ParsePrincipal(l.Principal, cmp.Or(l.Config.DefaultRealm, inFile.Realm))
}

func (l Login) readKeys() (credentials, error) {
	table, err := readKeytab(l.Keytab)
	if err != nil {
		return credentials{}, err
	}
	if len(table) == 0 {
		return credentials{}, fmt.Errorf("%s has no AES key, and other encryption types are not supported", l.Keytab)
	}

	owner := l.principal(table[0].owner)
	keys, err := table.keysOf(owner)
	if err != nil {
		return credentials{}, fmt.Errorf("%s: %w", l.Keytab, err)
	}
	return credentials{owner: owner, keys: keys}, nil
}

// exported is a login without files. Mirrors store it, so its fields must keep their meaning.
type exported struct {
	Service   string              `json:"service"`
	Keys      []exportedKey       `json:"keys"`
	KDCs      map[string][]string `json:"kdcs,omitempty"`
	Realms    map[string]string   `json:"realms,omitempty"`
	DNSLookup string              `json:"dns_lookup_kdc,omitempty"`
}

type exportedKey struct {
	Type  int32  `json:"type"`
	Value []byte `json:"value"`
}

// Export returns what Import needs on another machine. Of the keytab, the secret has only the principal's newest keys.
func (l Login) Export() (principal, secret string, err error) {
	found, err := l.readKeys()
	if err != nil {
		return "", "", err
	}

	login := exported{Service: l.Service, KDCs: l.Config.kdcs, Realms: l.Config.realms, DNSLookup: l.Config.dnsLookup}
	for _, k := range found.keys {
		if k.version == found.keys[0].version {
			login.Keys = append(login.Keys, exportedKey{Type: k.KeyType, Value: k.KeyValue})
		}
	}
	text, err := json.Marshal(login)
	return found.owner.String(), string(text), err
}

// Import returns the client for the result of Export. It never reads a file.
func Import(principal, secret string, n network.Network, c clock.Clock) (*Client, error) {
	var login exported
	if json.Unmarshal([]byte(secret), &login) != nil || len(login.Keys) == 0 {
		return nil, errors.New("GSSAPI needs a keytab instead of a password")
	}

	found := credentials{owner: ParsePrincipal(principal, "")}
	for _, raw := range login.Keys {
		k, err := newKey(types.EncryptionKey{KeyType: raw.Type, KeyValue: raw.Value})
		if err != nil {
			return nil, err
		}
		found.keys = append(found.keys, k)
	}

	kdc := newKDCClient(Config{kdcs: login.KDCs, realms: login.Realms, dnsLookup: login.DNSLookup}, n, c)
	return newClient(login.Service, kdc, func(time.Time) (credentials, error) { return found, nil }), nil
}
