package kerberos

import (
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/network"
	"github.com/sluicelog/sluice/kafkaproto/network/memnet"
)

// site has two realms. Their first KDC never responds.
type site struct {
	*testing.T
	network  network.Network
	listener net.Listener
	kdc      *kerberostest.KDC
	login    Login
}

func withSite(t *testing.T, body func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, network: memnet.New().Host("test")}
		silent, err := network.Listen(s.network, net.ListenConfig{}, "127.0.0.1:750")
		check(t, err)
		defer silent.Close()
		s.listener, err = network.Listen(s.network, net.ListenConfig{}, "127.0.0.1:88")
		check(t, err)
		s.kdc = kerberostest.StartKDC(t, s.listener, clock.System)

		kdcs := []string{"127.0.0.1:750", "127.0.0.1"}
		keytab := kerberostest.Keytab(kerberostest.KeyOf("bob@A.TEST", 2), kerberostest.KeyOf(alice, 0),
			kerberostest.Key{Principal: alice, Version: 1, Type: kerberostest.AES128})
		s.login = Login{Principal: "alice", Service: "kafka", Keytab: kerberostest.File(t, keytab), Config: Config{
			DefaultRealm: "A.TEST", dnsLookup: "false",
			kdcs:   map[string][]string{"A.TEST": kdcs, "B.TEST": kdcs},
			realms: map[string]string{".b.test": "B.TEST", ".c.test": "C.TEST"},
		}}
		body(s)
	})
}

func (s *site) client() *Client {
	c, err := s.login.Client(s.network, clock.System)
	check(s, err)
	return c
}

func (s *site) logIn(c *Client, service kerberostest.Key) error {
	acceptor := newAcceptor(s, service)
	session, token, err := c.Authenticate(s.Context(), strings.ToUpper(acceptor.service.Components[1])+".:9092")
	if err != nil {
		return err
	}
	x := acceptor.Start(new(Replays))
	offer, _, err := x.Step(token, time.Now())
	if err != nil {
		return err
	}

	_, choice, err := session.Challenge(offer)
	check(s, err)
	if _, done, err := x.Step(choice, time.Now()); !done || x.client.String() != alice {
		s.Errorf("%s did not log in: %v", x.client, err)
	}
	return nil
}

func TestClientKeepsItsTicketCurrent(t *testing.T) {
	withSite(t, func(s *site) {
		c := s.client()
		began := time.Now()
		check(s, s.logIn(c, brokerKey))
		if took := time.Since(began); took >= 2*kdcTimeout {
			s.Errorf("the silent KDC cost %v", took)
		}

		time.Sleep(kerberostest.Lifetime / 2)
		check(s, s.logIn(c, brokerKey))
		if requests := s.kdc.Requests.Load(); requests != 3 {
			s.Errorf("two logins took %d requests", requests)
		}
		time.Sleep(kerberostest.Lifetime)
		check(s, s.logIn(c, brokerKey))

		s.kdc.Rotations.Add(1)
		rotated := kerberostest.KeyOf(broker, 2)
		wantError(s, s.logIn(c, rotated), "key version")
		time.Sleep(rejectedAfter)
		check(s, s.logIn(c, rotated))

		s.listener.Close()
		time.Sleep(kerberostest.Lifetime - renewalMargin/2)
		check(s, s.logIn(c, rotated))
		time.Sleep(renewalMargin)
		wantError(s, s.logIn(c, rotated), "responds over TCP")
	})
}

func TestClientFailures(t *testing.T) {
	withSite(t, func(s *site) {
		wantError(s, s.logIn(s.client(), kerberostest.KeyOf("kafka/broker.c.test@C.TEST", 1)), "no KDC is known")
		s.login.Service = "other"
		wantError(s, s.logIn(s.client(), brokerKey), `does not know "other/broker.a.test@A.TEST"`)
		s.kdc.WrongNonce.Store(true)
		wantError(s, s.logIn(s.client(), brokerKey), "another request")
		s.login.Principal = "bob"
		wantError(s, s.logIn(s.client(), brokerKey), "out of date")
	})
}

func TestClientNamesSilentKDC(t *testing.T) {
	withSite(t, func(s *site) {
		c := s.client()
		var login sync.WaitGroup
		login.Go(func() { wantError(s, s.logIn(c, brokerKey), "") })
		time.Sleep(kdcTimeout / 2)
		wantError(s, c.Waiting(), "127.0.0.1:750")

		login.Wait()
		check(s, c.Waiting())
	})
}

func TestClientFindsRealmOfService(t *testing.T) {
	withSite(t, func(s *site) {
		s.kdc.ServiceRealm.Store(new("B.TEST"))
		s.login.Principal = alice
		s.login.Config.realms = nil
		check(s, s.logIn(s.client(), kerberostest.KeyOf("kafka/broker.b.test@B.TEST", 1)))

		elsewhere := kerberostest.KeyOf("kafka/broker.example@B.TEST", 1)
		if s.logIn(s.client(), elsewhere) == nil {
			s.Error("the client has found a realm that nothing names")
		}
		s.login.Config.DefaultRealm = "B.TEST"
		check(s, s.logIn(s.client(), elsewhere))
	})
}

func TestWrongKeyIsNotRepeated(t *testing.T) {
	withSite(t, func(s *site) {
		s.login.Keytab = kerberostest.File(s, kerberostest.Keytab(kerberostest.KeyOf(alice, 0)))
		c := s.client()
		for round := range int32(2) {
			time.Sleep(wrongKeyPause)
			var logins sync.WaitGroup
			for _, host := range []string{"a", "b", "c"} {
				logins.Go(func() { wantError(s, s.logIn(c, kerberostest.KeyOf("kafka/"+host+"@A.TEST", 1)), "out of date") })
			}
			logins.Wait()

			if requests := s.kdc.Requests.Load(); requests != 2*(round+1) {
				s.Errorf("the KDC has got %d requests after round %d", requests, round)
			}
		}

		check(s, os.WriteFile(s.login.Keytab, kerberostest.Keytab(kerberostest.KeyOf(alice, 1)), 0o600))
		check(s, s.logIn(c, brokerKey))
	})
}

func TestClientRejectsRecordedOffer(t *testing.T) {
	withSite(t, func(s *site) {
		c := s.client()
		_, token, err := c.Authenticate(s.Context(), "broker.a.test:9092")
		check(s, err)
		offer, _, err := newAcceptor(s, brokerKey).Start(new(Replays)).Step(token, time.Now())
		check(s, err)

		later, _, err := c.Authenticate(s.Context(), "broker.a.test:9092")
		check(s, err)
		_, _, err = later.Challenge(offer)
		wantError(s, err, "failed to authenticate itself")
	})
}

func TestTicketFile(t *testing.T) {
	withSite(t, func(s *site) {
		s.login.TicketFile = kerberostest.File(s, "")
		check(s, s.logIn(s.client(), brokerKey)) // with the keytab
		s.login.Keytab = ""
		kinit := func(user string) {
			granting := kerberostest.NewAttempt(user, kerberostest.KeyOf("krbtgt/A.TEST@A.TEST", 1), time.Now())
			check(s, os.WriteFile(s.login.TicketFile, granting.TicketFile(), 0o600))
		}

		kinit(alice)
		c := s.client()
		check(s, s.logIn(c, brokerKey))
		time.Sleep(2 * kerberostest.Lifetime)
		wantError(s, s.logIn(c, brokerKey), "have expired")
		kinit("bob@A.TEST")
		wantError(s, s.logIn(c, brokerKey), `belong to "bob@A.TEST"`)
		kinit(alice)
		check(s, s.logIn(c, brokerKey))
	})
}

func TestExportedLoginCrossesRealms(t *testing.T) {
	withSite(t, func(s *site) {
		principal, secret, err := s.login.Export()
		check(s, err)
		check(s, os.Remove(s.login.Keytab))
		if keys := strings.Count(secret, `"value"`); keys != 1 {
			s.Errorf("%d keys are exported, want only alice's newest", keys)
		}

		c, err := Import(principal, secret, s.network, clock.System)
		check(s, err)
		check(s, s.logIn(c, kerberostest.KeyOf("kafka/broker.b.test@B.TEST", 1)))
		_, err = Import(principal, "password", s.network, clock.System)
		wantError(s, err, "needs a keytab")
	})
}
