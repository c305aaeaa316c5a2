package kerberos

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/types"
)

// TicketFile returns the name of the credential cache that kinit writes by default.
func (c Config) TicketFile() string {
	uid := strconv.Itoa(os.Getuid())
	expand := strings.NewReplacer("%{uid}", uid, "%{euid}", uid, "%{USERID}", uid, "%{TEMP}", os.TempDir())
	return expand.Replace(cmp.Or(c.ticketFile, "/tmp/krb5cc_%{uid}"))
}

func readTicketFile(name string, now time.Time) (credentials, error) {
	switch kind, _, _ := strings.Cut(name, ":"); kind {
	case "KEYRING", "KCM", "DIR", "API", "MEMORY":
		return credentials{}, fmt.Errorf("the credential cache %s is not a file: set KRB5CCNAME=FILE:PATH and run kinit", name)
	}

	data, err := readFile(name)
	if err != nil {
		return credentials{}, fmt.Errorf("no ticket: run kinit, or name a keytab: %w", err)
	}
	found, ok := parseTicketFile(data, now)
	switch {
	case !ok:
		return credentials{}, fmt.Errorf("%s is not a ticket file, or is truncated: run kinit", name)
	case len(found.tickets) == 0:
		return credentials{}, fmt.Errorf("the tickets in %s have expired or do not use AES: run kinit", name)
	}
	return found, nil
}

// parseTicketFile returns the usable tickets in version 3 or 4 of MIT's credential cache format.
func parseTicketFile(data []byte, now time.Time) (found credentials, ok bool) {
	const version3, version4 = 0x503, 0x504
	r := fieldReader{rest: data}
	version := r.number(2)
	if version == version4 {
		r.take(r.number(2)) // the header
	} else if version != version3 {
		return found, false
	}

	found.owner = r.principal()
	for len(r.rest) > 0 {
		t := ticket{client: r.principal(), service: r.principal()}
		if version == version3 {
			r.take(2) // a copy of the key's type
		}
		session, err := newKey(types.EncryptionKey{KeyType: int32(r.number(2)), KeyValue: r.counted()})
		t.session = session

		r.take(8) // the times of the login and the start
		t.end = time.Unix(int64(r.number(4)), 0)
		r.take(9)    // the end of renewals, and flags
		r.skipList() // addresses
		r.skipList() // authorization data
		t.encoded = r.counted()
		r.counted() // a second ticket

		if err == nil && t.client.equal(found.owner) && t.end.After(now) {
			found.tickets = append(found.tickets, t)
		}
	}
	return found, !r.truncated
}

// fieldReader reads big-endian fields, and zero values after the end.
type fieldReader struct {
	rest      []byte
	truncated bool
}

func (r *fieldReader) take(n uint32) []byte {
	if uint64(n) > uint64(len(r.rest)) {
		*r = fieldReader{truncated: true}
		return nil
	}

	field := r.rest[:n]
	r.rest = r.rest[n:]
	return field
}

func (r *fieldReader) number(size uint32) uint32 {
	var padded [4]byte
	copy(padded[4-size:], r.take(size))
	return binary.BigEndian.Uint32(padded[:])
}

func (r *fieldReader) counted() []byte { return r.take(r.number(4)) }

func (r *fieldReader) skipList() {
	for n := r.number(4); n > 0 && !r.truncated; n-- {
		r.take(2)
		r.counted()
	}
}

func (r *fieldReader) principal() Principal {
	r.take(4) // the type of the name
	components := r.number(4)
	p := Principal{Realm: string(r.counted())}
	for ; components > 0 && !r.truncated; components-- {
		p.Components = append(p.Components, string(r.counted()))
	}
	return p
}
