package kerberos

import (
	"fmt"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

func TestAccountNames(t *testing.T) {
	for _, keyType := range preferredTypes {
		service := kerberostest.Key{Principal: broker, Version: 1, Type: keyType}
		acceptor := newAcceptor(t, service)
		signed := func(account, login string) []byte { return kerberostest.PAC(account, login, service.Value()) }
		forged := kerberostest.PAC("bystander", "", kerberostest.Key{Principal: alice, Type: keyType}.Value())

		const rejected = "rejected"
		for name, c := range map[string]struct {
			client string
			pacs   [][]byte
			want   string
		}{
			"no PAC":               {client: "Christine", want: "[]"},
			"no logon":             {client: "Christine", pacs: [][]byte{signed("", "")}, want: "[]"},
			"login name":           {client: "Chris", pacs: [][]byte{signed("christine", "chris@a.test")}, want: "[christine@A.TEST chris@A.TEST]"},
			"service's login name": {client: "christine", pacs: [][]byte{signed("christine", "app/host@a.test")}, want: "[christine@A.TEST app/host@A.TEST]"},
			"other suffix":         {client: "Christine", pacs: [][]byte{signed("christine", "chris@b.test")}, want: "[christine@A.TEST]"},
			"computer":             {client: "operator$", pacs: [][]byte{signed("OPERATOR$", "")}, want: "[OPERATOR$@A.TEST]"},
			"computer as user":     {client: "operator", pacs: [][]byte{signed("OPERATOR$", "")}, want: rejected},
			"forged":               {client: "Christine", pacs: [][]byte{forged}, want: rejected},
			"forged first":         {client: "Christine", pacs: [][]byte{forged, signed("", ""), signed("christine", "")}, want: "[christine@A.TEST]"},
			"truncated":            {client: "Christine", pacs: [][]byte{signed("christine", "")[:200]}, want: rejected},
			"huge table":           {client: "Christine", pacs: [][]byte{{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}}, want: rejected},
		} {
			a := kerberostest.NewAttempt(c.client+"@A.TEST", service, noon)
			for _, pac := range c.pacs {
				a.AddPAC(pac)
			}

			x := acceptor.Start(new(Replays))
			_, _, err := x.Step(a.Token(), noon)
			got := fmt.Sprint(x.Account().Names)
			if err != nil {
				got = rejected
			}
			if got != c.want {
				t.Errorf("%s, key type %d: got %s (%v), want %s", name, keyType, got, err, c.want)
			}
		}
	}
}

func FuzzPAC(f *testing.F) {
	service, err := newKey(brokerKey.Value())
	check(f, err)
	f.Add(kerberostest.PAC("christine", "chris@a.test", brokerKey.Value()))

	f.Fuzz(func(t *testing.T, data []byte) {
		if account, _, _ := readPAC(data, service); account != "" && account != "christine" {
			t.Errorf("a changed PAC names %q", account)
		}
	})
}
