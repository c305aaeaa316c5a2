package kerberos

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

const (
	requestedLifetime = 24 * time.Hour
	// maxRealms bounds the path from the client's realm to the service's.
	maxRealms = 8
)

// ticket is a ticket as its owner holds it.
type ticket struct {
	client, service Principal
	encoded         []byte
	session         key
	end             time.Time
}

// present completes an authenticator and returns the AP-REQ.
func (t ticket) present(proof types.Authenticator, usage uint32, now time.Time) []byte {
	proof.AVNO = protocolVersion
	proof.CName, proof.CRealm = t.client.name(), t.client.Realm
	proof.CTime, proof.Cusec = now.UTC(), now.Nanosecond()/1000

	return encode(apRequest{
		Version: protocolVersion, Type: tagAPRequest, Options: types.NewKrbFlags(),
		Ticket:        asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Tag: 3, Bytes: t.encoded},
		Authenticator: t.session.encrypt(encode(proof, tagAuthenticator), usage),
	}, tagAPRequest)
}

// nonce returns a positive number that also fits the implementations with signed 32-bit integers.
func nonce() int64 {
	var random [4]byte
	_, _ = rand.Read(random[:]) // It never fails.
	return int64(binary.BigEndian.Uint32(random[:])>>2) + 1
}

// kdcClient requests tickets (RFC 4120, sections 3.1 and 3.3).
type kdcClient struct {
	config  Config
	network network.Network
	clock   clock.Clock

	responded atomic.Pointer[string] // the address of the KDC that responded last
	awaited   atomic.Pointer[string] // the addresses that the request in progress has tried
	guard     keyGuard
}

func newKDCClient(config Config, n network.Network, c clock.Clock) *kdcClient {
	return &kdcClient{config: config, network: n, clock: c, guard: keyGuard{turn: make(chan struct{}, 1)}}
}

// serviceTicket asks the realm that [domain_realm] names, or else the client's. If that does not know the service, it tries the
// default realm, as Java does, and the host's domain, as MIT Kerberos does.
func (c *kdcClient) serviceTicket(ctx context.Context, own credentials, service, host string) (ticket, error) {
	name := []string{service, host}
	for _, t := range slices.Backward(own.tickets) {
		if slices.Equal(t.service.Components, name) {
			return t, nil
		}
	}

	granting, err := c.grantingTicket(ctx, own)
	if err != nil {
		return granting, err
	}
	target := c.config.realmOf(host)
	t, err := c.follow(ctx, granting, name, target)
	rejection, rejected := errors.AsType[kdcError](err)
	if target != "" || !rejected || rejection.Code != errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN {
		return t, err
	}

	_, domain, _ := strings.Cut(host, ".")
	for _, realm := range slices.Compact([]string{c.config.DefaultRealm, strings.ToUpper(domain)}) {
		if realm == "" || realm == own.owner.Realm {
			continue
		}
		if guessed, err := c.follow(ctx, granting, name, realm); err == nil {
			return guessed, nil
		}
	}
	return t, err
}

// follow goes to the target realm, if there is one, and then follows the referrals of the KDCs.
func (c *kdcClient) follow(ctx context.Context, t ticket, name []string, target string) (_ ticket, err error) {
	for range maxRealms {
		wanted := Principal{Components: name, Realm: t.service.grantsFor()}
		if target == wanted.Realm {
			target = ""
		} else if target != "" {
			wanted = grantingService(target, wanted.Realm)
		}

		t, err = c.nextTicket(ctx, t, wanted)
		if err != nil || t.service.grantsFor() == "" {
			return t, err
		}
	}
	return ticket{}, fmt.Errorf("the path to the service has more than %d realms", maxRealms)
}

func (c *kdcClient) newRequest(kind int, service Principal) kdcRequest {
	return kdcRequest{Version: protocolVersion, Type: kind, Body: kdcRequestBody{
		Options: types.NewKrbFlags(), Realm: service.Realm, Service: service.name(),
		End: c.clock.Now().Add(requestedLifetime).UTC(), Nonce: nonce(), KeyTypes: slices.Clone(preferredTypes),
	}}
}

func (c *kdcClient) grantingTicket(ctx context.Context, own credentials) (ticket, error) {
	service := grantingService(own.owner.Realm, own.owner.Realm)
	for _, t := range slices.Backward(own.tickets) {
		if t.service.equal(service) {
			return t, nil
		}
	}
	if len(own.keys) == 0 {
		return ticket{}, errors.New("the ticket file has no valid ticket-granting ticket: run kinit")
	}
	return c.guard.try(ctx, own.keys[0], c.clock.Now(), func() (ticket, error) { return c.logIn(ctx, own, service) })
}

func (c *kdcClient) logIn(ctx context.Context, own credentials, service Principal) (ticket, error) {
	// The first type selects the client's key. The others remain available for the session key.
	request := c.newRequest(tagASRequest, service)
	request.Body.Client = own.owner.name()
	rank := func(id int32) int {
		if slices.ContainsFunc(own.keys, func(k key) bool { return k.KeyType == id && k.version == own.keys[0].version }) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(request.Body.KeyTypes, func(a, b int32) int { return rank(a) - rank(b) })

	t, err := c.request(ctx, request, own.keys, keyusage.AS_REP_ENCPART)
	if rejection, ok := errors.AsType[kdcError](err); ok && rejection.Code == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		now := c.clock.Now().UTC()
		stamp := encode(types.PAEncTSEnc{PATimestamp: now, PAUSec: now.Nanosecond() / 1000}, untagged)
		sealed := rejection.wantedKey(own.keys).encrypt(stamp, keyusage.AS_REQ_PA_ENC_TIMESTAMP)
		request.Proofs = []types.PAData{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: encode(sealed, untagged)}}
		t, err = c.request(ctx, request, own.keys, keyusage.AS_REP_ENCPART)
	}
	if err != nil {
		return t, fmt.Errorf("log in as %.200q: %w", own.owner, err)
	}
	return t, nil
}

func (c *kdcClient) nextTicket(ctx context.Context, granting ticket, service Principal) (ticket, error) {
	request := c.newRequest(tagTGSRequest, service)
	types.SetFlag(&request.Body.Options, flags.Canonicalize) // permits referrals

	proof := types.Authenticator{Cksum: types.Checksum{
		CksumType: granting.session.cipher.GetHashID(),
		Checksum:  granting.session.sign(encode(request.Body, untagged), keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM),
	}}
	presented := granting.present(proof, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR, c.clock.Now())
	request.Proofs = []types.PAData{{PADataType: patype.PA_TGS_REQ, PADataValue: presented}}
	return c.request(ctx, request, []key{granting.session}, keyusage.TGS_REP_ENCPART_SESSION_KEY)
}

// request returns the ticket of a response that is encrypted with one of the keys.
func (c *kdcClient) request(ctx context.Context, request kdcRequest, keys []key, usage uint32) (ticket, error) {
	response, err := c.send(ctx, request.Body.Realm, encode(request, request.Type))
	if err != nil {
		return ticket{}, err
	}
	if rejection, err := decode[kdcError](response, tagError); err == nil {
		return ticket{}, rejection
	}
	reply, err := decode[kdcReply](response, request.Type+1)
	if err != nil {
		return ticket{}, err
	}

	plain, _, ok := decryptWithAny(keys, reply.Body, usage)
	if !ok {
		return ticket{}, errors.New("no key decrypts the KDC's response: the keytab may be out of date")
	}
	body, err := decode[kdcReplyBody](plain, tagTGSReplyBody) // MIT uses this tag for both kinds.
	if err != nil {
		body, err = decode[kdcReplyBody](plain, tagASReplyBody)
	}
	if err != nil {
		return ticket{}, err
	}

	service := principalOf(body.Service, body.Realm)
	isReferral := request.Type == tagTGSRequest && service.grantsFor() != ""
	isRequested := service.equalFold(principalOf(request.Body.Service, request.Body.Realm))
	if body.Nonce != request.Body.Nonce || (!isRequested && !isReferral) {
		return ticket{}, errors.New("the KDC's response belongs to another request")
	}
	session, err := newKey(body.Key)
	return ticket{client: principalOf(reply.Client, reply.Realm), service: service, encoded: reply.Ticket.Bytes, session: session, end: body.End}, err
}

// Error gives the remedy for the common rejections.
func (e kdcError) Error() string {
	switch e.Code {
	case errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN:
		return fmt.Sprintf("the KDC does not know %.200q: check sasl.kerberos.service.name, use the host name of the broker's principal, "+
			"and name its realm under [domain_realm] in krb5.conf",
			principalOf(e.Service, e.Realm))
	case errorcode.KDC_ERR_PREAUTH_FAILED:
		return "the KDC rejected the key: the keytab may be out of date"
	}
	return "the KDC responded with " + errorcode.Lookup(e.Code)
}

// wantedKey returns the newest key of a type that the KDC names for pre-authentication, or else the newest key.
func (e kdcError) wantedKey(keys []key) key {
	hints, _ := decode[[]types.PAData](e.Data, untagged)
	var wanted types.ETypeInfo2
	for _, hint := range hints {
		if hint.PADataType == patype.PA_ETYPE_INFO2 {
			wanted, _ = decode[types.ETypeInfo2](hint.PADataValue, untagged)
		}
	}

	for _, k := range keys {
		if slices.ContainsFunc(wanted, func(w types.ETypeInfo2Entry) bool { return w.EType == k.KeyType }) {
			return k
		}
	}
	return keys[0]
}
