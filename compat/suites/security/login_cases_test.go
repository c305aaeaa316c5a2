package security

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const hourMs = 3_600_000

func (k *loginComparison) tryLogin(name, address string, mechanisms ...sasl.Mechanism) {
	k.try(name, address, func(c frameConn) (last kmsg.Response) {
		for _, mechanism := range mechanisms {
			last = c.login(mechanism, 2)
		}
		return last
	})
}

func (k *loginComparison) tryMessage(mechanism, message string) {
	k.try(fmt.Sprintf("%s message %q", mechanism, message), k.sasl, func(c frameConn) kmsg.Response {
		c.handshake(mechanism)
		return c.authenticate(message)
	})
}

func (k *loginComparison) credentials() {
	type upsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
	c := dialFrames(k.t, k.plaintext)
	k.note("describe users: none exists", c.call(&kmsg.DescribeUserSCRAMCredentialsRequest{}))
	k.note("upsert: valid", c.call(upsertUsers(k.t, "alice")))
	awaitLogin(k.t, k.sasl, scramLogin("alice"), true)
	for _, users := range [][]kmsg.DescribeUserSCRAMCredentialsRequestUser{
		nil, {}, {{Name: "alice"}}, {{Name: "nobody"}}, {{Name: ""}}, {{Name: "alice"}, {Name: "alice"}},
	} {
		name := fmt.Sprintf("describe users: null=%t", users == nil)
		for _, user := range users {
			name += fmt.Sprintf(" %q", user.Name)
		}
		k.note(name, c.call(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: users}))
	}
	for name, edit := range map[string]func(*upsertion){
		"empty name":        func(u *upsertion) { u.Name = "" },
		"escaped name":      func(u *upsertion) { u.Name = "a,b=c" },
		"unknown mechanism": func(u *upsertion) { u.Mechanism = 9 },
		"few iterations":    func(u *upsertion) { u.Iterations = 4095 },
		"most iterations":   func(u *upsertion) { u.Iterations = 16384 },
		"many iterations":   func(u *upsertion) { u.Iterations = 16385 },
		"short hash":        func(u *upsertion) { u.SaltedPassword = []byte{1} },
	} {
		req := upsertUsers(k.t, "x")
		edit(&req.Upsertions[0])
		k.note("upsert: "+name, c.call(req))
	}
	awaitLogin(k.t, k.sasl, scramLogin("a,b=c"), true)
	both := upsertUsers(k.t, "y", "y")
	k.note("upsert: twice", c.call(both))
	both.Upsertions[1].Mechanism, both.Upsertions[1].SaltedPassword = 2, make([]byte, 64)
	k.note("upsert: both mechanisms", c.call(both))
	for name, deletions := range map[string][]kmsg.AlterUserSCRAMCredentialsRequestDeletion{
		"nothing": nil, "valid": {{Name: "x", Mechanism: 1}}, "missing": {{Name: "alice", Mechanism: 2}},
		"unknown mechanism": {{Name: "alice"}}, "empty name": {{Mechanism: 1}},
	} {
		k.note("delete: "+name, c.call(&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions}))
	}
}

func (k *loginComparison) order() {
	for name, req := range map[string]kmsg.Request{
		"ApiVersions":       &kmsg.ApiVersionsRequest{},
		"handshake GSSAPI":  &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"},
		"handshake v0 none": &kmsg.SASLHandshakeRequest{},
		"authenticate":      &kmsg.SASLAuthenticateRequest{Version: 1},
		"create token":      &kmsg.CreateDelegationTokenRequest{Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("z")},
		"renew token":       &kmsg.RenewDelegationTokenRequest{Version: 1},
		"expire token":      &kmsg.ExpireDelegationTokenRequest{Version: 1},
		"describe tokens":   &kmsg.DescribeDelegationTokenRequest{Version: 1, Owners: []kmsg.DescribeDelegationTokenRequestOwner{}},
	} {
		k.try(name+" without SASL", k.plaintext, func(c frameConn) kmsg.Response { return c.call(req) })
		for state, enter := range map[string]func(frameConn){
			"first":             func(frameConn) {},
			"after ApiVersions": func(c frameConn) { c.call(&kmsg.ApiVersionsRequest{}) },
			"after a handshake": func(c frameConn) { c.handshake("PLAIN") },
			"after a login":     func(c frameConn) { c.login(plainLogin("alice"), 2) },
		} {
			k.try(name+" "+state, k.sasl, func(c frameConn) kmsg.Response {
				enter(c)
				return c.call(req)
			})
		}
	}
}

func (k *loginComparison) passwords() {
	for name, mechanism := range map[string]sasl.Mechanism{
		"PLAIN valid": plainLogin("alice"), "PLAIN unknown": plainLogin("dave"),
		"SCRAM valid": scramLogin("alice"), "SCRAM unknown": scramLogin("bob"),
		"SCRAM wrong":         scram.Auth{User: "alice", Pass: "wrong"}.AsSha256Mechanism(),
		"SCRAM other hash":    scram.Auth{User: "alice", Pass: loginPassword}.AsSha512Mechanism(),
		"SCRAM as a token":    scram.Auth{User: "alice", Pass: loginPassword, IsToken: true}.AsSha256Mechanism(),
		"SCRAM other authzid": scram.Auth{Zid: "bob", User: "alice", Pass: loginPassword}.AsSha256Mechanism(),
		"OAUTHBEARER valid":   oauth.Auth{Token: k.issuer.token(k.t, nil)}.AsMechanism(),
		"OAUTHBEARER garbage": oauth.Auth{Token: "a.b.c"}.AsMechanism(),
	} {
		for version := int16(rawTokens); version <= 2; version++ {
			k.try(fmt.Sprint(name, " v", version), k.sasl, func(c frameConn) kmsg.Response { return c.login(mechanism, version) })
		}
	}
	for _, message := range []string{"|alice", "|alice|", "||P", "|alice|wrong", "alice|alice|P", "bob|alice|P", "|alice|P|", "|||||"} {
		k.tryMessage("PLAIN", strings.NewReplacer("|", "\x00", "P", loginPassword).Replace(message))
	}
	for _, message := range []string{"", "n,,", "n,,n=alice", "n,,n=a=1,r=x", "p=tls-unique,,n=alice,r=x", "n,,r=x,n=alice"} {
		k.tryMessage("SCRAM-SHA-256", message)
	}
	// librdkafka before 2.6.1 repeats the client's nonce.
	for name, prefix := range map[string]string{"exact": "", "repeated": "abc"} {
		k.try("SCRAM nonce "+name, k.sasl, func(c frameConn) kmsg.Response { return k.scramWithNonce(c, prefix) })
	}
}

// scramWithNonce sends a correct proof for a final message whose nonce has a prefix.
func (k *loginComparison) scramWithNonce(c frameConn, prefix string) kmsg.Response {
	mac := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	c.handshake("SCRAM-SHA-256")
	first := string(c.authenticate("n,,n=alice,r=abc").(*kmsg.SASLAuthenticateResponse).SASLAuthBytes)
	final := "c=biws,r=" + prefix + strings.Split(first, ",")[0][2:]
	proof := mac(upsertUsers(k.t, "alice").Upsertions[0].SaltedPassword, "Client Key")
	stored := sha256.Sum256(proof)
	subtle.XORBytes(proof, proof, mac(stored[:], "n=alice,r=abc,"+first+","+final))
	resp := c.authenticate(final + ",p=" + base64.StdEncoding.EncodeToString(proof)).(*kmsg.SASLAuthenticateResponse)
	resp.SASLAuthBytes = nil
	return resp
}

func (k *loginComparison) oauth() {
	now := time.Now().Unix()
	for name, claims := range map[string]map[string]any{
		"expired": {"exp": now - 200}, "expired within the skew": {"exp": now - 1}, "no exp": {"exp": nil}, "no iat": {"iat": nil},
		"early": {"nbf": now + 250}, "early within the skew": {"nbf": now + 60},
		"other issuer": {"iss": "x"}, "no issuer": {"iss": nil},
		"other audience": {"aud": "x"}, "no audience": {"aud": nil}, "two audiences": {"aud": []string{"x", "other"}},
		"no subject": {"sub": nil}, "blank subject": {"sub": " "}, "numeric subject": {"sub": 1},
		"large": {"groups": strings.Repeat("g", 100_000)},
	} {
		k.tryLogin("OAUTHBEARER "+name, k.sasl, oauth.Auth{Token: k.issuer.token(k.t, claims)}.AsMechanism())
	}
	valid := k.issuer.token(k.t, nil)
	withAlgorithm := func(name string) string {
		return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"`+name+`"}`)) + "." + strings.Split(valid, ".")[1] + "."
	}
	for name, auth := range map[string]oauth.Auth{
		"other key": {Token: newJWTIssuer(k.t).token(k.t, nil)}, "unsigned": {Token: withAlgorithm("none")},
		"HMAC": {Token: withAlgorithm("HS256") + "AAAA"}, "own authzid": {Token: valid, Zid: "olga"},
		"other authzid": {Token: valid, Zid: "bob"}, "extension": {Token: valid, Extensions: map[string]string{"a": "b"}},
	} {
		k.tryLogin("OAUTHBEARER "+name, k.sasl, auth.AsMechanism())
	}
	for _, message := range []string{"", "\x01", "n,,\x01\x01", "n,,\x01auth=Basic x\x01\x01", "n,,\x01auth=Bearer x"} {
		k.tryMessage("OAUTHBEARER", message)
	}
	k.try("OAUTHBEARER valid after a rejected token", k.sasl, func(c frameConn) kmsg.Response {
		c.handshake("OAUTHBEARER")
		c.authenticate("n,,\x01auth=Bearer x\x01\x01")
		return c.authenticate("n,,\x01auth=Bearer " + valid + "\x01\x01")
	})
}

func (k *loginComparison) reauthentication() {
	alice := plainLogin("alice")
	k.tryLogin("JAAS section of the listener", k.reauth, plainLogin("dave"))
	k.tryLogin("JAAS section of other listeners", k.reauth, plainLogin("carol"))
	k.tryLogin("reauthenticate", k.reauth, alice, alice)
	k.tryLogin("reauthenticate as another user", k.reauth, alice, plainLogin("bob"))
	k.tryLogin("reauthenticate as an unknown user", k.reauth, alice, plainLogin("nobody"))
	k.tryLogin("reauthenticate with another mechanism", k.reauth, alice, scramLogin("alice"))
	k.tryLogin("reauthenticate without an expiry", k.sasl, alice, alice)
	k.try("session expires", k.reauth, func(c frameConn) kmsg.Response {
		defer time.Sleep(20 * time.Millisecond)
		return c.login(scramLogin("alice"), 0)
	})
}

func (k *loginComparison) createTokens() {
	c := awaitLogin(k.t, k.sasl, plainLogin("alice"), true)
	for version := int16(1); version <= 3; version++ {
		for _, lifetime := range []int64{-1, 0, hourMs, 48 * hourMs, math.MaxInt64} {
			k.note(fmt.Sprint("create token v", version, " for ", lifetime),
				c.call(&kmsg.CreateDelegationTokenRequest{Version: version, MaxLifetimeMillis: lifetime}))
		}
	}
	k.note("create token with a group as renewer", c.call(&kmsg.CreateDelegationTokenRequest{
		Version: 3, Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group", PrincipalName: "g"}},
	}))
}

func (k *loginComparison) useToken() {
	requester, renewer := awaitLogin(k.t, k.sasl, plainLogin("alice"), true), awaitLogin(k.t, k.sasl, plainLogin("bob"), true)
	token := requester.call(&kmsg.CreateDelegationTokenRequest{
		Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("owner"), MaxLifetimeMillis: 48 * hourMs,
		Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "bob"}},
	}).(*kmsg.CreateDelegationTokenResponse)
	auth := tokenLogin(token)
	holder := awaitLogin(k.t, k.sasl, auth.AsSha256Mechanism(), true)
	k.tryLogin("token login", k.sasl, auth.AsSha512Mechanism())
	k.tryLogin("token login without the extension", k.sasl, scram.Auth{User: auth.User, Pass: auth.Pass}.AsSha256Mechanism())
	k.tryLogin("token login with a wrong HMAC", k.sasl, scram.Auth{User: auth.User, Pass: "x", IsToken: true}.AsSha256Mechanism())
	k.note("create token as its holder", holder.call(&kmsg.CreateDelegationTokenRequest{Version: 3}))
	for version := int16(1); version <= 3; version++ {
		for _, name := range []string{"owner", "bob", "carol"} {
			k.note(fmt.Sprint("describe tokens v", version, " of ", name), renewer.call(&kmsg.DescribeDelegationTokenRequest{
				Version: version, Owners: []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: name}},
			}))
		}
	}
	change := func(name string, c frameConn, periodMs int64) {
		k.note("renew token "+name, c.call(&kmsg.RenewDelegationTokenRequest{Version: 2, HMAC: token.HMAC, RenewTimeMillis: periodMs}))
		k.note("expire token "+name, c.call(&kmsg.ExpireDelegationTokenRequest{Version: 2, HMAC: token.HMAC, ExpiryPeriodMillis: periodMs}))
	}
	change("as its holder", holder, hourMs)
	change("as its requester", requester, hourMs)
	change("as a stranger", awaitLogin(k.t, k.sasl, plainLogin("carol"), true), hourMs)
	for _, periodMs := range []int64{hourMs, 30 * hourMs, math.MaxInt64, 0} {
		change(fmt.Sprint("in ", periodMs), renewer, periodMs)
	}
	time.Sleep(5 * time.Millisecond)
	awaitLogin(k.t, k.sasl, auth.AsSha256Mechanism(), false)
	change("after its expiry", renewer, hourMs)
	change("with a negative period", renewer, -1)
}

const loginMappingRules = `RULE:^CN=(.*?),OU=lower$/$1/L, RULE:^CN=([a-z]{1,9}),OU=(upper)$/$1_x@$2/U,` +
	`RULE:^CN=(?<first>.)\/(.*),OU=escape$/${first}\/\$$2/,RULE:^CN=(.*),OU=groups$/$10-$5/,` +
	`RULE:(CN=.*,OU=empty)?/x/,RULE:CN=lazy(.*?)/y$1/,RULE:^(.*O=keep)$/$1/`

// certificates reads the principal of each subject from the owner of a new token.
func (k *loginComparison) certificates() {
	rdn := func(id int, value string) pkix.RelativeDistinguishedNameSET {
		return pkix.RelativeDistinguishedNameSET{{Type: asn1.ObjectIdentifier{2, 5, 4, id}, Value: value}}
	}
	keep := rdn(10, "keep")
	subjects := map[string]pkix.RDNSequence{
		"special characters": {keep, rdn(3, `  #a,b=c+d<e>f;g"h\i# ü  `)},
		"several values":     {keep, append(rdn(3, "zz"), append(rdn(11, "b"), rdn(7, "ccc")...)...)},
		"attribute types": {
			keep, rdn(3, "x"), rdn(6, "DE"), rdn(8, "s"), rdn(9, "t"), rdn(5, "42"), rdn(17, "123"), rdn(3, "y"),
			{{Type: asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}, Value: asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte("a@b")}}},
			{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}, Value: "com"}},
			{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}, Value: "u"}},
		},
	}
	for unit, name := range map[string]string{
		"lower": "Alice", "upper": "bob", "escape": "a/b", "groups": "g", "empty": "e", "lazy": "lazy", "no rule": "n",
	} {
		subjects[unit] = pkix.RDNSequence{rdn(11, unit), rdn(3, name)}
	}
	create := &kmsg.CreateDelegationTokenRequest{Version: 2}
	for name, subject := range subjects {
		raw, err := asn1.Marshal(subject)
		failOn(k.t, err)
		identity := k.ca.Issue(k.t, "", func(c *x509.Certificate) { c.RawSubject = raw })
		k.note("certificate: "+name, dialFrames(k.t, k.mutual).withTLS(k.ca.Client(identity)).call(create))
	}
	k.note("certificate: none", dialFrames(k.t, k.mutual).withTLS(k.ca.Client()).call(create))
}
