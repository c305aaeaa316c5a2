package authn

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicelog/sluice/controller/config"
)

// peerIterations slows down guessing a password from a recorded handshake. All brokers must use the same number.
const peerIterations = 100_000

// PeerLogin is a user name and password with which a broker authenticates to other brokers.
type PeerLogin struct {
	user, password string
	dials          bool
}

// Dials reports whether the broker uses the login for its own connections, besides accepting it.
func (l PeerLogin) Dials() bool { return l.dials }

// Secret derives the key that the broker proves in the peer handshake. The password itself is never sent.
func (l PeerLogin) Secret() ([]byte, error) {
	if secret, ok := peerSecrets.Load(l); ok {
		return slices.Clone(secret.([]byte)), nil
	}
	secret, err := pbkdf2.Key(sha256.New, l.password, []byte("sluice peer sasl 1\x00"+l.user), peerIterations, sha256.Size)
	if err == nil {
		peerSecrets.Store(l, slices.Clone(secret))
	}
	return secret, err
}

// peerSecrets caches the secret of each PeerLogin, because a node checks its configuration every few seconds.
var peerSecrets sync.Map

// PeerLogins returns the logins that make a peer, this broker's own first. The others are the PLAIN users of the same
// listener that are super users or have this broker's name, and then the logins of the second entry.
//
// Every node dials every other, but in Kafka a broker does not know a controller's login. A node that is a super user
// therefore also dials with the login of another super user, which the other node accepts as its own.
//
// Only the static configuration counts. Stored SCRAM credentials and dynamic settings are unknown before a quorum
// exists, and without an authorizer every user can change them.
func PeerLogins(static *config.Static, sasl config.PeerSASL) ([]PeerLogin, error) {
	return peerLogins(scope{static: static}, sasl)
}

func peerLogins(settings scope, sasl config.PeerSASL) ([]PeerLogin, error) {
	logins, err := entryLogins(settings, sasl.Listener, sasl.Mechanism)
	if err != nil || sasl.BrokerListener == "" {
		return logins, err
	}
	more, _ := entryLogins(settings, sasl.BrokerListener, sasl.BrokerMechanism) // Brokers with one login need none of these.
	return append(logins, slices.DeleteFunc(more, func(l PeerLogin) bool { return slices.Contains(logins, l) })...), nil
}

func entryLogins(settings scope, listener, mechanism string) ([]PeerLogin, error) {
	settings.listener, settings.mechanism = listener, mechanism
	err := checkClasses(settings, "sasl.server.callback.handler.class", "sasl.login.class", "principal.builder.class")
	if err != nil {
		return nil, err
	}
	entries, err := serverEntries(settings)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(entries, func(e JAASEntry) bool { return e.Options["username"] != "" && e.Options["password"] != "" })
	if at < 0 {
		return nil, fmt.Errorf("brokers authenticate each other with %s on listener %s, but neither %s nor the JAAS file has a "+
			"username and password for it: add them, or set sluice.peer.secret.file", mechanism, listener,
			settings.name("sasl.jaas.config"))
	}
	own := PeerLogin{entries[at].Options["username"], entries[at].Options["password"], true}
	logins := []PeerLogin{own}
	if mechanism != Plain {
		return logins, nil
	}
	superUsers, seen := settings.static.Authorization().SuperUsers, make(map[string]bool)
	for _, entry := range entries {
		for _, option := range slices.Sorted(maps.Keys(entry.Options)) {
			user, isUser := strings.CutPrefix(option, "user_")
			if !isUser || seen[user] {
				continue
			}
			seen[user] = true // As for clients, the first entry that names a user wins.
			switch password := entry.Options[option]; {
			case password == "":
			case user == own.user && password != own.password:
				logins = append(logins, PeerLogin{user, password, false})
			case user != own.user && slices.Contains(superUsers, userPrefix+user):
				logins = append(logins, PeerLogin{user, password, slices.Contains(superUsers, userPrefix+own.user)})
			}
		}
	}
	return logins, nil
}

// markPeerSettings notes the settings that brokers read to authenticate each other. The node reports their errors.
func markPeerSettings(settings scope) {
	settings.read["sasl.mechanism.controller.protocol"], settings.read["sasl.mechanism.inter.broker.protocol"] = true, true
	if p, _ := settings.static.Peer(); p.SASL != nil {
		_, _ = peerLogins(settings, *p.SASL)
	}
}
