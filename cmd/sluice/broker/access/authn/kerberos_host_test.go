package authn

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestCopiedPrincipalIsNotAdvertised(t *testing.T) {
	const principal = "broker-1.example.com"
	for machine, want := range map[string]string{
		"broker-1":             principal,
		"BROKER-1.internal":    principal,
		"broker-10":            "broker-10",
		"broker-2.example.com": "broker-2.example.com",
	} {
		if got := hostInCluster(principal, machine); got != want {
			t.Errorf("%s advertises %s, want %s", machine, got, want)
		}
	}
}

func TestHostWithoutATicketCausesAWarning(t *testing.T) {
	machine, err := os.Hostname()
	check(t, err)

	for seeds, want := range map[string]string{
		"sluice.seeds=localhost:9093,127.0.0.2:9093": "broker",
		"sluice.seeds=192.0.2.1:9093,192.0.2.2:9093": hostInCluster("broker", machine),
	} {
		settings := kerberosSettings(t, seeds, "sluice.peer.secret.file="+writeFile(t, strings.Repeat("s", 32)))
		if got := newService(t, settings...).Listener("SASL_PLAINTEXT").KerberosHost(""); got != want {
			t.Errorf("%s advertises %s, want %s", seeds, got, want)
		}

		warnings, err := Check(newStatic(t, settings...))
		check(t, err)
		if warned := strings.Contains(fmt.Sprint(warnings), "advertised host"); warned != (want != "broker") {
			t.Errorf("%s advertises %s, with the warnings %v", seeds, want, warnings)
		}
	}
}
