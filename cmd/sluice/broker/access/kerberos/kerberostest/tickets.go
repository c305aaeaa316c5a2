package kerberostest

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Encryption types.
const (
	AES128 = 17
	AES256 = 18
	RC4    = 23
)

// Lifetime is that of every ticket.
const Lifetime = time.Hour

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Key names a key.
type Key struct {
	Principal string
	Version   int
	Type      int32
}

// KeyOf returns a principal's AES-256 key.
func KeyOf(principal string, version int) Key {
	return Key{Principal: principal, Version: version, Type: AES256}
}

// Value returns the secret.
func (k Key) Value() types.EncryptionKey {
	sum := sha256.Sum256(fmt.Append(nil, k))
	if k.Type%2 == 1 { // The odd types have 128 bits.
		return types.EncryptionKey{KeyType: k.Type, KeyValue: sum[:16]}
	}
	return types.EncryptionKey{KeyType: k.Type, KeyValue: sum[:]}
}

func number(size, n int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(n))[4-size:] }

func counted(size int, data []byte) []byte { return append(number(size, len(data)), data...) }

func storedName(size int, name types.PrincipalName, realm string) []byte {
	data := append(number(size, len(name.NameString)), counted(size, []byte(realm))...)
	for _, component := range name.NameString {
		data = append(data, counted(size, []byte(component))...)
	}
	return data
}

// Keytab returns the content of a keytab.
func Keytab(keys ...Key) []byte {
	data := []byte{5, 2}
	for _, k := range keys {
		name, realm := types.ParseSPNString(k.Principal)
		entry := slices.Concat(storedName(2, name, realm), number(4, 1), number(4, 1), number(1, k.Version),
			number(2, int(k.Type)), counted(2, k.Value().KeyValue), number(4, k.Version))
		data = append(data, counted(4, entry)...)
	}
	return data
}

// File writes a temporary file and returns its name.
func File[T string | []byte](t testing.TB, content T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// Attempt has the parts of a client's first message, which a test may change.
type Attempt struct {
	Service   Key                 // what the ticket says about its key
	TicketKey types.EncryptionKey // what encrypts it
	Ticket    messages.EncTicketPart
	ProofKey  types.EncryptionKey
	Proof     types.Authenticator
	// Edit changes the encrypted request.
	Edit func(*messages.APReq)
}

// NewAttempt returns a valid attempt without a subkey or mutual authentication.
func NewAttempt(client string, service Key, now time.Time) *Attempt {
	name, realm := types.ParseSPNString(client)
	session := Key{Principal: client + service.Principal + now.String(), Type: service.Type}.Value()
	now = now.UTC()

	return &Attempt{
		Service: service, TicketKey: service.Value(), ProofKey: session, Edit: func(*messages.APReq) {},
		Ticket: messages.EncTicketPart{
			Flags: types.NewKrbFlags(), Key: session, CRealm: realm, CName: name, AuthTime: now, EndTime: now.Add(Lifetime),
		},
		Proof: types.Authenticator{
			AVNO: 5, CRealm: realm, CName: name, CTime: now, Cusec: 123, SeqNumber: 456,
			Cksum: types.Checksum{CksumType: 0x8003, Checksum: []byte{0: 16, 23: 0}},
		},
	}
}

func (a *Attempt) sealedTicket() messages.Ticket {
	name, realm := types.ParseSPNString(a.Service.Principal)
	body := asn1tools.AddASNAppTag(must(asn1.Marshal(a.Ticket)), asnAppTag.EncTicketPart)
	sealed := must(crypto.GetEncryptedData(body, a.TicketKey, keyusage.KDC_REP_TICKET, a.Service.Version))
	return messages.Ticket{TktVNO: 5, Realm: realm, SName: name, EncPart: sealed}
}

// Token returns the client's first message, with a new authenticator.
func (a *Attempt) Token() []byte {
	request := must(messages.NewAPReq(a.sealedTicket(), a.ProofKey, a.Proof))
	a.Edit(&request)
	return asn1tools.AddASNAppTag(slices.Concat(must(asn1.Marshal(gssapi.OIDKRB5.OID())), []byte{1, 0}, must(request.Marshal())), 0)
}

// WrapKey returns the key of the wrap tokens.
func (a *Attempt) WrapKey() types.EncryptionKey {
	if a.Proof.SubKey.KeyType != 0 {
		return a.Proof.SubKey
	}
	return a.Ticket.Key
}

// Choice returns the client's last message. Layer 1 is no security layer.
func (a *Attempt) Choice(layer byte) []byte {
	payload := append([]byte{layer, 0, 0, 0}, "another user"...)
	return must(must(gssapi.NewInitiatorWrapToken(payload, a.WrapKey())).Marshal())
}

// TicketFile returns the content of a credential cache with the ticket.
func (a *Attempt) TicketFile() []byte {
	sealed := a.sealedTicket()
	client := append(number(4, 1), storedName(4, a.Ticket.CName, a.Ticket.CRealm)...)
	return slices.Concat([]byte{5, 4, 0, 0}, client, client, number(4, 1), storedName(4, sealed.SName, sealed.Realm),
		number(2, int(a.Ticket.Key.KeyType)), counted(4, a.Ticket.Key.KeyValue),
		make([]byte, 8), number(4, int(a.Ticket.EndTime.Unix())), make([]byte, 17), counted(4, must(sealed.Marshal())), number(4, 0))
}
