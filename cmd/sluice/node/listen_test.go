package node

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/kafkaproto/ports"
	"github.com/sluicelog/sluice/kafkaproto/testcert"
)

// TestAdvertisedName: a TLS client is told the name that it came by, on the loopback too: a certificate need not hold
// the address.
func TestAdvertisedName(t *testing.T) {
	a := newAuthority(t, "ca")
	store := filepath.Join(t.TempDir(), "store.pem")
	write(t, store, a.keystore(t, "broker", nodeUsage...))
	port := ports.Free(t, 1)[0]
	fromFiles(t, []string{fmt.Sprintf("node.id=1\nlisteners=SSL://127.0.0.1:%d\nssl.keystore.location=%s\n", port, store)})
	for name, want := range map[string]string{"localhost": "localhost", "broker.example": "broker.example", "": "127.0.0.1"} {
		cl, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", port)),
			kgo.DialTLSConfig(&tls.Config{ServerName: name, InsecureSkipVerify: true}))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
		if err != nil {
			t.Fatal(err)
		}
		if b := resp.Brokers[0]; b.Host != want || b.Port != int32(port) {
			t.Errorf("who asks for %q is told %s:%d", name, b.Host, b.Port)
		}
	}
}

// TestAdvertisedNameWithoutServerName: Java sends no server name for localhost, and then verifies the advertised host.
func TestAdvertisedNameWithoutServerName(t *testing.T) {
	ca := testcert.NewCA(t)
	nameOnly := ca.Issue(t, "broker", func(c *x509.Certificate) { c.IPAddresses = nil })
	for _, c := range []struct{ bound, keystore, want string }{
		{"localhost", nameOnly.File, "localhost"},
		{"127.0.0.1", nameOnly.File, "127.0.0.1"},
		{"localhost", ca.Issue(t, "broker").File, "127.0.0.1"},
	} {
		port := ports.Free(t, 1)[0]
		fromFiles(t, []string{fmt.Sprintf("node.id=1\nlisteners=SSL://%s:%d\nssl.keystore.location=%s\n", c.bound, port, c.keystore)})
		cl, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprintf("127.0.0.1:%d", port)), kgo.DialTLSConfig(&tls.Config{InsecureSkipVerify: true}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
		if err != nil || resp.Brokers[0].Host != c.want {
			t.Errorf("bound to %s: got %+v, %v; want the host %s", c.bound, resp, err, c.want)
		}
	}
}
