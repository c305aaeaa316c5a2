package kerberos

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

const (
	alice  = "alice@A.TEST"
	broker = "kafka/broker.a.test@A.TEST"
)

var (
	noon      = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	brokerKey = kerberostest.KeyOf(broker, 1)
)

type attempt = kerberostest.Attempt

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError expects success for an empty text.
func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got the error %v, want %q", err, text)
	}
}

// newAcceptor serves the principal of the first key.
func newAcceptor(t testing.TB, keys ...kerberostest.Key) *Acceptor {
	keytab := kerberostest.File(t, kerberostest.Keytab(keys...))
	a, err := NewAcceptor(ParsePrincipal(keys[0].Principal, ""), keytab, Config{}, slog.New(slog.DiscardHandler))
	check(t, err)
	return a
}

func present(a *Acceptor, token []byte) error {
	_, _, err := a.Start(new(Replays)).Step(token, noon)
	return err
}

func TestExchange(t *testing.T) {
	for _, keyType := range preferredTypes {
		for _, style := range []struct{ mutual, subkey bool }{{}, {subkey: true}, {mutual: true}, {mutual: true, subkey: true}} {
			service := kerberostest.Key{Principal: broker, Version: 1, Type: keyType}
			a := kerberostest.NewAttempt(alice, service, noon)
			if style.subkey {
				a.Proof.SubKey = kerberostest.KeyOf("subkey", 0).Value()
			}
			if style.mutual {
				a.Proof.Cksum.Checksum[20] = gssapi.ContextFlagMutual
			}

			x := newAcceptor(t, service).Start(new(Replays))
			step := func(message []byte, last bool) []byte {
				challenge, done, err := x.Step(message, noon)
				if err != nil || done != last {
					t.Fatalf("type %d, %+v: done is %t, %v", keyType, style, done, err)
				}
				clear(message) // The broker recycles its frames.
				return challenge
			}
			challenge := step(a.Token(), false)
			if style.mutual {
				checkReply(t, a, challenge)
				challenge = step(nil, false)
			}

			var offer gssapi.WrapToken
			check(t, offer.Unmarshal(challenge, true))
			_, err := offer.Verify(a.WrapKey(), keyusage.GSSAPI_ACCEPTOR_SEAL)
			check(t, err)
			step(a.Choice(1), true)
			if client, _ := x.Client(); client.String() != alice || string(offer.Payload) != noLayer || offer.SndSeqNum != 456 {
				t.Errorf("type %d, %+v: %s logged in after the offer %+v", keyType, style, client, offer)
			}
		}
	}
}

func checkReply(t *testing.T, a *attempt, token []byte) {
	message, err := unframe(replyPrefix, token)
	check(t, err)
	var reply messages.APRep
	check(t, reply.Unmarshal(message))
	plain, err := crypto.DecryptEncPart(reply.EncPart, a.Ticket.Key, keyusage.AP_REP_ENCPART)
	check(t, err)

	var body messages.EncAPRepPart
	check(t, body.Unmarshal(plain))
	if !body.CTime.Equal(a.Proof.CTime) || body.Cusec != a.Proof.Cusec || body.SequenceNumber != 456 {
		t.Errorf("the AP-REP is %+v", body)
	}
}

func TestTicketChecks(t *testing.T) {
	web := kerberostest.KeyOf("HTTP/broker.a.test@A.TEST", 1)
	rc4 := kerberostest.Key{Principal: broker, Version: 1, Type: kerberostest.RC4}
	aes128 := kerberostest.Key{Principal: broker, Version: 1, Type: kerberostest.AES128}
	acceptor := newAcceptor(t, brokerKey, web, rc4)
	const beyond = 5*time.Minute + time.Second

	issuedFor := func(k kerberostest.Key) func(*attempt) {
		return func(a *attempt) { a.Service, a.TicketKey = k, k.Value() }
	}
	edited := func(edit func(*messages.APReq)) func(*attempt) { return func(a *attempt) { a.Edit = edit } }

	for name, c := range map[string]struct {
		change func(*attempt)
		want   string
	}{
		"service":          {issuedFor(web), `another service, "HTTP/`},
		"service realm":    {issuedFor(kerberostest.KeyOf(broker+"2", 1)), "another service"},
		"same account":     {func(a *attempt) { a.Service.Principal = "kafka/bootstrap.a.test@A.TEST" }, ""},
		"service case":     {func(a *attempt) { a.Service.Principal = strings.ToUpper(broker) }, ""},
		"relabelled":       {func(a *attempt) { a.TicketKey = web.Value() }, "does not decrypt"},
		"empty service":    {edited(func(r *messages.APReq) { r.Ticket.SName.NameString = nil }), ""},
		"long service":     {edited(func(r *messages.APReq) { r.Ticket.SName.NameString = make([]string, 600) }), "malformed"},
		"protocol":         {edited(func(r *messages.APReq) { r.PVNO = 4 }), "malformed"},
		"short ticket":     {edited(func(r *messages.APReq) { r.Ticket.EncPart.Cipher = []byte{1, 2, 3} }), "does not decrypt"},
		"changed ticket":   {edited(func(r *messages.APReq) { r.Ticket.EncPart.Cipher[0]++ }), "does not decrypt"},
		"newer key":        {issuedFor(kerberostest.KeyOf(broker, 2)), "needs key version 2, but the keytab has [1]"},
		"misnumbered key":  {func(a *attempt) { a.Service.Version = 7 }, ""},
		"missing type":     {issuedFor(aes128), "encryption type, aes128-cts-hmac-sha1-96"},
		"weak ticket":      {issuedFor(rc4), "ticket: the encryption type rc4-hmac"},
		"weak session key": {func(a *attempt) { a.Ticket.Key, a.ProofKey = rc4.Value(), rc4.Value() }, "session key: the encryption type rc4"},
		"weak subkey":      {func(a *attempt) { a.Proof.SubKey = rc4.Value() }, "subkey: the encryption type rc4"},
		"short subkey":     {func(a *attempt) { a.Proof.SubKey = types.EncryptionKey{KeyType: 20, KeyValue: []byte{1}} }, "subkey: malformed"},
		"invalid":          {func(a *attempt) { types.SetFlag(&a.Ticket.Flags, flags.Invalid) }, "not validated"},
		"anonymous":        {func(a *attempt) { a.Ticket.Flags.Bytes[2] = 0x80 }, "anonymous"},
		"unchecked transit": {func(a *attempt) {
			a.Ticket.Transited = messages.TransitedEncoding{TRType: 1, Contents: []byte("B.TEST")}
		}, "has not checked"},
		"checked transit": {func(a *attempt) {
			a.Ticket.Transited.Contents = []byte("B.TEST")
			types.SetFlag(&a.Ticket.Flags, flags.TransitedPolicyChecked)
		}, ""},
		"early":          {func(a *attempt) { a.Ticket.StartTime = noon.Add(beyond) }, "not valid before"},
		"issued later":   {func(a *attempt) { a.Ticket.AuthTime = noon.Add(beyond) }, "not valid before"},
		"almost early":   {func(a *attempt) { a.Ticket.StartTime = noon.Add(maxSkew) }, ""},
		"expired":        {func(a *attempt) { a.Ticket.EndTime = noon.Add(-beyond) }, "expired"},
		"almost expired": {func(a *attempt) { a.Ticket.EndTime = noon.Add(-maxSkew) }, ""},
		"stolen ticket":  {func(a *attempt) { a.ProofKey = web.Value() }, "session key"},
		"short proof":    {edited(func(r *messages.APReq) { r.EncryptedAuthenticator.Cipher = []byte{1} }), "session key"},
		"claimed name":   {func(a *attempt) { a.Proof.CName.NameString = []string{"admin"} }, `claims to be "admin@`},
		"claimed realm":  {func(a *attempt) { a.Ticket.CRealm = "B.TEST" }, `belongs to "alice@B.TEST"`},
		"claimed case":   {func(a *attempt) { a.Ticket.CRealm = "a.test" }, "claims to be"},
		"checksum type":  {func(a *attempt) { a.Proof.Cksum.CksumType = 16 }, "not for GSSAPI"},
		"short checksum": {func(a *attempt) { a.Proof.Cksum.Checksum = []byte{16} }, "not for GSSAPI"},
		"ahead":          {func(a *attempt) { a.Proof.CTime = noon.Add(beyond) }, "clock is more than 5 minutes ahead"},
		"behind":         {func(a *attempt) { a.Proof.CTime = noon.Add(-beyond) }, "clock is more than 5 minutes behind"},
		"almost ahead":   {func(a *attempt) { a.Proof.CTime = noon.Add(maxSkew) }, ""},
		"almost behind":  {func(a *attempt) { a.Proof.CTime = noon.Add(-maxSkew) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			a := kerberostest.NewAttempt(alice, brokerKey, noon)
			c.change(a)
			x := acceptor.Start(new(Replays))
			_, _, err := x.Step(a.Token(), noon)
			wantError(t, err, c.want)

			a.Proof.SubKey = types.EncryptionKey{}
			if _, done, _ := x.Step(a.Choice(1), noon); done != (c.want == "") {
				t.Errorf("done is %t", done)
			}
		})
	}
}

func sealedChoice(t testing.TB, a *attempt) []byte {
	header := []byte{5, 4, wrapSealed, 0xff, 0, 2, 15: 0}
	sealed, err := crypto.GetEncryptedData(slices.Concat([]byte(noLayer+"xx"), header), a.WrapKey(), keyusage.GSSAPI_INITIATOR_SEAL, 0)
	check(t, err)
	return append(header, sealed.Cipher...)
}

func TestChoiceChecks(t *testing.T) {
	acceptor := newAcceptor(t, brokerKey)
	a := kerberostest.NewAttempt(alice, brokerKey, noon)
	choose := func(token []byte) error {
		x := acceptor.Start(new(Replays))
		_, _, err := x.Step(a.Token(), noon)
		check(t, err)
		_, _, err = x.Step(token, noon)
		return err
	}

	offer, _, err := acceptor.Start(new(Replays)).Step(a.Token(), noon)
	check(t, err)
	wantError(t, choose(offer), "malformed")
	wantError(t, choose(a.Choice(4)), "security layer")

	for _, token := range [][]byte{a.Choice(1), sealedChoice(t, a)} {
		check(t, choose(token))
		rotated := slices.Concat(token[:16], token[len(token)-12:], token[16:len(token)-12])
		rotated[7] = 12
		check(t, choose(rotated))

		for i := range token {
			changed := slices.Clone(token)
			changed[i] ^= 1
			if choose(changed) == nil || choose(token[:i]) == nil {
				t.Errorf("%x is accepted after a change or a cut at byte %d", token, i)
			}
		}
	}
}

func TestPanicFailsOneLogin(t *testing.T) {
	acceptor := newAcceptor(t, brokerKey)
	token := kerberostest.NewAttempt(alice, brokerKey, noon).Token()

	_, _, err := acceptor.Start(nil).Step(token, noon)
	wantError(t, err, "malformed")
	check(t, present(acceptor, token))
}

func TestKeytabChanges(t *testing.T) {
	var log bytes.Buffer
	acceptor := newAcceptor(t, brokerKey)
	acceptor.logger = slog.New(slog.NewTextHandler(&log, nil))
	next := kerberostest.KeyOf(broker, 2)
	var many []kerberostest.Key
	for version := range 2 * maxKeyAttempts {
		many = append(many, kerberostest.KeyOf(broker, version))
	}

	for _, c := range []struct {
		keytab        []byte
		first, second string
	}{
		{keytab: kerberostest.Keytab(many...)},
		{keytab: kerberostest.Keytab(next), first: "needs key version 1"},
		{keytab: kerberostest.Keytab(brokerKey)[:50], first: "needs key version 1"},
		{keytab: kerberostest.Keytab(kerberostest.KeyOf(alice, 1)), first: "no AES key", second: "no AES key"},
	} {
		check(t, os.WriteFile(acceptor.keytab, c.keytab, 0o600))
		wantError(t, present(acceptor, kerberostest.NewAttempt(alice, brokerKey, noon).Token()), c.first)
		wantError(t, present(acceptor, kerberostest.NewAttempt(alice, next, noon).Token()), c.second)
	}
	if strings.Count(log.String(), "truncated") != 1 {
		t.Errorf("want one warning, got %s", &log)
	}
}

func TestKeytabErrorsHaveNoKey(t *testing.T) {
	whole := kerberostest.Keytab(brokerKey, brokerKey)
	file := kerberostest.File(t, whole[:len(whole)-1])
	if _, err := readKeytab(file); fmt.Sprint(err) != file+" is not a keytab, or is truncated" {
		t.Errorf("got %q", err)
	}

	_, err := readKeytab(t.TempDir())
	wantError(t, err, "not a regular file")
}

// FuzzAcceptor also encrypts its input, as a client with a valid ticket could.
func FuzzAcceptor(f *testing.F) {
	acceptor := newAcceptor(f, brokerKey)
	valid := kerberostest.NewAttempt(alice, brokerKey, noon)
	session, err := newKey(valid.Ticket.Key)
	check(f, err)
	for _, seed := range [][]byte{valid.Token(), valid.Choice(1), sealedChoice(f, valid), encode(valid.Proof, tagAuthenticator)} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		a := *valid
		a.Edit = func(r *messages.APReq) {
			r.EncryptedAuthenticator = session.encrypt(data, keyusage.AP_REQ_AUTHENTICATOR)
		}
		for _, token := range [][]byte{data, a.Token()} {
			x := acceptor.Start(new(Replays))
			if _, err := x.accept(token, noon); err == nil && x.client.String() != alice {
				t.Errorf("accepted %s", x.client)
			}
		}

		if payload, err := unwrap(session, fromClient, data); err == nil && !bytes.HasPrefix(payload, []byte(noLayer)) {
			t.Errorf("accepted the choice %x", payload)
		}
	})
}

func FuzzFiles(f *testing.F) {
	f.Add(kerberostest.Keytab(brokerKey, kerberostest.KeyOf(alice, 300)))
	f.Add(kerberostest.NewAttempt(alice, brokerKey, noon).TicketFile())
	f.Add([]byte(sampleConfig))

	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = parseProfile(data)
		table, _ := parseKeytab(data)
		found, _ := parseTicketFile(data, noon)
		for _, ticket := range found.tickets {
			table = append(table, keyEntry{key: ticket.session})
		}

		for _, e := range table {
			if plain, _ := e.key.decrypt(e.key.encrypt([]byte("x"), 1).Cipher, 1); string(plain) != "x" {
				t.Errorf("a key of type %d is unusable", e.key.KeyType)
			}
		}
	})
}
