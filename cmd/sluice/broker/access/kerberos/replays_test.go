package kerberos

import (
	"strconv"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

func TestReplayIsRejected(t *testing.T) {
	acceptor := newAcceptor(t, brokerKey)
	var replays Replays
	try := func(token []byte, now time.Time) error {
		_, _, err := acceptor.Start(&replays).Step(token, now)
		return err
	}

	a := kerberostest.NewAttempt(alice, brokerKey, noon)
	var first messages.APReq
	a.Edit = func(r *messages.APReq) { first = *r }
	check(t, try(a.Token(), noon.Add(-maxSkew)))
	check(t, try(a.Token(), noon.Add(-maxSkew))) // in the same microsecond

	a.Edit = func(r *messages.APReq) { *r = first }
	for now := noon.Add(-maxSkew); !now.After(noon.Add(maxSkew)); now = now.Add(30 * time.Second) {
		wantError(t, try(a.Token(), now), "is a replay")
		first.EncryptedAuthenticator.KVNO++ // Nothing protects this field.
	}
}

func TestFloodPermitsNoReplay(t *testing.T) {
	var r Replays
	flooder, bystander := ParsePrincipal("flooder", "A"), ParsePrincipal("bystander", "A")
	flood := func(i int) error {
		return r.add(flooder, []byte(strconv.Itoa(i)), noon.Add(time.Duration(i)*time.Millisecond), noon)
	}

	check(t, r.add(bystander, []byte("a"), noon, noon))
	for i := range maxRemembered + 10 {
		check(t, flood(i))
	}
	for i := 0; i < maxRemembered; i += 999 {
		wantError(t, flood(i), "replay")
	}

	wantError(t, r.add(bystander, []byte("a"), noon, noon), "is a replay")
	check(t, r.add(bystander, []byte("b"), noon.Add(-maxSkew), noon))
	if r.count > maxRemembered {
		t.Errorf("%d authenticators are remembered", r.count)
	}
}

func TestLoginsAfterClockCorrection(t *testing.T) {
	var r Replays
	add := func(now time.Time) error { return r.add(ParsePrincipal(alice, ""), []byte(now.String()), now, now) }
	for minute := range time.Duration(10) {
		check(t, add(noon.Add(24*time.Hour+minute*time.Minute)))
	}
	check(t, add(noon))
}

func TestRecentClientsAreBounded(t *testing.T) {
	var r Replays
	add := func(client int, now time.Time) error {
		return r.add(ParsePrincipal(strconv.Itoa(client), "A"), nil, now, now)
	}
	for i := range maxRecentClients {
		check(t, add(i, noon))
	}

	wantError(t, add(-1, noon), "the limit")
	check(t, add(-1, noon.Add(time.Second)))
	wantError(t, add(0, noon), "replay")
	check(t, add(0, noon.Add(time.Second)))

	check(t, add(-2, noon.Add(2*maxSkew)))
	if r.count != 1 || len(r.clients) != 1 {
		t.Errorf("%d authenticators of %d clients remain", r.count, len(r.clients))
	}
}
