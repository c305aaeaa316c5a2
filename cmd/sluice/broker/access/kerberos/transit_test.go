package kerberos

import (
	"log/slog"
	"testing"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/kerberos/kerberostest"
)

func TestUncheckedPaths(t *testing.T) {
	service := kerberostest.KeyOf("kafka/broker@US.CORP.TEST", 1)
	config, err := ReadConfig(kerberostest.File(t, "[capaths]\nPARTNER.TEST = {\nUS.CORP.TEST = HUB.TEST\nUS.CORP.TEST = X.TEST Y.TEST\n}"))
	check(t, err)
	keytab := kerberostest.File(t, kerberostest.Keytab(service))
	acceptor, err := NewAcceptor(ParsePrincipal(service.Principal, ""), keytab, config, slog.New(slog.DiscardHandler))
	check(t, err)

	for _, c := range []struct {
		realm, path string
		accepted    bool
	}{
		{realm: "EU.CORP.TEST", path: "CORP.TEST", accepted: true},
		{realm: "DE.EU.CORP.TEST", path: "CORP.TEST,EU.", accepted: true},
		{realm: "SALES.OTHER.TEST", path: "OTHER.TEST,CORP.TEST", accepted: true},
		{realm: "PARTNER.TEST", path: "HUB.TEST,Y.TEST", accepted: true},
		{realm: "EU.CORP.TEST", path: "HUB.TEST"},
		{realm: "EU.CORP.TEST", path: "CORP.TEST,ASIA."},
		{realm: "EU.CORP.TEST", path: "ORP.TEST"},
		{realm: "EU.CORP.TEST", path: ","},
	} {
		a := kerberostest.NewAttempt("alice@"+c.realm, service, noon)
		a.Ticket.Transited.TRType = compressedPath
		a.Ticket.Transited.Contents = []byte(c.path)
		if err := present(acceptor, a.Token()); (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
