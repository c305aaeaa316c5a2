package kerberos

import (
	"errors"
	"fmt"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
)

type exchangeState int8

const (
	awaitTicket exchangeState = iota
	awaitEmpty
	awaitChoice
	finished
)

// Exchange is the acceptor's side of one login. It keeps no reference to a message.
type Exchange struct {
	acceptor *Acceptor
	replays  *Replays

	state    exchangeState
	client   Principal
	account  Account
	key      key // of the wrap tokens
	sequence uint32
}

// Start begins a login.
func (a *Acceptor) Start(replays *Replays) *Exchange { return &Exchange{acceptor: a, replays: replays} }

// Client returns the owner of the ticket, once that is decrypted. The client is authenticated only when Step is done.
func (x *Exchange) Client() (owner Principal, known bool) {
	return x.client, len(x.client.Components) > 0
}

// Account returns the client's account according to the ticket's PAC.
func (x *Exchange) Account() Account { return x.account }

// Step handles the client's next message. An error ends the login, and is meant for the operator.
func (x *Exchange) Step(message []byte, now time.Time) (challenge []byte, done bool, err error) {
	defer contain(&err)

	state := x.state
	x.state = finished
	switch {
	case state == awaitTicket:
		challenge, err = x.accept(message, now)
		return challenge, false, err
	case state == awaitEmpty && len(message) == 0:
		return x.offer(), false, nil
	case state == awaitChoice:
		err = x.checkChoice(message)
		return nil, err == nil, err
	}
	return nil, false, errMalformed
}

func (x *Exchange) accept(token []byte, now time.Time) ([]byte, error) {
	message, err := unframe(requestPrefix, token)
	if err != nil {
		return nil, err
	}
	request, err := decode[apRequest](message, tagAPRequest)
	if err != nil || request.Version != protocolVersion || request.Type != tagAPRequest {
		return nil, errMalformed
	}

	ticket, serviceKey, err := x.acceptor.open(request.Ticket.Bytes)
	if err != nil {
		return nil, err
	}
	x.client = principalOf(ticket.Client, ticket.Realm)
	if err := ticket.check(now); err != nil {
		return nil, err
	}
	if err := x.acceptor.checkPath(ticket); err != nil {
		return nil, err
	}
	session, err := newKey(ticket.Key)
	if err != nil {
		return nil, fmt.Errorf("session key: %w", err)
	}

	proof, err := x.authenticate(session, request.Authenticator.Cipher, now)
	if err != nil {
		return nil, err
	}
	if x.account, err = ticket.account(serviceKey); err != nil {
		return nil, err
	}
	x.sequence = uint32(proof.SeqNumber)
	x.key = session
	if proof.SubKey.KeyType != 0 {
		if x.key, err = newKey(proof.SubKey); err != nil {
			return nil, fmt.Errorf("subkey: %w", err)
		}
	}

	if proof.Cksum.Checksum[gssFlagsAt]&gssMutual == 0 {
		return x.offer(), nil
	}
	body := encode(apReplyBody{Time: proof.CTime, Micros: proof.Cusec, Sequence: int64(x.sequence)}, tagAPReplyBody)
	reply := apReply{Version: protocolVersion, Type: tagAPReply, Body: session.encrypt(body, keyusage.AP_REP_ENCPART)}
	x.state = awaitEmpty
	return frame(replyPrefix, encode(reply, tagAPReply)), nil
}

// authenticate verifies that the sender holds the ticket's session key now.
func (x *Exchange) authenticate(session key, sealed []byte, now time.Time) (types.Authenticator, error) {
	plain, ok := session.decrypt(sealed, keyusage.AP_REQ_AUTHENTICATOR)
	if !ok {
		return types.Authenticator{}, errors.New("the authenticator is not encrypted with the ticket's session key")
	}
	proof, err := decode[types.Authenticator](plain, tagAuthenticator)
	if err != nil {
		return proof, err
	}

	claimed := principalOf(proof.CName, proof.CRealm)
	switch {
	case !claimed.equal(x.client):
		return proof, fmt.Errorf("the client claims to be %.200q, but the ticket belongs to %.200q", claimed, x.client)
	case proof.Cksum.CksumType != gssChecksumType || len(proof.Cksum.Checksum) < gssChecksumBytes:
		return proof, errors.New("the authenticator is not for GSSAPI")
	case proof.CTime.After(now.Add(maxSkew)):
		return proof, fmt.Errorf("the client's clock is more than %.0f minutes ahead of the broker's", maxSkew.Minutes())
	case proof.CTime.Before(now.Add(-maxSkew)):
		return proof, fmt.Errorf("the client's clock is more than %.0f minutes behind the broker's", maxSkew.Minutes())
	}
	return proof, x.replays.add(x.client, sealed, proof.CTime, now)
}

func (x *Exchange) offer() []byte {
	x.state = awaitChoice
	return wrap(x.key, fromAcceptor, x.sequence, []byte(noLayer))
}

// checkChoice ignores the authorization id, as Kafka does: kafka-python sends the name of the service there.
func (x *Exchange) checkChoice(token []byte) error {
	choice, err := unwrap(x.key, fromClient, token)
	if err != nil {
		return err
	}
	if len(choice) < len(noLayer) || choice[0] != noLayer[0] {
		return errors.New("the client chose a GSSAPI security layer, which is not supported: use SASL_SSL")
	}
	return nil
}
